"""Two baseline minimizers that run in this process: ddmin and Hypothesis's shrinker.

Like fuzzfarm's minimizer, both test whether an input fails with the same fingerprint. For bugs that
would hang or kill the process, they run the input in a fork and compare the injected bug's name
instead.
"""

from __future__ import annotations

import dataclasses
import itertools
import math
import time
from collections.abc import Callable

from hypothesis.strategies import binary

from fuzzfarm.harness.failures.failure import from_exception, quick_key
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.reports.bench.minimize_choices import minimize_choices
from fuzzfarm.reports.bench.minimize_planted import TARGET
from fuzzfarm.reports.bench.minimize_starts import SIZE_BYTES
from fuzzfarm.reports.bench.minimize_truth import reader, shows

Test = Callable[[bytes], bool]

IN_FORKS = ("hang", "abort", "memory")


@dataclasses.dataclass(frozen=True, slots=True)
class Reduced:
    """The result of a baseline minimizer. `finished` is true if it ended before its time limit."""

    data: bytes
    seconds: float
    tests: int
    finished: bool


class _Over(BaseException):
    """Raised at the time limit. It is not an `Exception`, so that Hypothesis does not catch it."""


class _Timed:
    """Wraps a test to remember the smallest input that reproduces, and to enforce a time limit."""

    def __init__(self, test: Test, data: bytes, seconds: float) -> None:
        self._test = test
        self._known: dict[bytes, bool] = {}
        self._end_s = time.monotonic() + seconds
        self.best = data
        self.tests = 0

    def __call__(self, data: bytes) -> bool:
        known = self._known.get(data)
        if known is not None:
            return known
        if time.monotonic() >= self._end_s:
            raise _Over
        self.tests += 1
        verdict = self._known[data] = self._test(data)
        if verdict and (len(data), data) < (len(self.best), self.best):
            self.best = data
        return verdict


def same(name: str, data: bytes) -> Test:
    """Return a predicate that tests whether an input fails in the same way as `data`."""
    if name in IN_FORKS:
        return lambda other: shows(name, other) == name
    read, own = reader(name), TARGET.subjects["planted"].instrument
    known: dict[tuple[object, ...], str] = {}

    def identity(other: bytes) -> str | None:
        try:
            read(other, None)
        except Exception as error:  # injected bugs raise many exception types
            key = quick_key(error)
            if key not in known:
                known[key] = fingerprint(from_exception(error), own)
            return known[key]
        return None

    wanted = identity(data)
    return lambda other: identity(other) == wanted


def run(reduce: Callable[[bytes, Test], None], name: str, data: bytes, seconds: float) -> Reduced:
    """Run the minimizer `reduce` on the injected bug `name` until it finishes or `seconds` pass."""
    began_s = time.monotonic()
    test = _Timed(same(name, data), data, seconds)
    finished = True
    try:
        reduce(data, test)
    except _Over:
        finished = False
    return Reduced(test.best, time.monotonic() - began_s, test.tests, finished)


def ddmin(data: bytes, test: Test) -> None:
    """Minimize single bytes with Zeller and Hildebrandt's delta debugging algorithm (2002)."""
    parts = 2
    while len(data) >= 2:
        ends = [len(data) * number // parts for number in range(parts + 1)]
        pieces = list(itertools.pairwise(ends))
        subset = next((data[a:b] for a, b in pieces if test(data[a:b])), None)
        if subset is not None:
            data, parts = subset, 2
            continue
        rest = next((data[:a] + data[b:] for a, b in pieces if test(data[:a] + data[b:])), None)
        if rest is not None:
            data, parts = rest, max(parts - 1, 2)
        elif parts < len(data):
            parts = min(len(data), 2 * parts)
        else:
            break


def hypothesis(data: bytes, test: Test) -> None:
    """Run Hypothesis's shrinker once on `binary()`, with the shrinker's built-in limits."""
    minimize_choices(binary(max_size=SIZE_BYTES), test, (data,), seconds=math.inf, rounds=1)
