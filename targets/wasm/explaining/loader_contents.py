"""Explains a result of the user's loader that lacks a value, or that fits two modules."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.toolkit.explanations import Explanation
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Different, Holds
from fuzzfarm.targets.wasm.checks.contents import forms_of, occurrences
from fuzzfarm.targets.wasm.checks.expectations import Distinguishes, Exposes
from fuzzfarm.targets.wasm.explaining import needs, result_paths
from fuzzfarm.targets.wasm.explaining.layout import sections_of
from fuzzfarm.targets.wasm.explaining.loader_calls import LoaderCalls
from fuzzfarm.targets.wasm.inputs.planted import Planted, Value, planted

MOST_RELATIVES: Final = 12
_LEAST_DISTINCTIVE: Final = 11
"""The smallest number that is unlikely to be in a result by chance."""


def for_value(owed: Exposes, calls: LoaderCalls) -> Explanation:
    """Return the assertion on the field that holds such values, or else on the whole result."""
    case = owed.case
    value = owed.value
    setting = calls.setting(module=case.data)
    call = calls.call("module")
    relatives = [*_exposed_relatives(case, calls)]
    words = case.word.replace("-", " ")
    expected = f"{literal(_as_name(value))} in the result, as the module has it ({words})"
    results = {"values": f"values_in({call})"}
    condition = _occurs(owed)
    shown = call
    if field := _field(case, value, relatives, calls):
        path, forms = field
        results = {"result": call}
        condition = f"{path.replace(result_paths.RESULT, 'result', 1)} {_among(forms)}"
        shown = path.replace(result_paths.RESULT, call, 1)
    need = needs.of_value(value)
    # If other values of the field are right, the cause is in reading this kind of value.
    if not need or all(needs.of_value(other) == need for other, _ in relatives):
        need = words
    holds = Holds(condition, wording=expected)
    found = calls.explanation(setting, results, holds, (need,), [shown])
    return dataclasses.replace(found, summary=f"the result lacks a value of the module ({words})")


def _among(forms: list[Value]) -> str:
    """Return the comparison with the forms of a value, without its left side."""
    if len(forms) == 1:
        return f"== {literal(forms[0])}"
    return f"in {literal(tuple(forms))}"


def _as_name(value: Value) -> Value:
    with contextlib.suppress(UnicodeDecodeError):
        if isinstance(value, bytes) and value.decode().isprintable():
            return value.decode()
    return value


def _exposed_relatives(case: Planted, calls: LoaderCalls) -> Iterator[tuple[Value, bytes]]:
    """Yield the value and the module of each example of the same field that the loader passes."""
    ids = [section.id for section in sections_of(case.data)]
    relatives = [
        other
        for cases in planted().values()
        for other in cases
        if other.word == case.word and other != case and len(other.values) == 1
        if [section.id for section in sections_of(other.data)] == ids
    ]
    relatives.sort(key=lambda other: -_likeness(other.data, case.data))
    for other in relatives[:MOST_RELATIVES]:
        (content,) = calls.loader.contents([other.data])
        if content is not None and occurrences(other.values[0], content):
            yield other.values[0], other.data


def _likeness(first: bytes, second: bytes) -> int:
    """Count the positions at which two modules agree, from their beginnings and from their ends."""
    pairs = (*zip(first, second, strict=False), *zip(first[::-1], second[::-1], strict=False))
    return sum(left == right for left, right in pairs)


def _field(
    case: Planted, value: Value, relatives: list[tuple[Value, bytes]], calls: LoaderCalls
) -> tuple[str, list[Value]] | None:
    """Return the path at which the relatives have their values, and the right values there."""
    if len(case.values) != 1 or isinstance(value, str):
        return None
    own = result_paths.leaves(calls.loader.load(case.data))
    candidates: dict[str, list[Value]] = {}
    for other, data in relatives:
        if type(other) is not type(value) or (
            isinstance(other, int) and abs(other) < _LEAST_DISTINCTIVE
        ):
            continue
        for path, found in result_paths.leaves(calls.loader.load(data)).items():
            # A field that has this value in both modules belongs to something else.
            if path in own and own[path] != found and found in _forms(other):
                candidates[path] = [form for form in _forms(value) if type(form) is type(found)]
    # Several paths mean that the examples of this word plant their values in several fields.
    is_certain = len(candidates) == 1 and all(candidates.values())
    return candidates.popitem() if is_certain else None


def _forms(value: Value) -> list[Value]:
    if isinstance(value, bytes):
        return [value, value.decode("utf-8", "replace")]
    return [value] if isinstance(value, str) else forms_of(value)


def _occurs(owed: Exposes) -> str:
    """Return the condition that `values` has a value in any usual form."""
    value = owed.value
    more = f" > {owed.by_chance}" if owed.by_chance else ""
    total = "sum" if more else "any"
    if isinstance(value, str):
        term = literal(value.lower().replace(".", "").replace("_", ""))
        return f'{total}({term} in re.sub("[._]", "", repr(one).lower()) for one in values){more}'
    if isinstance(value, bytes):
        name = _as_name(value)
        test = f"one in {literal((value, value.hex()))}"
        if isinstance(name, str):
            test = f"one == {literal(value)} or {literal(name)} in str(one)"
        return f"{total}({test} for one in values){more}"
    listed = _among(forms_of(value))
    written = f're.findall(r"-?[\\w.]+", str(one)).count({literal(str(value))})'
    return f"{total}(one {listed} or {written} for one in values){more}"


def for_difference(owed: Distinguishes, calls: LoaderCalls) -> Explanation:
    """Return the comparison of the results for two modules."""
    first = calls.call("module")
    second = calls.call("other")
    has_equality = False
    with contextlib.suppress(Exception):  # a cycle in a result, or an `__eq__` that raises
        has_equality = bool(calls.loader.load(owed.case.data) == calls.loader.load(owed.other))
    view = "{}" if has_equality else "values_in({})"
    results = {"first": view.format(first), "second": view.format(second)}
    setting = calls.setting(module=owed.case.data, other=owed.other)
    words = owed.case.word.replace("-", " ")
    differ = Different(wording=f"different results, because the modules differ in their {words}")
    found = calls.explanation(setting, results, differ, (words,), [first, second])
    return dataclasses.replace(found, summary=f"the result ignores the {words} of a module")
