"""Command lines for every `triage` subcommand, including future ones, and their results."""

from __future__ import annotations

import functools
import pathlib
from collections.abc import Mapping, Sequence
from typing import TypeVar

import click

from fuzzfarm.harness.tests.many import Ended, run_all
from fuzzfarm.triage.cli import triage

Key = TypeVar("Key")
NOWHERE = "http://127.0.0.1:9"
"""An address with no listener."""

NEEDED: dict[str, list[str]] = {
    "accept": ["--reason", "known"],
    "bisect": ["--seconds", "5"],
    "export": ["--format", "json"],
    "file": ["--repo", "owner/name", "--api", NOWHERE],
    "minimize": ["--seconds", "1"],
    "split": ["--where", "bad"],
}
"""The extra arguments that a subcommand needs but does not declare as required."""


@functools.cache
def verbs() -> dict[str, click.Command]:
    """Return every subcommand of `triage`."""
    context = click.Context(triage)
    found = {name: triage.get_command(context, name) for name in triage.list_commands(context)}
    return {name: verb for name, verb in found.items() if verb is not None}


def of_crash(name: str, crash: str, other: str, home: pathlib.Path) -> list[list[str]]:
    """Return a subcommand's command lines for one or two crashes, if it takes any."""
    about = [item for item in _arguments(name) if _is_crash(item)]
    if not about:
        return []
    rest = ["--home", str(home), *_options(name)]
    if len(about) == 2:
        return [[name, crash, other, *rest], [name, other, crash, *rest]]
    return [[name, crash, *rest]]


def of_file(name: str, path: str) -> list[list[str]]:
    """Return a subcommand's command lines for a file, if it takes one."""
    shown = [_shown(item) for item in _arguments(name)]
    if shown == ["A", "B"]:
        return [[name, path, path]]
    return [[name, path, *_options(name)] for text in shown[:1] if "FILE" in text or "PATH" in text]


def of_home(name: str, home: pathlib.Path) -> list[list[str]]:
    """Return a subcommand's command lines for all stored crashes, unless it needs IDs."""
    if name == "import":
        return [[name, str(home), "--home", f"{home}-2"]]
    if any(item.required for item in _arguments(name)) or name == "verify":
        return []
    every = ["--all-new"] if name == "file" else []
    return [[name, *every, "--home", str(home), *_options(name)]]


def _arguments(name: str) -> list[click.Argument]:
    """Return a subcommand's positional arguments. An unknown subcommand has none."""
    params = verbs()[name].params if name in verbs() else []
    return [item for item in params if isinstance(item, click.Argument)]


def _is_crash(item: click.Argument) -> bool:
    return "CRASH-ID" in _shown(item) or _shown(item) in ("A", "B")


def _shown(item: click.Argument) -> str:
    return item.metavar or str(item.name).upper()


def _options(name: str) -> list[str]:
    """Return a subcommand's required options, using the first choice as the default value."""
    given = [*NEEDED.get(name, ())]
    for item in verbs()[name].params:
        if isinstance(item, click.Option) and item.required and item.opts[0] not in given:
            choices = getattr(item.type, "choices", ["1"])
            given += [item.opts[0], str(next(iter(choices)))]
    return given


def fire(project: pathlib.Path, commands: Sequence[Sequence[str]]) -> list[Ended]:
    """Run `triage` commands in a project, one after another."""
    return run_all("triage", project, commands)


def fire_each(
    project: pathlib.Path, commands: Mapping[Key, Sequence[list[str]]]
) -> dict[Key, list[tuple[list[str], Ended]]]:
    """Run each key's commands in one shared process, and return them with their results."""
    ended = iter(fire(project, [one for several in commands.values() for one in several]))
    return {key: [(one, next(ended)) for one in several] for key, several in commands.items()}
