"""Collects the coverage of one execution from atheris's instrumentation, without libFuzzer.

Instrumented branches increment their own counters (see `branch_counts`). For every comparison,
instrumented code looks up and calls a hook of atheris. This module replaces that function with
one that compares the operands and records how close they were.
"""

from __future__ import annotations

import collections
import contextlib
import itertools
import operator
import random
from collections.abc import Callable, Hashable, Iterable, Iterator
from typing import Any, Final

from fuzzfarm.harness.workers.instrumentation import branch_counts, string_hooks, sys_monitoring
from fuzzfarm.harness.workers.instrumentation.branch_counts import KIND_BITS
from fuzzfarm.harness.workers.instrumentation.comparisons import Compares
from fuzzfarm.targets.support.libraries import atheris_internals

Feature = Hashable
"""Anything that an execution either shows or does not show: a branch (int), an event or a step."""
Operands = tuple[Any, Any]
Goal = int | str
"""Something that test cases can get closer to: a comparison's location, or a `target()` label."""

_EQUALITY: Final = frozenset(
    which for which, one in enumerate(string_hooks.OPERATORS) if one in (operator.eq, operator.ne)
)
"""The indexes in `OPERATORS` of `==` and `!=`."""
_LONGEST: Final = 32
"""The maximum length of a common prefix that counts towards the distance of two strings."""
_COUNTED: Final = 16
"""The largest difference between integers that is measured exactly, which counters need.

Larger differences are measured by their bit length.
"""
_MEASURED: Final = frozenset({int, float, str, bytes})
_TEXTS: Final = frozenset({str, bytes})
_SEQUENCES: Final = frozenset({list, tuple})
_COLLECTIONS: Final = _SEQUENCES | {set, frozenset, dict}
_DIFFERING: Final = {which: string_hooks.OPERATORS[which] is operator.ne for which in _EQUALITY}
"""The result of `==` and of `!=` for operands that differ."""
_ITEMS: Final = 12
"""The greatest length of sequences whose items are compared one by one."""
_LOOKUPS: Final = 50
_MEMBERS: Final = 300
_FAR: Final = 1 << 30
_OPERANDS: Final = 4000
"""The maximum number of comparisons recorded per execution.

An execution that reaches this number is *long*. It usually stops reporting comparisons, because
they would take most of its time.
"""
_FULLY: Final = 8
"""One in this many long executions reports all of its comparisons."""
_SELDOM: Final = 7
"""The sampling interval for comparisons in a long execution that keeps reporting them."""


_TRAIL: Final = 1 << 18
"""The maximum number of branches recorded per execution. The latest ones are kept."""
_KINDS: Final = bytes((0, 1, 2, 3, 4, 4, 4, 4)).ljust(256, b"\5")
"""A table from a branch's hit count to its bucket: 0, 1, 2, 3, 4 to 7, or more."""


def branch_of(feature: int) -> int:
    """Return the branch of a feature, without its hit-count bucket."""
    return feature >> KIND_BITS


def server_branches(edges: Iterable[int]) -> list[int]:
    """Return the edges of a server as features, which differ from those of Python's branches."""
    return [~edge << KIND_BITS | 1 for edge in edges]


def is_again(feature: int) -> bool:
    """Return whether a feature stands for a branch that was taken more than once."""
    return feature & (1 << KIND_BITS) - 1 > 1


class Feedback:
    """A collector of branches and comparisons while a test runs.

    Call `begin` before each execution.
    """

    def __init__(self, own: tuple[str, ...] = ()) -> None:
        """Create a collector.

        `own` lists the subject's modules, whose comparison hooks are switched off in long
        executions.
        """
        self._compares = Compares(own)
        self._is_installed = False
        self._may_stop = False
        """Whether the current execution will stop reporting comparisons if it becomes long."""
        self._long = 0
        """The number of long executions so far."""
        self.trail: collections.deque[int] = collections.deque(maxlen=_TRAIL)
        """The custom coverage features, and the branches of code without inline counters, in
        order."""
        self.operands: list[Operands] = []
        """The operand pairs of comparisons whose operands differed."""
        self.boundaries: set[tuple[str, int]] = set()
        """The ordering comparisons whose operands were equal, where a mistake by one shows."""
        self.apart: dict[Goal, float] = {}
        """The smallest distance between the operands at each comparison location; 0 means reached.

        For an ordering comparison, the location stands for the result True, and its bitwise
        complement for False.
        """
        self.nearest: dict[Goal, Operands] = {}
        """The operands that had the distance in `apart`."""
        self.lookups: list[Operands] = []
        """The items that were not in a collection, each with a random member of it."""
        self._measuring = self._comparing()
        self._measures = True
        self._answers: tuple[Any, ...] | None = None

    def branches(self) -> set[int]:
        """Return the branches taken, as features that include the hit-count bucket (see
        `_KINDS`)."""
        found = self.called()
        return found.union(branch_counts.features(_KINDS)) if self._is_installed else found

    def called(self) -> set[int]:
        """Return the part of `branches` that has no inline counters."""
        called = collections.Counter(self.trail).items()
        return {branch << KIND_BITS | _KINDS[min(count, 255)] for branch, count in called}

    def counts(self) -> bytes:
        """Return the values of the inline counters, each of which keeps its position."""
        return branch_counts.copy() if self._is_installed else b""

    def install(self) -> None:
        """Replace libFuzzer's hooks in all code that atheris instruments.

        Without atheris, receive branches from `sys.monitoring` instead.
        """
        self._answers = self.answers()
        string_hooks.answer(*self._answers)
        if not sys_monitoring.has_atheris():
            sys_monitoring.follow(self.trail.append)
            return
        branch_counts.begin()
        self._is_installed = True
        atheris_internals.on_branch(self.trail.append)
        atheris_internals.on_comparison(self._measuring)

    @contextlib.contextmanager
    def without_distances(self) -> Iterator[None]:
        """Within this context, let comparisons record neither their operands nor distances."""
        if not self._is_installed:
            yield
            return
        atheris_internals.on_comparison(_compare)
        try:
            yield
        finally:
            atheris_internals.on_comparison(self._measuring)

    def answers(
        self,
    ) -> tuple[Callable[[Any, Any], bool], Callable[..., Any], string_hooks.Compares]:
        """Return the hooks for `string_hooks.answer`, which record the operands that would have
        matched.
        """
        return self._containing(), self._asking(), self._comparing()

    def begin(self, *, measures: bool = True) -> None:
        """Discard the feedback of the previous execution.

        Without `measures`, the next execution reports no comparisons, which makes it much faster.
        """
        if self._answers is not None and measures != self._measures:
            self._measures = measures
            string_hooks.answer(*self._answers if measures else ())
        if self._is_installed:
            self._long += len(self.operands) >= _OPERANDS
            self._may_stop = self._long % _FULLY != 0 and self._compares.prepare()
            self._compares.enable(measures)
            branch_counts.clear()
        else:
            sys_monitoring.resume()
        self.nearest.clear()
        self.lookups.clear()
        self.trail.clear()
        self.operands.clear()
        self.apart.clear()
        self.boundaries.clear()

    def _comparing(self) -> string_hooks.Compares:
        """Return the comparison hook.

        It is a closure for speed, because it runs at every comparison.
        """
        note, known, closest = self.operands.append, self.operands, self.apart
        nearest = self.nearest
        operators, ticks = string_hooks.OPERATORS, itertools.cycle(range(_SELDOM))

        def compare(left: Any, right: Any, which: int, site: int, _constant: bool) -> Any:
            result = operators[which](left, right)
            kind = type(left)
            if kind is not type(right) or kind not in _MEASURED:
                if kind in _SEQUENCES and kind is type(right) and _DIFFERING.get(which) is result:
                    self._compare_items(left, right, site)
                return result
            if len(known) == _OPERANDS:
                self._stop_if_allowed()
                if next(ticks):
                    return result
            if left == right:
                apart = 0
                if which not in _EQUALITY:
                    self.boundaries.add(("boundary", site))
            elif kind is int:
                apart = abs(left - right)
                apart = apart if apart <= _COUNTED else _COUNTED + apart.bit_length()
            else:
                apart = 1 if kind is float else _differing(left, right)
            if which not in _EQUALITY:
                # Both results are goals. This one is now reached, so record the distance to the
                # other.
                closest[~site if result else site] = 0
                site = site if result else ~site
                if closest.get(site, _FAR) > apart + 1:
                    closest[site], nearest[site] = apart + 1, (left, right)
            elif apart < closest.get(site, _FAR):
                closest[site], nearest[site] = apart, (left, right)
            if apart and len(known) < _OPERANDS:
                note((left, right))
            return result

        return compare

    def _compare_items(self, left: Any, right: Any, site: int) -> None:
        """Record in how many items two short sequences of plain values differ."""
        if len(left) > _ITEMS or len(right) > _ITEMS:
            return
        apart, pair = abs(len(left) - len(right)), (len(left), len(right))
        for one, other in zip(left, right, strict=False):
            if one is other:
                continue
            if type(one) is not type(other) or type(one) not in _MEASURED:
                apart += 1
            elif one != other:
                apart, pair = apart + 1, (one, other)
        if apart < self.apart.get(site, _FAR):
            self.apart[site], self.nearest[site] = apart, pair

    def _stop_if_allowed(self) -> None:
        if self._may_stop:
            self._may_stop = False
            self._compares.enable(False)

    def _containing(self) -> Callable[[Any, Any], bool]:
        """Return the hook for `item in container`.

        It records operands only for substring tests, because the keys of lookup tables would crowd
        out all others.
        """
        note, known, lookups = self.operands.append, self.operands, self.lookups
        chance = random.Random(0).random

        def contains(item: Any, container: Any) -> bool:
            if item in container:
                return True
            if type(item) in _TEXTS and type(container) is type(item) and len(known) < _OPERANDS:
                note((container, container + item))
            elif len(lookups) < _LOOKUPS and type(container) in _COLLECTIONS:
                # Keeping the collection itself would keep its objects alive.
                position = int(chance() * min(len(container), _MEMBERS))
                member = _member_at(container, position)
                if type(member) is type(item) and type(item) in _MEASURED:
                    lookups.append((item, member))
            return False

        return contains

    def _asking(self) -> Callable[..., Any]:
        """Return the hook for string methods such as `startswith`.

        It records the string that would have matched as the other operand.
        """
        note, known, closest = self.operands.append, self.operands, self.apart
        took, ticks = self.trail.append, itertools.cycle(range(_SELDOM))

        def asks(method: Callable[..., Any], site: int, *given: Any) -> Any:
            if len(known) == _OPERANDS and next(ticks):
                return method(*given)
            text = getattr(method, "__self__", None)
            if type(text) in _TEXTS:
                apart = 0
                for there, wanted in string_hooks.wanted(text, method.__name__, given):
                    apart = _differing(there, wanted)
                    if len(known) < _OPERANDS:
                        note((there, wanted))
                if apart < closest.get(site, _FAR):
                    closest[site] = apart
                if not apart and method.__name__ in string_hooks.SEEKS:
                    took(site)  # a successful search seldom leads to a branch of its own
            return method(*given)

        return asks


def _member_at(collection: Iterable[object], position: int) -> object:
    try:
        return next(itertools.islice(collection, position, None), None)
    except RuntimeError:  # another thread has changed its size
        return None


def _compare(left: Any, right: Any, which: int, _site: int, _constant: bool) -> Any:
    return string_hooks.OPERATORS[which](left, right)


def _differing(left: Any, right: Any) -> int:
    """Return how many items of the longer sequence follow the common prefix, and at least 1."""
    longest = len(left) if len(left) > len(right) else len(right)
    if longest > _LONGEST:
        longest, left = _LONGEST, left[:_LONGEST]
    if left[:1] == right[:1]:  # most operands already differ in their first item
        for one, other in zip(left, right, strict=False):
            if one != other:
                break
            longest -= 1
    return longest or 1
