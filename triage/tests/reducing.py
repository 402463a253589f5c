"""Minimizes an input against a predicate that runs in this process, within a time limit."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from fuzzfarm.triage.minimize.problem import Pass
from fuzzfarm.triage.minimize.search import BytesProblem, Calling, TimeIsUp


class _Timed(Calling):
    """A `CandidateJudge` that calls a predicate, until a deadline."""

    def __init__(self, shows: Callable[[bytes], bool], end_s: float) -> None:
        super().__init__(shows)
        self._end_s = end_s

    def find(self, cases: Iterator[bytes], wanted: bool) -> int | None:
        """Return the index of the first case whose verdict is `wanted`, or None.

        Raise TimeIsUp at the deadline.
        """
        return super().find(self._in_time(cases), wanted)

    def _in_time(self, cases: Iterator[bytes]) -> Iterator[bytes]:
        for case in cases:
            if time.monotonic() >= self._end_s:
                raise TimeIsUp
            yield case


def reduce_by(
    shows: Callable[[bytes], bool],
    data: bytes,
    passes: Sequence[Pass[bytes]],
    seconds: float,
    order: Callable[[bytes], Any] | None = None,
) -> tuple[bytes, bool]:
    """Reduce `data` with the passes while the predicate `shows` holds.

    Return the smallest input and whether the reduction finished in time. `order` is passed to
    `BytesProblem`. Raise ValueError if `shows(data)` is false.
    """
    if not shows(data):
        raise ValueError("the input to minimize does not fail")
    search = BytesProblem(_Timed(shows, time.monotonic() + seconds), data, order=order)
    try:
        before = b""
        while search.current != before:
            before = search.current
            for pass_ in passes:
                pass_(search)
    except TimeIsUp:
        return search.current, False
    return search.current, True
