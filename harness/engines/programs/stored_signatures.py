"""Gives each argument of a stored program to the parameter that had it when the program failed."""

from __future__ import annotations

import inspect
from collections.abc import Sequence

from fuzzfarm.harness.failures import meaning
from fuzzfarm.harness.workers import stored_values
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    INHERITED,
    METHOD,
    Step,
    dumps,
    loads,
)
from fuzzfarm.targets.frontends.pyfunction.programs.subject import Calls
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.toolkit import caveats

_Parameter = inspect.Parameter
_BY_POSITION = (_Parameter.POSITIONAL_ONLY, _Parameter.POSITIONAL_OR_KEYWORD)
_POSITIONAL = "positional"


def adapted(data: bytes, calls: Calls) -> bytes:
    """Return a program for the current signatures, and record those that `data` is written for."""
    if (program := loads(data)) is None:
        return data
    current = [_parameters(step, calls) for step in program.steps]
    stored = stored_values.offered().steps
    if len(stored) != len(current):
        if all(len(parameters) < 2 for parameters in current):
            return data  # there is no order to record
        stored = tuple(map(_recorded, current))
    steps = list(map(_rebound, program.steps, stored, current))
    is_rebuilt = steps != list(program.steps)
    stored_values.reply(meaning.Meaning(stored), is_rebuilt=is_rebuilt)
    return dumps(program._replace(steps=steps)) if is_rebuilt else data


def _parameters(step: Step, calls: Calls) -> list[_Parameter]:
    """Return the named parameters for a step's arguments, or none if they are unknown."""
    if step.kind not in (CALL, METHOD, INHERITED):
        return []
    try:
        if calls.signature is not None and step.name == calls.targets[0].name:
            return [_Parameter(name, _Parameter.POSITIONAL_ONLY) for name in calls.oracle_names()]
        function = calls.runner.builder.resolve(step.name)
        found = list(signatures.signature(function).parameters.values())
    except Exception:  # an import may raise anything, and running the program reports that
        return []
    if step.kind == INHERITED or (step.kind == METHOD and inspect.ismethod(function)):
        found.insert(0, _Parameter("__receiver", _Parameter.POSITIONAL_ONLY))
    return [each for each in found if each.kind not in (each.VAR_POSITIONAL, each.VAR_KEYWORD)]


def _recorded(parameters: Sequence[_Parameter]) -> meaning.Step:
    values = (
        meaning.Value(each.name, form=_POSITIONAL if each.kind in _BY_POSITION else "")
        for each in parameters
    )
    return meaning.Step(arguments=tuple(values))


def _rebound(step: Step, stored: meaning.Step, parameters: Sequence[_Parameter]) -> Step:
    if not parameters or not stored.arguments or stored == _recorded(parameters):
        return step
    old_names = [value.name for value in stored.arguments]
    new_names = meaning.successors(old_names, [each.name for each in parameters])
    by_position = [value.name for value in stored.arguments if value.form == _POSITIONAL]
    given = dict(zip(by_position, step.arguments, strict=False)) | dict(step.keywords)
    if gone := [name for name in given if name in old_names and name not in new_names]:
        caveats.not_run(f"{step.name} has other parameters now: restore `{gone[0]}`")
        return step
    keywords = {new_names.get(name, name): value for name, value in given.items()}
    positions = [each for each in parameters if each.kind in _BY_POSITION]
    arguments: list[object] = []
    for parameter in positions:
        is_wanted = len(arguments) < len(step.arguments) or parameter.kind is _BY_POSITION[0]
        if parameter.name not in keywords or not is_wanted:
            break
        arguments.append(keywords.pop(parameter.name))
    variadic = step.arguments[len(by_position) :]
    if (variadic and len(arguments) < len(positions)) or (step.kind != CALL and not arguments):
        caveats.not_run(f"{step.name} has other parameters now: restore them")
        return step
    return step._replace(arguments=[*arguments, *variadic], keywords=keywords)
