"""Finds the harnesses and functions of a project, which run when nothing is selected."""

from __future__ import annotations

import dataclasses
import enum
import os
import pathlib
import shutil
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.discovery.ignored import is_ignored
from fuzzfarm.targets.discovery.own_code import (
    Options,
    recognized,
    selections_of,
    short_form,
    suite_of,
)
from fuzzfarm.targets.discovery.patterns import names_in, parse
from fuzzfarm.targets.discovery.project_functions import (
    TABLE,
    as_settings,
    entries_in,
    option_arguments,
)
from fuzzfarm.targets.discovery.registry import FRONTENDS, Mistake, discover
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.discovery.server_subjects import APPLICATION
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import as_strings
from fuzzfarm.targets.support.user_code import ROOT_MARKERS, portable, split_options
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.references import load

_BUILT: Final = f"{FRONTENDS}.libfuzzer.build_settings:binaries_in"
FINDERS: Final = (
    f"{FRONTENDS}.gofuzz.naming:packages_in",
    _BUILT,
    f"{FRONTENDS}.libfuzzer.cargo_naming:sources_in",
    f"{FRONTENDS}.libfuzzer.naming:binaries_in",
    f"{FRONTENDS}.pyharness.naming:harnesses_in",
)
"""References to functions that take a folder and return the paths of the harnesses below it.

One of `own_code.RECOGNIZERS` must accept each path.
"""
_PROJECT_FILES: Final = (*ROOT_MARKERS, "Cargo.toml", "go.mod", "CMakeLists.txt", "Makefile")
Warn = Callable[[str], object]
Report = Callable[[Mistake], object]


class PartKind(enum.StrEnum):
    """The kinds of things that a project has to fuzz. The values appear in JSON."""

    TARGET = "target"
    SUBJECT = "subject"
    PACKAGE = "package"
    HARNESS = "harness"
    FUNCTION = "function"
    APPLICATION = "application"
    TESTS = "tests"
    SERVER = "server"
    CLUSTER = "cluster"


@dataclasses.dataclass(frozen=True, slots=True)
class Part:
    """One thing of the project that can be fuzzed."""

    name: str
    """The name of the part, or its path relative to the working directory."""
    kind: PartKind
    selections: tuple[str, ...]
    arguments: tuple[str, ...]
    """The arguments with which `fuzz run` runs it alone."""


def _reject(mistake: Mistake) -> None:
    raise mistake.error


def own_functions(
    options: Options | None = None, only: str | None = None, report: Report = _reject
) -> list[Part]:
    """Return the functions in the project's settings, or those that are named `only`.

    `report` receives each unusable one. By default, that raises FarmError.
    """
    project = find_project(pathlib.Path.cwd())
    if project is None:
        return []
    file, table = project
    found = []
    for entry in entries_in(file, table):
        name, own = entry.located(pathlib.Path(os.path.relpath(file.parent)))
        if only not in (None, name, entry.name):
            continue
        given = {key: values for key, values in (options or {}).items() if values}
        kept = {key: values for key, values in own.items() if key not in given}
        try:
            selections = _function(name, kept)
        except FarmError as error:
            message = as_settings(str(error), kept)
            message = f"{file}: {entry.name} in [[{TABLE}]]: {message}"
            report(Mistake(name, type(error)(message), name))
            continue
        try:
            selections = _function(name, kept, given) if given else selections
        except FarmError as error:  # the settings alone are valid, so an option is the cause
            raise type(error)(as_settings(str(error), kept, " in the settings")) from None
        found.append(Part(name, PartKind.FUNCTION, selections, (name, *option_arguments(own))))
    return found


def _function(name: str, settings: Options, given: Options | None = None) -> tuple[str, ...]:
    """Return the selections for a function in the settings. Raise FarmError if it is unusable."""
    roots = [portable(pathlib.Path(root)) for root in settings.get("root", ())]
    selections = recognized(name, {**settings, "root": roots, **(given or {})})
    if not selections:
        raise FarmError("it is no function: write MODULE:FUNCTION or FILE.py:FUNCTION")
    return selections


def with_settings(text: str, options: Options | None = None) -> tuple[str, ...]:
    """Return the selections for a command-line argument, with its options from the settings."""
    functions = own_functions(options, only=text) if ":" in text else []
    return tuple(it for own in functions for it in own.selections) or selections_of(text, options)


def named(text: str) -> list[Part]:
    """Return the harnesses or the function that a command-line argument names, if any.

    A function that is in the settings has the options that are given there.
    """
    if ":" in text and (functions := own_functions(only=text)):
        return functions
    if selections_of(text) in ((text,), (suite_of(text),)):
        return []
    if not recognized(text):
        selections = tuple(it for it in selections_of(text) if it != suite_of(text))
        return [Part(text, PartKind.PACKAGE, selections, (text,))]
    if os.path.lexists(text):
        return [own for path in _at(pathlib.Path(text)) for own in _harnesses(path, None)]
    selections = recognized(text)
    kind = PartKind.FUNCTION if front_ends.of(selections[0]).generates_calls else PartKind.HARNESS
    kind = PartKind.APPLICATION if parse(selections[0]).subject == APPLICATION else kind
    return [Part(text, kind, selections, (text,))]


def buildable(selections: Sequence[str], warn: Warn) -> list[str]:
    """Return the default selections without those whose compiler is not installed.

    A Python project may contain fuzz targets in other languages that its users never build. The
    setting `harnesses` makes them required.
    """
    project = find_project(pathlib.Path.cwd())
    kept = list(selections)
    for program in sorted({*map(front_ends.compiler_of, kept)} - {""}):
        needing = [text for text in kept if front_ends.compiler_of(text) == program]
        if needing and not shutil.which(program) and not (project and "harnesses" in project[1]):
            warn(f"left out: {', '.join(map(short_form, needing))}: {program} is not on PATH")
            kept = [text for text in kept if text not in needing]
    return kept


def harnesses_below(folder: pathlib.Path) -> list[pathlib.Path]:
    """Return the harnesses of all kinds below a folder."""
    return [*dict.fromkeys(path for reference in FINDERS for path in load(reference)(folder))]


def is_discovered(item: Selected) -> bool:
    """Return whether a default selection is a harness that the settings do not name."""
    if item.subject.described is None or CommonSettings.of_subject(item.subject).build:
        return False  # a manifest or the settings name whatever has a build
    if item.subject.of_target or item.entry.get("build"):
        return False  # the settings name it
    if item.check_name == front_ends.named(item.found.name).package_check:
        return False  # a package runs only if nothing else does
    project = find_project(pathlib.Path.cwd())
    usable = own_functions(report=lambda _: None)  # the plan accounts for the others
    functions = names_in(text for own in usable for text in own.selections) or ()
    return item.found.name not in functions and (project is None or "harnesses" not in project[1])


def is_project(folder: pathlib.Path) -> bool:
    """Return whether a folder is in a project with settings, or is the root of another one."""
    return bool(find_project(folder)) or any((folder / name).exists() for name in _PROJECT_FILES)


def own_harnesses(
    warn: Warn, options: Options | None = None, report: Report = _reject
) -> Iterator[Part]:
    """Yield the harnesses that the settings name, or else the usable ones in the project."""
    here = pathlib.Path.cwd().resolve()
    project = find_project(here)
    if project is not None and "harnesses" in project[1]:
        paths = (*_named(*project, report), *load(_BUILT)(project[0].parent))
        named = {path.resolve(): path for path in paths if not is_ignored(path)}
        yield from (own for path in named.values() for own in _harnesses(path, options))
        return
    if not is_project(here):
        return
    for path in harnesses_below(project[0].parent if project else here):
        if is_ignored(path):
            continue
        try:
            found = _harnesses(path, options)
            for own in found:
                select(own.selections, discover(names=names_in(own.selections)))
        except FarmError as error:
            warn(f"left out: {os.path.relpath(path)}: {error}")
        else:
            yield from found


def _harnesses(path: pathlib.Path, options: Options | None) -> list[Part]:
    """Return the harness in a file, or each Fuzz function of the Go package in a folder."""
    name = os.path.relpath(path)
    selections = recognized(str(path), options)
    if not path.is_dir():
        return [Part(name, PartKind.HARNESS, selections, (name,))]
    found = []
    for selection in selections:
        package, given = split_options(parse(selection).argument)
        if package == portable(path) and "func" in given:  # other packages lie below this one
            text = f"{name if name.startswith('.') else f'./{name}'}:{given['func'][-1]}"
            found.append(Part(text, PartKind.HARNESS, (selection,), (text,)))
    return found


def _named(file: pathlib.Path, table: Mapping[str, Any], report: Report) -> Iterable[pathlib.Path]:
    """Return the harnesses that the setting `harnesses` names, directly or by their folders."""
    where = f"{file}: tool.fuzzfarm.harnesses"
    mistake = f'{where} must be a list of files and folders, such as ["fuzz"]'
    found: list[pathlib.Path] = []
    for text in as_strings(table["harnesses"], mistake):
        path = file.parent / text
        if not recognized(str(path)):
            problem = "holds no harness" if os.path.lexists(path) else "does not exist"
            error = FarmError(f"{where}: {text} {problem}: correct the path, or remove it")
            report(Mistake(text, error))
            continue
        found += _at(path)
    return dict.fromkeys(found)


def _at(path: pathlib.Path) -> list[pathlib.Path]:
    """Return the harnesses below a folder, or else the path, which is itself a harness."""
    return (harnesses_below(path) if path.is_dir() else []) or [path]
