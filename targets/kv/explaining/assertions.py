"""Writes the assertion that allows exactly the results that the model allows for a call."""

from __future__ import annotations

import datetime
from collections.abc import Sequence
from typing import Any, NamedTuple

from fuzzfarm.targets.kv.checks.machine.in_process import About
from fuzzfarm.targets.kv.interface import REJECTED
from fuzzfarm.targets.kv.subjects.code import Shape
from fuzzfarm.targets.kv.subjects.durations import Unit
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation


class Demand(NamedTuple):
    """The right outcome of a call, as a phrase and as the end of a test."""

    words: str
    statements: Sequence[str]


def within_capacity(count: str, capacity: int) -> Demand:
    """Return the demand on the expression for the number of keys."""
    return Demand(f"at most {capacity} keys", [f"assert {count} <= {capacity}"])


def of(
    shape: Shape,
    call: str,
    name: str,
    violation: Violation,
    result: object,
    *,
    missing_raises: bool,
) -> Demand:
    """Return the demand on a call that has given `result`. `name` is that of its operation.

    With `missing_raises`, the call raises an error for a missing key.
    """
    correct: Any = violation.facts
    if name == "set":
        is_checked = "set" in shape.reporting
        return Demand("a write that succeeds", [f"assert {call}" if is_checked else call])
    if name == "ttl":
        unit = Unit.TIMEDELTA if isinstance(result, datetime.timedelta) else shape.units[name]
        return _time_left(unit, call, correct, missing_raises=missing_raises)
    if name == "incr":
        return _total(call, correct)
    if name != "get":
        return Demand(str(correct[0]), [f"assert {'' if correct[0] else 'not '}{call}"])
    values = [*dict.fromkeys(None if it is None else shape.stored(it) for it in correct)]
    words = " or ".join("no value" if value is None else repr(value) for value in values)
    if missing_raises and None in values:
        return Demand(words, [*_or_none("value", call), f"assert value {_among(values)}"])
    return Demand(words, [f"assert {call} {_among(values)}"])


def _among(values: Sequence[object]) -> str:
    if len(values) > 1:
        return f"in {literal(tuple(values))}"
    return "is None" if values[0] is None else f"== {literal(values[0])}"


def _or_none(name: str, call: str) -> list[str]:
    """Return the assignment of a call's result, which is None if the store rejects the call."""
    return [f"{name} = None", "with contextlib.suppress(Exception):", f"    {name} = {call}"]


def _total(call: str, correct: Sequence[object]) -> Demand:
    totals = [*dict.fromkeys(None if it is REJECTED else it for it in correct)]
    words = " or ".join("an error" if total is None else str(total) for total in totals)
    if None not in totals:
        return Demand(words, [f"assert int({call}) {_among(totals)}"])
    total = "total" if totals == [None] else "(total and int(total))"
    return Demand(words, [*_or_none("total", call), f"assert {total} {_among(totals)}"])


def _time_left(
    unit: Unit, call: str, correct: Sequence[About | None], *, missing_raises: bool
) -> Demand:
    scale = 1000 if unit is Unit.MILLISECONDS else 1
    times = [it for it in correct if it is not None]
    words = [f"about {it.seconds:g} s" for it in times]
    conditions = [
        f"left == pytest.approx({it.seconds * scale:g}, abs={(it.precision + 1e-3) * scale:g})"
        for it in times
    ]
    may_be_missing = None in correct  # that includes a time which may be rounded down to nothing
    if may_be_missing:
        words.append("no time to live")
        conditions.append("not 0 < (left or 0) < math.inf")
    lines = _or_none("left", call) if may_be_missing and missing_raises else [f"left = {call}"]
    if unit is Unit.TIMEDELTA:
        lines.append(
            "left = left.total_seconds() if isinstance(left, datetime.timedelta) else left"
        )
    return Demand(" or ".join(words), [*lines, f"assert {' or '.join(conditions)}"])
