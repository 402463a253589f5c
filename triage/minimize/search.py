"""The `Problem` for bytes: it orders candidates, skips those already tried, and asks a judge.

Only the judge knows how to run a candidate. This module does no I/O.
"""

from __future__ import annotations

import string
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Protocol

from fuzzfarm.triage.minimize.problem import Recent

MAX_TRIED = 500_000
"""The most uninteresting candidates that are remembered before the set is cleared."""


def _ranks() -> bytes:
    """Return a table that ranks bytes by simplicity: `0` first, then other printable characters."""
    first = (string.digits + string.ascii_lowercase + string.ascii_uppercase + " \n").encode()
    rest = list(string.punctuation.encode())
    rest += [byte for byte in range(256) if byte not in first and byte not in rest]
    table = bytearray(256)
    for rank, byte in enumerate(first + bytes(rest)):
        table[byte] = rank
    return bytes(table)


RANKS = _ranks()
"""The rank of each byte value. The character `0` is the simplest and has rank 0."""


def shortlex(case: bytes) -> tuple[int, bytes]:
    """Return a sort key that puts shorter inputs first, and then those with simpler bytes."""
    return len(case), case.translate(RANKS)


class TimeIsUp(Exception):
    """The time limit of the minimization has expired. The best input so far remains valid."""


class CandidateJudge(Protocol):
    """An object that runs candidates to see whether they show the crash."""

    def find(self, cases: Iterator[bytes], wanted: bool) -> int | None:
        """Return the index of the first case whose verdict is `wanted`, or None.

        Raise TimeIsUp at the time limit. The judge may consume up to `LOOKAHEAD` further cases, of
        `LOOKAHEAD_BYTES` in total.
        """


class Calling:
    """A `CandidateJudge` that calls a predicate in this process."""

    def __init__(self, shows: Callable[[bytes], bool]) -> None:
        self._shows = shows
        self.executions = 0
        """The number of candidates that were run."""

    def find(self, cases: Iterator[bytes], wanted: bool) -> int | None:
        """Return the index of the first case whose verdict is `wanted`, or None."""
        for index, case in enumerate(cases):
            self.executions += 1
            if self._shows(case) == wanted:
                return index
        return None


class BytesProblem:
    """A `Problem` over bytes. `adopted` is called with every case that becomes the current one.

    `order`, if given, returns the sort key of a case, or None for an invalid case.
    """

    def __init__(
        self,
        judge: CandidateJudge,
        data: bytes,
        adopted: Callable[[bytes], None] = lambda _: None,
        order: Callable[[bytes], Any] | None = None,
    ) -> None:
        self._judge = judge
        self._current = data
        self._adopted = adopted
        self._order = order
        self._tried: set[int] = set()

    @property
    def current(self) -> bytes:
        """The smallest interesting case known."""
        return self._current

    def sort_key(self, case: bytes) -> Any:
        """Return the key from `order` if there is one, and otherwise the shortlex key."""
        return shortlex(case) if self._order is None else self._order(case)

    def size(self, case: bytes) -> int:
        """Return the length of the case."""
        return len(case)

    def first(self, cases: Iterable[bytes]) -> int | None:
        """Adopt the first of `cases` that is interesting and smaller; return its index, or None."""
        offered = _Candidates(cases, self._is_new)
        found = self._judge.find(iter(offered), True)
        self._remember(offered.hashes[:found])
        if found is None:
            return None
        kept = offered.recent.get(found)
        assert kept is not None, "a judge looked further ahead than it may"
        index, case = kept
        self._adopt(case)
        return index

    def every(self, cases: Iterable[bytes]) -> int:
        """Adopt cases for as long as they are interesting and smaller, and return their number."""
        offered = _Candidates(cases, self._is_new, stops_at_known=True)
        found = self._judge.find(iter(offered), False)
        if found is not None:
            self._remember(offered.hashes[found : found + 1])
        count = len(offered.hashes) if found is None else found
        if count:
            kept = offered.recent.get(count - 1)
            assert kept is not None, "a judge looked further ahead than it may"
            self._adopt(kept[1])
        return count

    def is_interesting(self, case: bytes) -> bool:
        """Adopt the case if it is interesting and smaller, and return whether it was adopted."""
        return self.first((case,)) is not None

    def restart(self, data: bytes) -> None:
        """Go back to a confirmed case, and forget all earlier verdicts."""
        self._tried.clear()
        self._current = data

    def _adopt(self, case: bytes) -> None:
        self._current = case
        self._adopted(case)

    def _remember(self, hashes: list[int]) -> None:
        if len(self._tried) > MAX_TRIED:
            self._tried.clear()
        self._tried.update(hashes)

    def _is_new(self, case: bytes, case_hash: int) -> bool:
        """Return whether the case is smaller than the current one and has not been tried."""
        if case_hash in self._tried:
            return False
        if self._order is not None:
            key = self._order(case)
            return key is not None and bool(key < self._order(self._current))
        size, best = len(case), len(self._current)
        if size != best:
            return size < best
        return case.translate(RANKS) < self._current.translate(RANKS)


class _Candidates:
    """An iterator over the new and smaller cases, which remembers each with its index.

    Cases are identified by a 64-bit hash. A collision among a million cases is very unlikely, and
    would only skip one candidate.
    """

    def __init__(
        self,
        cases: Iterable[bytes],
        is_new: Callable[[bytes, int], bool],
        stops_at_known: bool = False,
    ) -> None:
        self._source = cases
        self._is_new = is_new
        self._stops_at_known = stops_at_known
        self.hashes: list[int] = []
        self.recent: Recent[tuple[int, bytes]] = Recent()

    def __iter__(self) -> Iterator[bytes]:
        offered: set[int] = set()
        for index, case in enumerate(self._source):
            case_hash = hash(case)
            if case_hash not in offered and self._is_new(case, case_hash):
                offered.add(case_hash)
                self.hashes.append(case_hash)
                self.recent.add((index, case), len(case))
                yield case
            elif self._stops_at_known:
                return
