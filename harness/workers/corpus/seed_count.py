"""Reports how many of its seeds a worker has run, because a job is tested only after all."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final, TypeVar

from fuzzfarm.harness.workers.instrumentation import late_imports
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import SeedsRun

REPORTS: Final = 100
"""The number of steps in which a worker reports. A clock would make a run depend on its speed."""
T = TypeVar("T")


class SeedCount:
    """The seeds of one process. Create it before the first execution, to report that none ran."""

    def __init__(self, channel: Channel, total: int) -> None:
        self._channel = channel
        self._total = total
        self._count = 0
        self._send()

    def over(self, seeds: Iterable[T]) -> Iterator[T]:
        """Yield seeds, and count each when the next one is requested."""
        for seed in seeds:
            yield seed
            self.add()

    def add(self) -> None:
        """Count a seed that has run, or that cannot run."""
        self._count += 1
        if self._count == self._total or self._count % (self._total // REPORTS + 1) == 0:
            self._send()

    def _send(self) -> None:
        if self._total:
            with late_imports.uncounted():  # a message runs `json`, which may be the subject
                self._channel.send(SeedsRun(self._count, self._total))
