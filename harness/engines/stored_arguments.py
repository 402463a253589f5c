"""Calls a fuzzed function with the stored arguments if its input now decodes to others.

An input has one field for each parameter, and selects the members of an enum by their position.
"""

from __future__ import annotations

import ast
import contextlib
import typing
from typing import Any

from fuzzfarm.harness.engines.choices.meaning.digests import Digester, without_addresses
from fuzzfarm.harness.engines.choices.meaning.sources import rebuilt, source_of
from fuzzfarm.harness.failures.meaning import Meaning, Step, Value, digest, successors
from fuzzfarm.harness.workers import stored_values
from fuzzfarm.targets.frontends.pyfunction import hints
from fuzzfarm.targets.frontends.pyfunction.callee import Arguments, Parameter
from fuzzfarm.targets.frontends.pyfunction.contents import Content, Form, bytes_of, text_of
from fuzzfarm.targets.frontends.pyfunction.function import Function
from fuzzfarm.targets.frontends.pyfunction.layout import FIELD
from fuzzfarm.targets.toolkit import caveats


def adapted(function: Function, data: bytes, decoded: Arguments | None) -> Arguments | None:
    """Return the arguments for a replay, given those that the input encodes now.

    If the function cannot take the stored ones, a failure still counts, but a pass does not.
    """
    if not stored_values.is_exchanging():
        return decoded
    now = _recorded(function, data, decoded or {})
    stored = next(iter(stored_values.offered().steps), now)
    if stored is now and function.callee.parameters == [function.plan.main]:
        return decoded  # the input is its own value, so it needs no record
    arguments = decoded
    if stored != now:
        try:
            arguments = _restored(function, data, stored, now, decoded or {})
        except LookupError as error:
            caveats.not_run(f"{function.callee.name} {error}: restore it")
    used = now if arguments is decoded else _recorded(function, data, arguments or {})
    stored_values.reply(Meaning((used,)), is_rebuilt=used != now)
    return decoded if used == now else arguments


def _recorded(function: Function, data: bytes, arguments: Arguments) -> Step:
    """Describe all parameters. Those that keep their default have only a name."""
    layout = without_addresses(repr([each.hint for each in function.plan.parameters]))
    values = []
    for parameter in function.callee.parameters:
        name, value = parameter.key, arguments.get(parameter)
        if parameter not in arguments:
            values.append(Value(name))
        elif type(value) is Content:
            values.append(Value(name, _source_of_content(value, data), form=value.form.name))
        else:
            source = source_of(value, {})
            recipe = digest(name + layout) if source.is_guess or not source.text else ""
            modules, state = tuple(sorted(source.modules)), Digester().of(value)
            values.append(Value(name, source.text, modules, state, recipe, source.is_guess))
    return Step(arguments=tuple(values))


def _source_of_content(content: Content, data: bytes) -> str:
    """Return where a text is in the input, because a copy could be large or expose a secret."""
    is_text, main = isinstance(content.data, str), data.partition(FIELD)[0]
    field = main if is_text and content.data == text_of(main) else bytes_of(content.data)
    start = data.find(field)
    return repr(content.data if start < 0 else (start, start + len(field), is_text))


def _restored(
    function: Function, data: bytes, stored: Step, now: Step, decoded: Arguments
) -> Arguments:
    """Return the stored arguments. Raise LookupError with the reason if they do not fit."""
    names = successors(*([value.name for value in step.arguments] for step in (stored, now)))
    given = {}
    for value in stored.arguments:
        if value.state or value.form:
            if value.name not in names:
                raise LookupError(f"no longer has the parameter `{value.name}`")
            given[names[value.name]] = value
    arguments: Arguments = {}
    for parameter, current in zip(function.callee.parameters, now.arguments, strict=True):
        old = given.get(parameter.key)
        if old is None:
            if parameter.is_required:
                raise LookupError(f"has the new parameter `{parameter.name}`")
        elif old.form:
            arguments[parameter] = _content(function, parameter, old, data, decoded.get(parameter))
        else:
            try:
                arguments[parameter] = _object(parameter, old)
            except LookupError:
                if not old.is_same(current):
                    raise
                arguments[parameter] = decoded[parameter]
    return arguments


def _unfit(parameter: Parameter) -> LookupError:
    return LookupError(f"cannot take the stored value of `{parameter.name}`")


def _content(
    function: Function, parameter: Parameter, stored: Value, data: bytes, decoded: object
) -> Content:
    try:
        form, content = Form[stored.form], ast.literal_eval(stored.source)
        if isinstance(content, tuple):
            start, end, is_text = content
            content = text_of(data[start:end]) if is_text else data[start:end]
    except (KeyError, SyntaxError, TypeError, ValueError):
        raise _unfit(parameter) from None
    is_probed = parameter is function.plan.main and form in function.plan.forms
    if is_probed or hints.is_open(parameter.hint) or form in hints.forms(parameter.hint):
        return Content(form, content)
    if type(decoded) is not Content:
        raise _unfit(parameter)
    return Content(decoded.form, content)  # it takes the same text in another form


def _object(parameter: Parameter, stored: Value) -> Any:
    with contextlib.suppress(LookupError):
        value = rebuilt(stored, {})
        if any(_allows(member, value) for member in hints.members(parameter.hint)):
            return value
    raise _unfit(parameter)


def _allows(hint: Any, value: object) -> bool:
    """Return whether a value may fit a hint. One of the wrong type would fail without a bug."""
    if choices := hints.choices(hint):
        return value in choices
    if hint in (float, complex) and type(value) in (int, float):
        return True
    try:
        return isinstance(value, typing.get_origin(hint) or hint)
    except TypeError:  # such as `Any` or a protocol
        return True
