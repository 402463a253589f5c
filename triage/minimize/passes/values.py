"""Passes that simplify bytes without removing any: towards `0`, or else to printable characters."""

from __future__ import annotations

from collections.abc import Iterator

from fuzzfarm.triage.minimize.passes.sequences import sweep
from fuzzfarm.triage.minimize.problem import Problem
from fuzzfarm.triage.minimize.search import RANKS

SIMPLE = b"01aA \n\0"
"""The replacements that are tried for every byte, in this order."""
ALL_UP_TO = 32
"""The largest input, in bytes, in which every simpler value is tried for every byte."""
SOME_UP_TO = 256
"""The largest input, in bytes, whose single bytes are simplified. This only helps readability."""
BLOCKS = 256
"""The number of blocks into which `zeros` divides a longer input at its finest."""


def zeros(problem: Problem[bytes]) -> None:
    """Overwrite blocks with `0`, from the whole input down to single bytes of a short input."""
    size = len(problem.current)
    least = 1 if size <= SOME_UP_TO else size // BLOCKS
    while size >= least and size > 0:
        sweep(problem, size, _zeroed)
        size //= 2


def same_everywhere(problem: Problem[bytes]) -> None:
    """Replace all occurrences of a byte value with a simpler value."""
    begin = 0
    while True:
        case = problem.current
        ideas = [
            (value, other)
            for value in sorted(set(case), key=RANKS.__getitem__, reverse=True)[begin:]
            for other in SIMPLE
            if RANKS[other] < RANKS[value]
        ]
        found = problem.first(case.replace(_byte(old), _byte(new)) for old, new in ideas)
        if found is None:
            return
        begin = sorted(set(case), key=RANKS.__getitem__, reverse=True).index(ideas[found][0])


def simpler(problem: Problem[bytes]) -> None:
    """Replace each byte of a short input with a simpler value."""
    at = 0
    while at < len(problem.current) <= SOME_UP_TO:
        case = problem.current
        ideas = [(index, value) for index in range(at, len(case)) for value in _values(case, index)]
        found = problem.first(
            case[:index] + _byte(value) + case[index + 1 :] for index, value in ideas
        )
        if found is None:
            return
        at = ideas[found][0] + 1


def _zeroed(case: bytes, start: int, stop: int) -> bytes:
    return case[:start] + b"0" * (stop - start) + case[stop:]


def _values(case: bytes, index: int) -> Iterator[int]:
    """Yield simpler values for the byte at this position, the simplest first."""
    rank = RANKS[case[index]]
    if len(case) <= ALL_UP_TO:
        yield from _BY_RANK[:rank]
        return
    near = _BY_RANK[max(rank - 1, 0) : rank]
    for value in dict.fromkeys(SIMPLE + near):
        if RANKS[value] < rank:
            yield value


def _byte(value: int) -> bytes:
    return bytes((value,))


_BY_RANK = bytes(sorted(range(256), key=lambda byte: RANKS[byte]))
