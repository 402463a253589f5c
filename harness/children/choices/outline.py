"""The choices of a machine's test case, step by step, such that any step can be left out.

Hypothesis switches rules off by chance, and draws again when it meets one. So the meaning of a
choice depends on all steps before it. An outline has the same steps with no rule switched off.
"""

from __future__ import annotations

from typing import Any

from hypothesis.database import choices_to_bytes

from fuzzfarm.harness.children.choices.internals import ConjectureData, Rule, RuleStrategy


class Outline:
    """A watcher of the rules that are drawn from `data`."""

    def __init__(self, data: ConjectureData) -> None:
        self._data = data
        self._steps: list[tuple[int, int, int]] = []
        """Place of a step's first choice, number of its rule, and place of its first argument."""
        self._chosen_at = 0
        self._usual = data.draw
        vars(data)["draw"] = self._draw

    def _draw(self, strategy: Any, *more: Any, **named: Any) -> Any:
        start = len(self._data.nodes)
        value = self._usual(strategy, *more, **named)
        if type(value) is Rule:
            self._chosen_at = len(self._data.nodes)
        elif type(strategy) is RuleStrategy:
            number = [*map(id, strategy.rules)].index(id(value[0]))
            self._steps.append((start, number, self._chosen_at))
        return value

    def parts(self) -> list[bytes]:
        """Stored choices of the beginning and of each step; none where no machine ran. Each step
        but the last ends with False, which says that another one follows."""
        if not self._steps:
            return []
        choices = self._data.choices
        first, *ends = [start for start, _, _ in self._steps]
        steps = [
            (number, False, *choices[at:end])  # False: the rule is not switched off
            for (_, number, at), end in zip(self._steps, [*ends, len(choices)], strict=True)
        ]
        beginning = (*choices[:first], 0)  # 0: the chance that a rule is
        return [choices_to_bytes(part) for part in (beginning, *steps)]
