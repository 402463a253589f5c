"""A test case without the records that only Hypothesis's own engine, shrinker and printer read.

Those records take about half of the time of drawing. Only generated and mutated test cases are
lean, so each failure is shrunk and confirmed with Hypothesis's own class. `self_test` switches this
class off unless both draw the same values from the same choices.
"""

from __future__ import annotations

import functools
from typing import Any, ClassVar, Final

from fuzzfarm.harness.engines.choices.internals import (
    MAX_DEPTH,
    ChoiceNode,
    ConjectureData,
    unwrap_strategies,
)
from fuzzfarm.harness.engines.choices.trees import CHOICE, DISCARDED, KEPT, LABELS

_PREPARED: Final = "_fuzzfarm_prepared"
"""The attribute of a validated strategy with the strategy that it wraps, its label, and itself."""


class LeanData(ConjectureData):
    """A test case whose choices all come from its provider."""

    is_usable: ClassVar[bool] = False
    labels: ClassVar[range] = range(1 << 65)
    """The label for each index in `trail`, which is the label itself."""

    def __init__(self, **arguments: Any) -> None:
        self.trail: list[int] = []
        """The spans and choices, in the format of Hypothesis's own record."""
        super().__init__(**arguments)

    def draw(self, strategy: Any, *, observe_as: str | None = None) -> Any:
        """Return a value from a strategy."""
        prepared = strategy.__dict__.get(_PREPARED)
        if prepared is None or prepared[2] is not strategy:  # `filter` copies and changes some
            prepared = _prepare(strategy)
        if prepared is None or self.depth >= MAX_DEPTH:
            return super().draw(strategy, observe_as=observe_as)  # it rejects the test case
        self.start_span(prepared[1])
        try:
            return prepared[0].do_draw(self)
        finally:
            self.stop_span()

    def start_span(self, label: int) -> None:
        """Begin a span."""
        if self.frozen:
            super().start_span(label)  # it raises the usual error
        self.provider.span_start(label)
        self.depth += 1
        self.trail.append(LABELS + label)

    def stop_span(self, *, discard: bool = False) -> None:
        """End the innermost span."""
        self.provider.span_end(discard)
        if not self.frozen:
            self.depth -= 1
            self.trail.append(DISCARDED if discard else KEPT)

    def _pooled_constraints(self, _choice_type: Any, constraints: Any) -> Any:
        return constraints

    def _draw(self, choice_type: Any, constraints: Any, *, observe: bool, forced: Any) -> Any:
        if choice_type == "boolean" and observe and self.length + 1 < self.max_length:
            value = self.provider.draw_boolean(constraints["p"]) if forced is None else forced
            was_forced = forced is not None
            self.observer.draw_boolean(value, constraints=constraints, was_forced=was_forced)
            self._nodes.append(_boolean_node(value, constraints["p"], was_forced))
            self.length += 1
        else:
            value = super()._draw(choice_type, constraints, observe=observe, forced=forced)
        if observe:
            self.trail.append(CHOICE)
        return value


@functools.lru_cache(1024)
def _boolean_node(value: bool, probability: float, was_forced: bool) -> ChoiceNode:
    return ChoiceNode(
        type="boolean", value=value, constraints={"p": probability}, was_forced=was_forced
    )


def _prepare(strategy: Any) -> tuple[Any, int, Any] | None:
    """Validate a strategy, and remember the result. Return None if it has no values."""
    strategy.validate()
    if strategy.is_empty:
        return None
    unwrapped = unwrap_strategies(strategy)  # type: ignore[no-untyped-call]  # it has no hints
    prepared = strategy.__dict__[_PREPARED] = unwrapped, unwrapped.label, strategy
    return prepared
