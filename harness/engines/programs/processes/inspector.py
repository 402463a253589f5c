"""Imports the modules of one version, and answers with their errors and their public names.

The only argument is a `Side` as JSON. A request is the name of a function below, and its argument.
"""

from __future__ import annotations

import ast
import contextlib
import importlib
import importlib.util
import inspect
import json
import os
import pathlib
import pkgutil
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.programs.differences.comparisons import ImportFailure, Side
from fuzzfarm.harness.engines.programs.processes.observer import entered
from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.protocol.subjects import check_and_subject
from fuzzfarm.targets.frontends.pyfunction import preparation
from fuzzfarm.targets.frontends.pyfunction.oracles import other_version
from fuzzfarm.targets.frontends.pyfunction.programs.api import MOST_HEIRS, Api
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.support.errors import one_line

MEMORY_MIB: Final = 4096
_BY_NAME: Final = (inspect.Parameter.POSITIONAL_OR_KEYWORD, inspect.Parameter.KEYWORD_ONLY)


def import_failures(modules: Mapping[str, bool]) -> dict[str, tuple[Any, ...]]:
    """Return an `ImportFailure` for each module that has one. True marks a program."""
    failures = {}
    own = {name.partition(".")[0] for name in modules}
    for name, is_program in modules.items():
        try:
            if is_program:
                _import_requirements(name)
            else:
                importlib.import_module(name)
        except BaseException as error:  # an import may also exit, or skip a test
            missing = ""
            if isinstance(error, ImportError) and error.name:
                missing = error.name
            is_itself = f"{name}.".startswith(f"{missing}.")
            is_own = missing.partition(".")[0] in own
            failure = ImportFailure(
                f"{type(error).__name__}: {one_line(error)}",
                is_absent=is_itself and isinstance(error, ModuleNotFoundError),
                is_mistake=is_own or isinstance(error, SyntaxError | NameError),
            )
            failures[name] = tuple(failure)
    return failures


def _import_requirements(name: str) -> None:
    """Compile a program and run the imports at its top, without starting it."""
    spec = importlib.util.find_spec(name)
    if spec is None or spec.origin is None:
        raise ModuleNotFoundError(f"No module named {name!r}", name=name)
    tree = ast.parse(pathlib.Path(spec.origin).read_bytes(), spec.origin)
    tree.body = [node for node in tree.body if isinstance(node, ast.Import | ast.ImportFrom)]
    exec(compile(tree, spec.origin, "exec"), {"__name__": name, "__package__": spec.parent})


def public_names(subject: tuple[str, str, Sequence[str]]) -> dict[str, list[str]]:
    """Return the keywords of each public name of a package, or of one function or class in it."""
    module, qualname, own = subject
    api = Api(module, own, is_whole=not qualname)
    names = [name for name, _ in api.modules]
    for home, imported in api.modules:
        names += (f"{home}:{name}" for name in api.offered_by(home, imported))
    names += (member.name for member in api.members.values())
    # A class loses its inherited methods with a base class, although they still exist.
    names += api.method_names(sys.maxsize if qualname else MOST_HEIRS)
    if qualname:
        names = [name for name in names if f"{name}.".startswith(f"{module}:{qualname}.")]
    found = {}
    for name in dict.fromkeys(names):
        with contextlib.suppress(Exception):  # `__all__` may have a name that does not exist
            found[name] = _keywords(name, pkgutil.resolve_name(name if ":" in name else f"{name}:"))
    return found


def has_callables(package: tuple[str, Sequence[str]]) -> bool:
    """Return whether a package defines a public function or class."""
    return bool(Api(*package, is_whole=True).members)


def lost_names(names: Mapping[str, Sequence[str]]) -> list[tuple[str, str]]:
    """Return those of another version's names that are gone, each with a lost keyword or ""."""
    lost: list[tuple[str, str]] = []
    gone: tuple[str, ...] = ()
    for name, keywords in names.items():
        if name.startswith(gone):  # one report covers a module or a class
            continue
        module = name.partition(":")[0]
        if failure := import_failures({module: False}).get(module):
            if ImportFailure(*failure).is_absent:
                lost.append((module, ""))
            gone += (f"{module}:", f"{module}.")
        elif name != module:
            try:
                lost += ((name, keyword) for keyword in _rejected(name, keywords))
            except (AttributeError, ImportError):
                lost.append((name, ""))
                gone += (f"{name}.",)
    return lost


def _rejected(name: str, keywords: Sequence[str]) -> Iterator[str]:
    thing = pkgutil.resolve_name(name)
    # A decorator may still take a keyword that its function has renamed.
    parameters = _parameters(thing, follows_wrappers=False)
    if parameters is None:
        return
    if any(parameter.kind is parameter.VAR_KEYWORD for parameter in parameters):
        return
    taken = {parameter.name for parameter in parameters if parameter.kind in _BY_NAME}
    yield from (keyword for keyword in keywords if keyword not in taken)


def _keywords(name: str, thing: object) -> list[str]:
    if name.endswith("__") and not name.endswith("__call__"):  # operators pass no keywords
        return []
    parameters = _parameters(thing, follows_wrappers=True) or ()
    names = (parameter.name for parameter in parameters if parameter.kind in _BY_NAME)
    return [keyword for keyword in names if keyword not in ("self", "cls") and keyword[0] != "_"]


def _parameters(thing: Any, *, follows_wrappers: bool) -> list[inspect.Parameter] | None:
    try:
        return [*signatures.signature(thing, follow_wrapped=follows_wrappers).parameters.values()]
    except (TypeError, ValueError):  # it is a constant, or compiled
        return None


def main(arguments: list[str]) -> int:
    """Serve the side in the only argument."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = entered(Side(*json.loads(arguments[0])))
    settings = FunctionSettings.of_subject(check_and_subject(spec)[1])

    def answer(request: tuple[str, Any]) -> Any:
        # The set-up may import the very module that is broken, which the request then shows.
        with contextlib.suppress(Exception):
            preparation.set_up(settings.project, settings.django, settings.conftests)
        return getattr(sys.modules[__name__], request[0])(request[1])

    def begin() -> None:
        limits.limit_unwatched_memory(MEMORY_MIB)

    confinement.begin_loading(spec)
    other_version.serve(answer, begin=begin)
    os._exit(0)
