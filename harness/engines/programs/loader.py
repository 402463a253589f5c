"""Loads a check whose inputs are programs, or the test cases that earlier versions stored."""

from __future__ import annotations

import collections
import dataclasses
import functools
import inspect
import os
import pathlib
import random
import sys
from collections.abc import Sequence
from typing import Any, cast

from fuzzfarm.harness.failures import meaning
from fuzzfarm.harness.workers import confinement, stored_values
from fuzzfarm.harness.workers.instrumentation import variants
from fuzzfarm.harness.workers.loading import Loaded, LoadRequest
from fuzzfarm.targets.frontends.pyfunction.programs import texts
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
from fuzzfarm.targets.toolkit.doubts import HEAD
from fuzzfarm.targets.toolkit.kinds import Programs
from fuzzfarm.targets.toolkit.references import load

_Parameter = inspect.Parameter
_BY_POSITION = (_Parameter.POSITIONAL_ONLY, _Parameter.POSITIONAL_OR_KEYWORD)
_POSITIONAL = "positional"


def load_programs(loaded: Loaded, request: LoadRequest) -> Loaded:
    """Add the check. Raise FarmError if the code under test cannot be imported."""
    check = cast("Programs", loaded.check)
    with variants.importing():
        calls = load(check.check, request.where)(loaded.adapter)

    @functools.cache
    def former() -> Loaded:
        # Hypothesis is slow to import.
        from fuzzfarm.harness.engines.choices.loaders import load_test

        older = dataclasses.replace(loaded, check=check.former or check, detectors=None)
        return load_test(older, request)

    @functools.cache
    def isolate() -> None:
        # An import may start a program, as `ctypes.util` does.
        confinement.forbid_programs(is_named=not calls.settings.is_package)

    def run(data: bytes, subject: Any) -> None:
        isolate()
        if data.startswith(HEAD) or check.former is None:
            if stored_values.is_exchanging():
                data = adapted_to_signatures(data, calls)
            calls.check(data)
        else:
            former().run(data, subject)

    return dataclasses.replace(
        loaded,
        run=run,
        values_of=texts.values_of,
        has_words=_has_words,
        failed_imports=functools.partial(import_problems_of, calls),
        inspect_all=functools.partial(_inspect_all, calls),
    )


def _inspect_all(calls: Calls) -> dict[str, str]:
    # Replays load this module too, and need none of the search.
    from fuzzfarm.harness.engines.programs.model import mixins
    from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge
    from fuzzfarm.harness.engines.programs.search.mutations import Mutations
    from fuzzfarm.harness.engines.programs.search.scalars import Scalars

    rng = random.Random(0)
    knowledge = Knowledge(calls, rng)
    mixins.leave_out(knowledge, ())
    mutations = Mutations(knowledge, Scalars(rng, knowledge.texts), rng)
    for known in knowledge.targets:
        mutations.new_call(known)
    return calls.api.uninspectable


def _has_words(data: bytes) -> bool:
    return not data.startswith(HEAD)  # a program is JSON


def import_problems_of(calls: Calls) -> dict[str, str]:
    """Return the package with the cause and the fix, if most of its modules cannot be imported.

    Private modules count as well, so that a few optional integrations do not outweigh a library.
    """
    api = calls.api
    errors = {
        name: error
        for name, error in api.unimportable.items()
        if not calls.skipped.covers(f"{name}:*")
    }
    if not errors:
        return {}
    own = (module for name, module in [*sys.modules.items()] if api.is_own_module(name))
    files = filter(None, (getattr(module, "__file__", None) for module in own))
    loaded = set(filter(_has_code, map(pathlib.Path, files)))
    counts = collections.Counter[str]()
    for name, error in errors.items():
        counts[error] += len(_files_below(name) - loaded) or 1
    failed = counts.total()
    if failed <= len(loaded):
        return {}
    ((usual, _),) = counts.most_common(1)
    first = next(name for name in errors if errors[name] == usual)
    problem = (
        f"{failed:,} of its {failed + len(loaded):,} modules cannot be imported, such as {first} "
        f"({usual}): {_other_folder(calls.settings.module)}provide the packages and variables "
        "that they need, or add them to `skip`"
    )
    return {calls.settings.module: problem}


def _has_code(file: pathlib.Path) -> bool:
    return file.is_file() and file.stat().st_size > 1


def _folders(package: str) -> list[pathlib.Path]:
    return [*map(pathlib.Path, getattr(sys.modules.get(package), "__path__", ()))]


def _files_below(name: str) -> set[pathlib.Path]:
    """Return the modules that are lost with a subpackage; none for a plain module."""
    parent, _, last = name.rpartition(".")
    files = (file for folder in _folders(parent) for file in (folder / last).rglob("*.py"))
    return set(filter(_has_code, files))


def _other_folder(package: str) -> str:
    """Return the advice for a member of a workspace, which may read files by relative paths."""
    for folder in _folders(package)[:1]:
        roots = [path for path in folder.parents if os.path.lexists(path / "pyproject.toml")]
        if roots[1:] and os.path.lexists(member := roots[0].relative_to(roots[1])):
            return f"run the command in {member}/, "
    return ""


def adapted_to_signatures(data: bytes, calls: Calls) -> bytes:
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
