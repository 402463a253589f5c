"""Recognizes a selection of native targets and programs, before the project is installed.

Such a job needs no Python environment, and the builds of native targets are worth a cache entry.
"""

from __future__ import annotations

import dataclasses
import datetime
import hashlib
import os
import pathlib
from collections.abc import Mapping, Sequence
from typing import Any, Final

import click

from fuzzfarm.harness.changes.changed_files import changes
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.nightly.limits import is_native
from fuzzfarm.targets.discovery import (
    attached_servers,
    cluster_tables,
    default_subjects,
    project_code,
)
from fuzzfarm.targets.discovery.hypothesis_files import has_tests
from fuzzfarm.targets.discovery.own_code import recognized
from fuzzfarm.targets.discovery.project_targets import own_tests
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.foreign_folders import own_files
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.program.settings import ProgramSettings

_PYTHON_TABLES: Final = frozenset(("targets", "functions", "apps"))
_COMMAND_TABLES: Final = frozenset(("builds", "servers", "clusters"))
_MANIFESTS: Final = frozenset(
    ("Cargo.toml", "Cargo.lock", "rust-toolchain", "rust-toolchain.toml", "go.mod", "go.sum")
)


@dataclasses.dataclass(frozen=True, slots=True)
class SelectedCode:
    """The kinds of code in a selection."""

    native: tuple[str, ...] = ()
    """The selections of its C, C++, Rust and Go targets."""
    has_python: bool = True
    """Whether it has Python code, or anything that could not be recognized."""
    has_commands: bool = False
    """Whether the project has build or start commands, which may use its Python environment."""
    builds: bool = False
    """Whether the job compiles code under test, which is not part of its budget."""


def contents(inputs: ActionInputs) -> SelectedCode:
    """Return what the job will run. The run itself reports any mistake in the selection."""
    try:
        _, table = find_project(pathlib.Path.cwd()) or (None, {})
        subjects = default_subjects.entries()
        builds_server = any(server.build for server in attached_servers.entries().values())
        builds_cluster = any("build" in cluster for cluster in cluster_tables.tables()[1].values())
        given = inputs.arguments()
        words, has_other = given["selections"] or (), bool(given.get("pytest"))
        if words or has_other:
            texts = [text for word in words for text in _selections(word, table)]
        else:
            texts = _harnesses(table)
            for target, entries in subjects.items():
                if any(entry.is_code for entry in entries):
                    texts.append(target)
            has_other = bool(table.keys() & _PYTHON_TABLES or own_tests(asks_pytest=False))
    except (FarmError, click.ClickException):
        return SelectedCode()
    native = tuple(filter(is_native, texts))
    others = [text for text in texts if text not in native]
    programs = [program for text in others for program in _programs(text, subjects)]
    has_programs = any(entry.program for entries in subjects.values() for entry in entries)
    has_commands = has_programs or bool(table.keys() & _COMMAND_TABLES)
    has_python = has_other or None in programs or not (native or has_commands)
    builds = bool(native) or any(program and program.build for program in programs)
    return SelectedCode(native, has_python, has_commands, builds or builds_server or builds_cluster)


def _programs(
    text: str, subjects: Mapping[str, Sequence[default_subjects.Entry]]
) -> list[ProgramSettings | None]:
    """Return the programs that a selection tests, and None for each of its other subjects."""
    checks, _, subject = text.partition("@")
    target = checks.partition(":")[0]
    if subject:
        entry = default_subjects.program_named(target, subject)
        return [entry.program if entry else None]
    return [entry.program for entry in subjects.get(target, ())] or [None]


def _selections(word: str, table: Mapping[str, Any]) -> Sequence[str]:
    """Return the selections for an argument; none for a corpus folder, a server or a cluster."""
    target, _, name = word.partition("@")
    if "targets" not in table:
        server = attached_servers.entries().get(name)
        if (server and not server.graph) or target.partition(":")[0] == "cluster":
            return ()
    path = pathlib.Path(word.partition(":")[0].removesuffix("..."))
    if not path.exists() or path.suffix == ".py":
        return (word,)
    if path.is_dir() and has_tests(path):
        return (*recognized(word), word)
    return recognized(word) or (() if path.is_dir() and not any(path.rglob("*.py")) else (word,))


def _harnesses(table: Mapping[str, Any]) -> list[str]:
    if "harnesses" in table:
        usable = project_code.own_harnesses(print, report=lambda _: None)  # the run reports those
        return [text for own in usable for text in own.selections]
    paths = project_code.harnesses_below(project_root())
    return [text for path in paths for text in recognized(str(path))]


def cache_key(inputs: ActionInputs, environment: Mapping[str, str]) -> str:
    """Return the key for the build cache, or "" if the job builds nothing with cargo or go.

    Neither tool removes old results, so the key changes with the dependencies and each week.
    """
    if not any(map(front_ends.compiler_of, contents(inputs).native)):
        return ""
    digest = hashlib.sha256()
    for file in own_files(pathlib.Path()):
        if file.name in _MANIFESTS and file.is_file():
            digest.update(file.read_bytes())
    week = datetime.datetime.now(datetime.UTC).strftime("%G-%V")
    machine = environment.get("RUNNER_ARCH", "")
    return f"fuzzfarm.builds|{inputs.name}|{machine}|{week}|{digest.hexdigest()[:16]}"


def bases_key(inputs: ActionInputs, environment: Mapping[str, str]) -> str:
    """Return the key for the programs that a gate keeps for its base, or "" if it builds none."""
    if inputs.mode != "gate" or not contents(inputs).builds:
        return ""
    try:
        commit = changes(pathlib.Path.cwd(), inputs.arguments().get("base"), environment).commit
    except FarmError:  # the gate reports it
        return ""
    return commit and f"fuzzfarm.bases|{inputs.name}|{environment.get('RUNNER_ARCH', '')}|{commit}"


def use_cache(
    inputs: ActionInputs, found: SelectedCode, environment: Mapping[str, str]
) -> dict[str, str]:
    """Return the variables that lead cargo and go to the cache, unless the job has set them."""
    if not any(map(front_ends.compiler_of, found.native)):
        return {}
    cargo = inputs.build_cache / "cargo"
    # cargo compares times, and another job may have built an older commit after this checkout.
    for file in cargo.rglob("*"):
        os.utime(file, (1, 1), follow_symlinks=False)
    folders = {"GOCACHE": inputs.build_cache / "go"}
    # The user's own commands may expect their results in `target`.
    if not found.has_commands and "CARGO_BUILD_TARGET_DIR" not in environment:
        folders["CARGO_TARGET_DIR"] = cargo
    return {name: str(folder) for name, folder in folders.items() if not environment.get(name)}
