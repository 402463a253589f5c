"""Names each new failure of a fuzzing process once, and only counts its repeats."""

from __future__ import annotations

import collections
import dataclasses
import itertools
import pathlib
from collections.abc import Callable, Hashable

from fuzzfarm.harness.failures.failure import Failure, to_record
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.messages import Sighting
from fuzzfarm.harness.workers.failure_recorder import is_worth_it


@dataclasses.dataclass(slots=True)
class _Named:
    fingerprint: str
    failure: Failure


class Sightings:
    """The failures of one worker. A key stands for a stack of addresses, and is never stored."""

    def __init__(self, folder: pathlib.Path, channel: Channel) -> None:
        self._folder, self._channel = folder, channel
        self._named: dict[Hashable, _Named] = {}
        self._smallest: dict[str, int] = {}
        self._numbers = itertools.count()
        self._counts = collections.Counter[str]()

    def add(self, key: Hashable, data: bytes, name: Callable[[], Failure | None]) -> bool:
        """Count a failure, and report it if it is new or its input is much smaller.

        `name` is called for an unknown key. Return False if it finds no failure.
        """
        named = self._named.get(key)
        if named is None:
            failure = name()
            if failure is None:
                return False
            named = self._named[key] = _Named(fingerprint(failure, ()), failure)
        mark = named.fingerprint
        self._counts[mark] += 1
        if mark not in self._smallest or self._is_better(named, len(data)):
            self._smallest[mark] = len(data)
            path = self._folder / f"failure-{next(self._numbers)}"
            path.write_bytes(data)
            self._channel.say(Sighting(mark, to_record(named.failure), str(path)))
        return True

    def _is_better(self, named: _Named, size: int) -> bool:
        # Confirming another input of a hang would take the whole time limit again.
        is_cheap = named.failure.kind != "hang"
        return is_cheap and is_worth_it(size, self._smallest[named.fingerprint] // 2, False)

    def take_counts(self) -> dict[str, int]:
        """Return the number of failures since the last call, by fingerprint."""
        counts, self._counts = self._counts, collections.Counter()
        return dict(counts)
