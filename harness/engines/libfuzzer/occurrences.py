"""Names each new failure of a fuzzing process once, and only counts its repeats."""

from __future__ import annotations

import collections
import dataclasses
import itertools
import pathlib
from collections.abc import Callable, Hashable

from fuzzfarm.harness.failures.failure import Failure, to_record
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.failures.unnamed import MAX_REPORTED, Variety
from fuzzfarm.harness.workers.failure_recorder import is_worth_it
from fuzzfarm.harness.workers.further_inputs import FurtherInputs
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import FailureSeen, Judged, Judging


@dataclasses.dataclass(slots=True)
class _Named:
    fingerprint: str
    failure: Failure


class BinaryFailures:
    """The failures of one worker. A key stands for a stack of addresses, and is never stored."""

    def __init__(self, folder: pathlib.Path, channel: Channel, *, is_thorough: bool) -> None:
        self._folder, self._channel = folder, channel
        self._named: dict[Hashable, _Named] = {}
        self._smallest: dict[str, int] = {}
        self._numbers = itertools.count()
        self._counts = collections.Counter[str]()
        self._announced = 0
        self._variety = Variety()
        self._further = FurtherInputs(is_thorough=is_thorough)

    def is_known(self, key: Hashable) -> bool:
        """Return whether the failure with this key has been named."""
        return key in self._named

    def announce(self, data: bytes, failure: Failure | None) -> None:
        """Have the supervisor replay an input if this worker ends before `add` has returned."""
        path = self._folder / f"judging-{self._announced}"
        path.write_bytes(data)
        self._announced += 1
        self._channel.send(Judging(str(path), to_record(failure) if failure else None))

    def add(self, key: Hashable, data: bytes, name: Callable[[], Failure | None]) -> bool:
        """Count a failure, and report it if it is new or its input is much smaller.

        `name` is called for an unknown key. Return False if it finds no failure.
        """
        is_new = key not in self._named
        if is_new and (failure := name()) is not None:
            self._named[key] = _Named(fingerprint(failure, ()), failure)
        if key in self._named:
            self._count(self._named[key], data, is_new=is_new)
        if self._announced:
            self._announced = 0
            self._channel.send(Judged())
        return key in self._named

    def _count(self, named: _Named, data: bytes, *, is_new: bool) -> None:
        fingerprint = named.fingerprint
        self._counts[fingerprint] += 1
        is_compared = is_new or self._counts[fingerprint] <= MAX_REPORTED  # comparing is slow
        is_sample = is_compared and self._variety.admits(fingerprint, named.failure, data)
        if fingerprint not in self._smallest or is_sample or self._is_better(named, len(data)):
            self._smallest[fingerprint] = min(len(data), self._smallest.get(fingerprint, len(data)))
            path = self._folder / f"failure-{next(self._numbers)}"
            path.write_bytes(data)
            self._channel.send(FailureSeen(fingerprint, to_record(named.failure), str(path)))
        if report := self._further.of_native(fingerprint, named.failure, data, is_novel=is_new):
            self._channel.send(report)

    def _is_better(self, named: _Named, size: int) -> bool:
        # Confirming another input of a hang would take the whole time limit again.
        is_cheap = named.failure.kind != "hang"
        return is_cheap and is_worth_it(size, self._smallest[named.fingerprint] // 2, False)

    def take_counts(self) -> dict[str, int]:
        """Return the number of failures since the last call, by fingerprint."""
        counts, self._counts = self._counts, collections.Counter()
        return dict(counts)
