"""Reads the coverage of single executions from the counters of Python and of C extensions.

As in libFuzzer, a feature is an edge together with the power-of-two bucket of its hit count.
"""

from __future__ import annotations

import bisect
import sys
from collections.abc import Callable, Sized
from typing import Protocol

from fuzzfarm.harness.workers.instrumentation import (
    branch_counts,
    feature_keys,
    native_counters,
    sys_monitoring,
)
from fuzzfarm.harness.workers.instrumentation.traced_counts import TracedCounters
from fuzzfarm.targets.discovery.registry import BUILT_IN
from fuzzfarm.targets.support.libraries import atheris_internals

_BUCKET_STARTS = (1, 2, 3, 4, 8, 16, 32, 128)
_BUCKET_OF = bytes(
    0 if hits == 0 else 1 << (bisect.bisect_right(_BUCKET_STARTS, hits) - 1) for hits in range(256)
)
"""A table from a hit count (saturating at 255) to one of eight bits, as in libFuzzer."""
_ANY_HIT = b"\0".ljust(256, b"\1")
COUNTING_S = 3e-8
"""The time that clearing and reading take for each reached branch."""
COUNTING_SHARE = 0.06
LEAST_COUNTED = 1 / 32
"""The share of the time that they may take, and the smallest share of executions with them."""
_extra = 0
"""The number of branches that `extra_counters` has given out without atheris."""


def features_of(counters: bytes) -> int:
    """Return the features of one execution as a bit set, given its 8-bit edge counters."""
    return int.from_bytes(counters.translate(_BUCKET_OF), "little")


def branches_of(counters: bytes) -> int:
    """Return the branches of one execution as a bit set, with bit `8 * index` for each."""
    return int.from_bytes(counters.translate(_ANY_HIT), "little")


class Incidence:
    """A record of which features occurred in exactly one sampled execution, and which in
    several."""

    def __init__(self) -> None:
        self.sampled = 0
        self._once = 0
        self._again = 0

    def add(self, counters: bytes) -> None:
        """Add one sampled execution, given its 8-bit edge counters."""
        features = features_of(counters)
        self._again |= self._once & features
        self._once |= features
        self.sampled += 1

    @property
    def seen(self) -> int:
        """The number of distinct features in the sample."""
        return self._once.bit_count()

    @property
    def singletons(self) -> int:
        """The number of features seen in exactly one sampled execution."""
        return (self._once & ~self._again).bit_count()


class Counters(Protocol):
    """The 8-bit counters of a process. A set of branches has bit `8 * index` for each."""

    @property
    def news(self) -> Sized:
        """A live view that is not empty once a branch is taken that is new, or is screened for."""

    def begin(self) -> None:
        """Start counting."""

    def take_news(self) -> int:
        """Return the branches in `news`, and empty it."""

    def count_all(self, common: int = 0, /) -> object:
        """Count every branch from the next `clear` on.

        The `common` ones, which may only grow between calls, may be left out if that saves time.
        """

    def screen(self, known: int) -> bool:
        """Notice only the branches that are not `known`, and return whether that is possible."""

    def counted_share(self, execution_s: float) -> float:
        """Return the share of executions that can be counted at little cost."""

    def clear(self) -> None:
        """Reset the counts before an execution."""

    def copy(self) -> bytes:
        """Return the counts of the current execution so far."""

    def number_at(self, index: int) -> int:
        """Return the number by which `feature_keys` knows the branch with this counter."""

    def has_any(self) -> bool:
        """Return whether any execution has taken a branch."""


class InlineCounters:
    """The `Counters` of code that atheris has patched, after those of C extensions."""

    news = branch_counts.news

    def __init__(self) -> None:
        self._native_bytes = len(native_counters.copy())
        self._always_counts = self._native_bytes > 0
        self._has_native = False
        self.clear = self._clear_all if self._native_bytes else branch_counts.clear
        self.copy = self._copy_all if self._native_bytes else branch_counts.copy

    def begin(self) -> None:
        """Start counting. `atheris.Fuzz` replaces the hook, so call this after it."""
        atheris_internals.on_branch(branch_counts.hit)
        branch_counts.begin()

    def take_news(self) -> int:
        """See `Counters`."""
        return branch_counts.take_news() << 8 * self._native_bytes

    def count_all(self, _common: int = 0) -> None:
        """Do nothing, because `clear` is enough."""

    def screen(self, known: int) -> bool:
        """See `Counters`."""
        if not self._always_counts:
            branch_counts.watch_others(known)
        return not self._always_counts

    def counted_share(self, execution_s: float) -> float:
        """See `Counters`."""
        counting_s = (branch_counts.reached() + 60) * COUNTING_S
        return min(max(COUNTING_SHARE * execution_s / counting_s, LEAST_COUNTED), 1.0)

    def number_at(self, index: int) -> int:
        """See `Counters`."""
        if index < self._native_bytes:
            return ~index
        return branch_counts.number_at(index - self._native_bytes)

    def has_any(self) -> bool:
        """See `Counters`."""
        return bool(branch_counts.reached() or self.news or self._has_native)

    def _clear_all(self) -> None:
        branch_counts.clear()
        native_counters.clear()

    def _copy_all(self) -> bytes:
        native = native_counters.copy()
        self._has_native = self._has_native or any(native)
        return native + branch_counts.copy()  # Python's come last, because their number grows


def counters() -> Counters:
    """Return the counters that work in this process."""
    if sys_monitoring.has_atheris():
        return InlineCounters()
    return TracedCounters()


def collect_custom_coverage() -> None:
    """Make custom coverage features (landmarks) count like branches, if the check uses any."""
    module = sys.modules.get(f"{BUILT_IN}.toolkit.custom_coverage")
    if module is not None:
        module.listen(extra_counters("custom", module.PLACES))


def extra_counters(name: str, size: int) -> Callable[[int], None]:
    """Return a function that counts a hit of the branch with a given ID.

    `size` branches can be reached before two of them share a counter.
    """
    numbers, hit = _new_branches(size)
    indexes: dict[int, int] = {}

    def count(branch: int) -> None:
        if (index := indexes.get(branch)) is None:
            index = indexes[branch] = len(indexes) % size
            feature_keys.record_foreign(numbers[index], (name, branch))
        hit(index)

    return count


def _new_branches(size: int) -> tuple[list[int], Callable[[int], None]]:
    """Return the numbers of new branches, and a function that counts one by its index."""
    if sys_monitoring.has_atheris():
        numbers = [atheris_internals.reserve_number() for _ in range(size)]
        return numbers, atheris_internals.branch_reporter(numbers)
    global _extra  # noqa: PLW0603 - a branch's number must be unique in the whole process
    first = _extra
    _extra += size
    places = range(first, first + size)
    numbers = [sys_monitoring.number_of(sys_monitoring.CUSTOM, place, 0) for place in places]
    return numbers, lambda index: sys_monitoring.reach(first + index)
