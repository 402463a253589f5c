"""Draws the outline of a test case: the steps of a machine, or the lists of any other test.

Hypothesis switches rules off by chance, and draws again when it meets one. So the meaning of a
choice depends on all steps before it. An outline has the same steps with no rule switched off.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from hypothesis.database import choices_to_bytes

from fuzzfarm.harness.engines.choices.internals import ITEM, ConjectureData, Rule, RuleStrategy
from fuzzfarm.harness.protocol.outlines import Item, Outline


class Outliner:
    """A watcher of what is drawn from `data`."""

    def __init__(self, data: ConjectureData) -> None:
        self._data = data
        self._steps: list[tuple[int, int, int]] = []
        """Place of a step's first choice, number of its rule, and place of its first argument."""
        self._chosen_at = 0
        self.rules: Sequence[Rule] = ()
        """Rules of the machine in the order of their numbers, once a step is drawn."""
        self._usual = data.draw
        vars(data)["draw"] = self._draw

    def _draw(self, strategy: Any, *more: Any, **named: Any) -> Any:
        start = len(self._data.nodes)
        value = self._usual(strategy, *more, **named)
        if type(value) is Rule:
            self._chosen_at = len(self._data.nodes)
        elif type(strategy) is RuleStrategy:
            self.rules = strategy.rules
            number = [*map(id, self.rules)].index(id(value[0]))
            self._steps.append((start, number, self._chosen_at))
        return value

    def outline(self) -> Outline:
        """The outline of what was drawn, once the test case is over."""
        if not self._steps:
            return Outline(choices_to_bytes(self._data.choices), lists=_lists(self._data))
        choices = self._data.choices
        first, *ends = [start for start, _, _ in self._steps]
        steps = tuple(
            step(number, choices[at:end])
            for (_, number, at), end in zip(self._steps, [*ends, len(choices)], strict=True)
        )
        beginning = (*choices[:first], 0)  # 0: the chance that a rule is
        return Outline(choices_to_bytes(beginning), steps)


def step(number: int, choices: Sequence[Any]) -> bytes:
    """Stored choices of a step: the number of its rule, and the choices that follow that."""
    return choices_to_bytes((number, False, *choices))  # False: the rule is not switched off


def _lists(data: ConjectureData) -> tuple[tuple[Item, ...], ...]:
    """Items of each list that has any, outer lists first."""
    data.freeze()
    choices = data.choices
    found: dict[tuple[int, int | None], list[Item]] = {}
    for span in data.spans:
        # An item begins with True; False says that there is no further one.
        if span.label == ITEM and span.start < span.end and choices[span.start] is True:
            found.setdefault((span.depth, span.parent), []).append((span.start, span.end))
    return tuple(tuple(items) for _, items in sorted(found.items()))
