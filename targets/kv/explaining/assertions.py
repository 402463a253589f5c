"""Writes the assertion that allows exactly the results that the model allows for a call."""

from __future__ import annotations

import datetime
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kv.checks.machine.in_process_listings import Bounds
from fuzzfarm.targets.kv.checks.machine.in_process_steps import About
from fuzzfarm.targets.kv.interface import REJECTED
from fuzzfarm.targets.kv.subjects.durations import Unit
from fuzzfarm.targets.kv.subjects.shape import Shape
from fuzzfarm.targets.toolkit.literals import SHORT, literal
from fuzzfarm.targets.toolkit.oracles import Violation


class Demand(NamedTuple):
    """The right outcome of a call, as a phrase and as the end of a test."""

    words: str
    statements: Sequence[str]


class Marker(NamedTuple):
    """The expression for the object that a store returns in place of a missing value."""

    source: str

    def __repr__(self) -> str:
        """Return the expression, so that it can stand among literals."""
        return self.source


class Absence(NamedTuple):
    """The way in which a call reports a missing key, other than with None."""

    raises: bool
    marker: Marker | None


def within_capacity(count: str, capacity: int) -> Demand:
    """Return the demand on the expression for the number of keys."""
    return Demand(f"at most {capacity} keys", [f"assert {count} <= {capacity}"])


def of(
    shape: Shape,
    call: str,
    operation: Operation,
    violation: Violation,
    result: object,
    absence: Absence,
) -> Demand:
    """Return the demand on a call that has given `result`."""
    missing_raises, marker = absence
    name = operation.name
    correct: Any = violation.facts
    match name:
        case "set":
            is_checked = "set" in shape.reporting
            return Demand("a write that succeeds", [f"assert {call}" if is_checked else call])
        case "ttl":
            is_timedelta = isinstance(result, datetime.timedelta)
            unit = Unit.TIMEDELTA if is_timedelta else shape.units[name]
            return _time_left(unit, call, correct, missing_raises=missing_raises)
        case "incr":
            return _total(call, correct)
        case "get" | "pop":
            values = _returned(shape, correct)
            return _value(values, call, marker, missing_raises=missing_raises)
        case "get_many":
            return _batch(shape, call, operation.arguments[0], correct, result, marker)
    if isinstance(correct, Bounds):
        return _listing(shape, call, name, correct, result)
    return _answer(shape, call, name, is_true=correct[0])


def _answer(shape: Shape, call: str, name: str, *, is_true: bool) -> Demand:
    """Return the demand on a call that reports whether a key is there, or was added."""
    if name == "add" and is_true and (shape.adds_silently or "add" not in shape.reporting):
        return Demand("a write that succeeds", [call])
    if name == "add" and not is_true:  # some stores raise an error for a key that is there
        answer = f"{call} is None" if shape.adds_silently else call
        return Demand("no write", [*_or_none("is_added", answer), "assert not is_added"])
    return Demand(str(is_true), [f"assert {call}" if is_true else f"assert not {_operand(call)}"])


def _operand(call: str) -> str:
    return f"({call})" if call.endswith(" in store") else call


def _returned(shape: Shape, values: Sequence[str | None]) -> list[object]:
    return [*dict.fromkeys(None if value is None else shape.returned(value) for value in values)]


def _in_words(values: Sequence[object]) -> str:
    return " or ".join("no value" if value is None else _shown(value) for value in values)


def _shown(value: object) -> str:
    return repr(value) if len(repr(value)) <= SHORT else literal(value)


def _value(
    values: Sequence[object], call: str, marker: Marker | None, *, missing_raises: bool
) -> Demand:
    condition = _among(values, marker)
    if missing_raises and None in values:
        return Demand(_in_words(values), [*_or_none("value", call), f"assert value {condition}"])
    return Demand(_in_words(values), [f"assert {call} {condition}"])


def _batch(
    shape: Shape,
    call: str,
    keys: Sequence[str],
    correct: Sequence[Sequence[str | None]],
    result: object,
    marker: Marker | None,
) -> Demand:
    words = []
    statements = [f"found = {call}"]
    if not isinstance(result, Mapping):
        statements.append(f"assert len(found) == {len(keys)}")
    for index, (key, texts) in enumerate(zip(keys, correct, strict=True)):
        values = _returned(shape, texts)
        words.append(f"{_in_words(values)} for {_shown(shape.key(key))}")
        condition = _among(values, marker)
        if isinstance(result, Mapping):
            statements.append(f"assert found.get({literal(shape.key(key))}) {condition}")
        elif not isinstance(result, BaseException):
            statements.append(f"assert found[{index}] {condition}")
    return Demand(", and ".join(words) or "no values", statements)


def _listing(shape: Shape, call: str, name: str, bounds: Bounds, result: Any) -> Demand:
    def element(item: Any) -> object:
        if name == "keys":
            return shape.key(item)
        if name == "values":
            return _returned(shape, [item])[0]
        key, value = item
        return shape.key(key), _returned(shape, [value])[0]

    if bounds.required:
        item, count = next(iter(bounds.required.items()))  # one missing element shows the bug
        wanted = literal(element(item))
        words = f"a result with {_shown(element(item))}"
        if count == 1:
            return Demand(words, [f"assert {wanted} in {call}"])
        return Demand(f"{words} {count} times", [f"assert {call}.count({wanted}) >= {count}"])
    if name != "length" and bounds.least <= len(result) <= bounds.most:
        allowed = literal(
            [element(item) for item, count in bounds.allowed.items() for _ in range(count)]
        )
        check = f"assert all(found.count(item) <= {allowed}.count(item) for item in found)"
        return Demand(f"nothing but {allowed}", [f"found = {call}", check])
    size = call if name == "length" else f"len({call})"
    noun = "" if name == "length" else f" {name}"
    if bounds.least == bounds.most:
        return Demand(f"{bounds.most}{noun}", [f"assert {size} == {bounds.most}"])
    return Demand(
        f"{bounds.least} to {bounds.most}{noun}",
        [f"assert {bounds.least} <= {size} <= {bounds.most}"],
    )


def _among(values: Sequence[object], marker: Marker | None = None) -> str:
    if marker is not None and None in values:
        values = [*values, marker]
    if len(values) > 1:
        return f"in {literal(tuple(values))}"
    return "is None" if values[0] is None else f"== {literal(values[0])}"


def _or_none(name: str, call: str) -> list[str]:
    """Return the assignment of a call's result, which is None if the store rejects the call."""
    return [f"{name} = None", "with contextlib.suppress(Exception):", f"    {name} = {call}"]


def _total(call: str, correct: Sequence[object]) -> Demand:
    totals = [*dict.fromkeys(None if answer is REJECTED else answer for answer in correct)]
    words = " or ".join("an error" if total is None else str(total) for total in totals)
    if None not in totals:
        return Demand(words, [f"assert int({call}) {_among(totals)}"])
    total = "total" if totals == [None] else "(total and int(total))"
    return Demand(words, [*_or_none("total", call), f"assert {total} {_among(totals)}"])


def _time_left(
    unit: Unit, call: str, correct: Sequence[About | None], *, missing_raises: bool
) -> Demand:
    scale = 1000 if unit is Unit.MILLISECONDS else 1
    times = [left for left in correct if left is not None]
    words = [f"about {left.seconds:g} s" for left in times]
    conditions = [
        f"left == pytest.approx({left.seconds * scale:g}, abs={left.tolerance_s * scale:g})"
        for left in times
    ]
    may_be_missing = None in correct  # that includes a time which may be rounded down to nothing
    if may_be_missing:
        words.append("no time to live")
        conditions.append("not 0 < (left or 0) < math.inf")
    may_raise = may_be_missing and missing_raises
    lines = _or_none("left", call) if may_raise else [f"left = {call}"]
    if unit is Unit.TIMEDELTA:
        lines.append(
            "left = left.total_seconds() if isinstance(left, datetime.timedelta) else left"
        )
    return Demand(" or ".join(words), [*lines, f"assert {' or '.join(conditions)}"])
