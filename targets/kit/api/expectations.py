"""Translates the outcome that a kit has demanded into one that `kit.writing` can write."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator, Mapping

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.api.judging import RESULT, Call, Equals
from fuzzfarm.targets.kit.value_code import class_name
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.outcomes import of_value
from fuzzfarm.targets.toolkit.owed import Answers, Holds, Owed, Rejects, Returns
from fuzzfarm.targets.toolkit.values import parts


def translated(
    owed: Owed | None, call: Call, source: str, names: Mapping[Call, str], sample: object = None
) -> tuple[writing.Calls, Owed]:
    """Return the end of a test for a call that is written as `source`.

    `names` has the variables of the earlier calls, and `sample` is some right result of the code.
    """
    named = {RESULT: source}
    match owed:
        case None:  # a check has raised its own violation, so only this result is surely wrong
            condition = f"repr({RESULT}) != {literal(of_value(call.result))}"
            return named, Holds(condition, may_reject=call.error is None, wording="another result")
        case Answers():
            return source, owed
        case Rejects():
            return source, Returns((None,), may_reject=True, wording="a rejection")
        case Equals(Call() as other):
            name = names[other]
            condition = f"{name} is None or {RESULT} == {name}"
            return named, Holds(condition, may_reject=call.error is None, wording=owed.words)
        case Equals(value):
            values = [_like(value, sample if call.result is None else call.result)]
            if owed.may_reject:
                values.append(None)
            return source, Returns(tuple(values), may_reject=owed.may_reject, wording=owed.words)
        case Holds(condition) if owed.may_reject:
            condition = f"{RESULT} is None or ({condition})"
            return named, Holds(condition, may_reject=True, wording=owed.words)
    return named, owed


def _like(value: object, result: object) -> object:
    """Return a value with tuples where the code returns tuples, and with lists elsewhere."""
    if isinstance(value, Mapping) and isinstance(result, Mapping):
        return {key: _like(item, result.get(key)) for key, item in value.items()}
    if not (isinstance(value, list | tuple) and isinstance(result, list | tuple)):
        return value
    models = [*result, *[result[-1] if result else None] * len(value)]
    items = [_like(item, model) for item, model in zip(value, models, strict=False)]
    return tuple(items) if isinstance(result, tuple) else items


def linked(call: Call, owed: Owed | None) -> list[Call]:
    """Return the earlier calls whose results a call takes or has to equal, in their order."""
    values = [*call.arguments, owed.value if isinstance(owed, Equals) else None]
    found: list[Call] = []
    for value in values:
        if isinstance(value, Call):
            found += (*linked(value, None), value)
    return [*dict.fromkeys(found)]


def imports_for(values: Iterable[object]) -> list[str] | None:
    """Return the imports that the literals of some values need, or None if one has no literal."""
    imports: list[str] = []
    waiting = [value for value in values if not isinstance(value, Call)]
    try:
        for value in waiting:
            ast.parse(literal(value))
    except SyntaxError:
        return None
    while waiting:
        value = waiting.pop()
        if repr(value).startswith(f"{type(value).__name__}("):  # as for a Decimal or a dataclass
            class_name(type(value), imports)
        waiting += parts(value)
    return [*dict.fromkeys(imports)]


def values_in(made: Iterable[Call], owed: Owed | None) -> Iterator[object]:
    """Yield the values that a script has to spell."""
    for call in made:
        yield from call.arguments
    if isinstance(owed, Equals):
        yield owed.value
