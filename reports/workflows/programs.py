"""Prepares a runner for the project's programs, which are subjects in other languages."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.jobs import builder
from fuzzfarm.reports.workflows.templates import Step
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.toolkit.program.settings import ProgramSettings

_NODE: Final = re.compile(r"\b(?:node|npm|npx|yarn|pnpm)(?!\S)")
_INSTALLS: Final = re.compile(r"\b(?:npm|yarn|pnpm) (?:ci|install|i)\b")
_NPM_LOCKS: Final = ("package-lock.json", "npm-shrinkwrap.json")
_TOOLCHAINS: Final = (
    (re.compile(r"\bcargo "), "Rust 1.82 or newer"),
    (re.compile(r"\bgo test\b"), "Go 1.25 or newer"),  # a test binary has the virtual clock
    (re.compile(r"\bgo build\b"), "go"),
)
"""Patterns in a build command, each with the toolchain that the glue of `fuzz new` needs."""


def among(items: Sequence[Selected]) -> list[ProgramSettings]:
    """Return the programs of selections. A server or a cluster with `build` counts as one."""
    found = []
    for item in items:
        if item.program:
            found.append(item.program)
        elif item.command and (build := builder.own_build(item)):
            settings = ProgramSettings(str(build.folder), item.command, build.command)
            found.append(dataclasses.replace(settings, coverage=bool(build.coverage)))
    return found


def steps(programs: Sequence[ProgramSettings], root: pathlib.Path) -> list[Step]:
    """Return the steps that install the packages of Node programs, and then each distinct build."""
    found = []
    for program in programs:
        folder = _node_package(program, root)
        if folder and _has_npm_lock(folder):
            found.append(Step("npm ci", _relative(folder, root)))
    for program in programs:
        # Only fuzzfarm can complete the glue, and add coverage.
        if program.build and not (program.glue or program.coverage):
            found.append(Step(program.build, _relative(program.project, root), is_build=True))
    return list(dict.fromkeys(found))


def tools(programs: Sequence[ProgramSettings]) -> Iterator[str]:
    """Yield the interpreters and toolchains that a runner needs, as far as they are known."""
    for program in programs:
        first = next((word for word in program.command if word != "env" and "=" not in word), "/")
        if "/" not in first:
            yield first
        yield from (name for pattern, name in _TOOLCHAINS if pattern.search(program.build))


def advice(programs: Sequence[ProgramSettings], root: pathlib.Path) -> Iterator[str]:
    """Yield a line for each Node package whose dependencies no step installs."""
    for folder in dict.fromkeys(_node_package(program, root) for program in programs):
        if folder and not _has_npm_lock(folder):
            manifest = _relative(folder / "package.json", root)
            yield f"if {manifest} has dependencies, add a step that installs them before the action"


def _node_package(program: ProgramSettings, root: pathlib.Path) -> pathlib.Path | None:
    """Return the folder in which to install a Node program's packages, unless its build does."""
    uses_node = _NODE.search(" ".join((*program.command, program.build)))
    if not uses_node or _INSTALLS.search(program.build):
        return None
    file = pathlib.Path(program.project, program.file).resolve()
    folders = [
        folder
        for folder in file.parents
        if folder.is_relative_to(root) and (folder / "package.json").is_file()
    ]
    if not folders:
        return None
    # The members of a workspace share the lock file of its root.
    return next(filter(_has_npm_lock, folders), folders[0])


def _has_npm_lock(folder: pathlib.Path) -> bool:
    return any((folder / name).is_file() for name in _NPM_LOCKS)


def _relative(path: str | pathlib.Path, root: pathlib.Path) -> str:
    return os.path.relpath(os.path.realpath(path), root)
