"""The input of a concurrent test case, and the interface through which a target makes its calls."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, Protocol

from hypothesis import strategies as st

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.life_cycle import Instance
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.reduction import replaced
from fuzzfarm.targets.kit.timeline import Timeline

Operations = tuple[Operation, ...]
WAIT: Final = "wait"
REOPEN: Final = "reopen"
"""The names of the operations that all targets have. Neither runs concurrently."""
_RARELY: Final = st.sampled_from((False, True, False, False))
_FIRST_GAPS: Final = st.integers(0, 255)
_ESSENTIAL_GAPS: Final = 192
_LATER_GAPS: Final = st.lists(st.integers(0, 20), max_size=2)


@dataclasses.dataclass(frozen=True, slots=True)
class Plan:
    """The calls of two concurrent callers, with those that precede and follow them."""

    before: Operations
    first: Operations
    second: Operations
    after: Operations = ()
    gaps: tuple[int, ...] = ()
    """The number of switch points that pass before each switch."""

    @property
    def concurrent_and_after(self) -> Operations:
        """The operations whose outcomes are compared."""
        return (*self.first, *self.second, *self.after)

    def mapped(self, change: Callable[[Operation], Iterable[Operation]]) -> Plan:
        """Return the plan with the operations that `change` returns for each of its own."""
        parts = (self.before, self.first, self.second, self.after)
        before, first, second, after = (
            tuple(new for old in part for new in change(old)) for part in parts
        )
        return Plan(before, first, second, after, self.gaps)

    def simpler(self) -> Iterator[Plan]:
        """Yield the plans that have one call less, or one concurrent call less."""
        for field in ("first", "second"):
            yield from self.shorter(field)
        for field in ("after", "before"):
            calls = getattr(self, field)
            if len(calls) > 1:
                yield self._with(field, ())
            for index in reversed(range(len(calls))):
                yield self._with(field, tuple(replaced(calls, index)))

    def shorter(self, field: str) -> Iterator[Plan]:
        """Yield the plans in which the caller `first` or `second` makes one call less."""
        if len(calls := getattr(self, field)) > 1:
            yield self._with(field, calls[:-1])
            yield self._with(field, calls[1:])
            yield self._with(field, calls[1:])._with("before", (*self.before, calls[0]))
            yield self._with(field, calls[:-1])._with("after", (calls[-1], *self.after))

    def _with(self, field: str, calls: Operations) -> Plan:
        return dataclasses.replace(self, **{field: calls})  # type: ignore[arg-type]  # it is not `gaps`


def plans(
    before: st.SearchStrategy[Operations], call: st.SearchStrategy[Operation]
) -> st.SearchStrategy[Plan]:
    """Return the strategy for plans that begin with `before`, and whose callers each make calls."""

    @st.composite
    def drawn(draw: st.DrawFn) -> Plan:
        earlier = draw(before)
        gap = draw(_FIRST_GAPS)
        racing = draw(call)
        # Many races are between two calls that read and then write the same thing.
        other = racing if draw(_RARELY) else draw(call)
        if not draw(_RARELY):  # most races need two calls and one switch, which cost the least
            return Plan(earlier, (racing,), (other,), gaps=(gap,))
        more = st.lists(call, max_size=1)
        first = (*draw(more), racing)
        second = (other, *draw(more))
        return Plan(earlier, first, second, gaps=(gap, *draw(_LATER_GAPS)))

    return drawn()


def for_threads(plan: Plan, essential: Sequence[Plan]) -> Plan:
    """Return the plan for real threads, whose switches nobody chooses.

    The first gap instead selects one of the essential plans in most test cases, so that even a
    short run tries each. Stored test cases depend on their positions.
    """
    gap = plan.gaps[0] if plan.gaps else _ESSENTIAL_GAPS
    if gap < _ESSENTIAL_GAPS:
        return essential[gap % len(essential)]
    return Plan(plan.before, plan.first[-1:], plan.second[:1])


class Contested(Protocol):
    """An open instance of the user's code, which the callers of a plan share."""

    @property
    def instance(self) -> Instance:
        """The user's object."""

    def bound(self, operation: Operation) -> Callable[[], object]:
        """Return the call for an operation. Its result may have to be awaited."""

    def wait(self, seconds: float) -> None:
        """Let virtual time pass."""


@dataclasses.dataclass(frozen=True, slots=True)
class Contest:
    """The subject of a concurrent check."""

    code: Code
    is_asynchronous: bool
    timeline: Callable[[], Timeline]
    open: Callable[[Timeline], Contested]
    compared: frozenset[str]
    """The operations whose results some serial order must give too. Others only must not raise."""
    spelled: Callable[[Operation], str]
    """Returns a call in the user's terms."""
