"""The detectors and limits that a replay needs in order to show a crash again."""

from __future__ import annotations

import enum
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple


class NeedRule(enum.StrEnum):
    """The way in which a later value of a condition must relate to the recorded one."""

    ON = "on"
    SAME = "same"
    AT_MOST = "at most"
    AT_LEAST = "at least"


class Need(NamedTuple):
    """One condition under which a failure was seen. `name` is stored, so it must not change."""

    name: str
    rule: NeedRule = NeedRule.ON
    value: str | float = ""

    def unmet_by(self, now: str | float | None) -> str:
        """Return why the present value hides the failure, with the fix, or "" if it does not."""
        if self.rule is NeedRule.ON:
            return "" if now else f"{self.name} is not active, but saw the crash: turn it on again"
        if self.rule is NeedRule.SAME:
            if now == self.value:
                return ""
            return f"the crash was seen with {self.name} set to {self.value}: restore that"
        if now is None:
            return ""
        then, now = float(self.value), float(now)
        if now == then or (now < then) == (self.rule is NeedRule.AT_MOST):
            return ""
        return f"{self.name} is {now:g}, but the crash was seen with {then:g}: restore that value"


def from_records(records: Iterable[Sequence[Any]]) -> tuple[Need, ...]:
    """Return stored needs. Raise ValueError or TypeError if one is malformed."""
    found = []
    for name, rule, value in records:
        is_limit = rule in (NeedRule.AT_MOST, NeedRule.AT_LEAST)
        found.append(Need(str(name), NeedRule(rule), float(value) if is_limit else str(value)))
    return tuple(found)
