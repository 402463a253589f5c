"""Every command and option that a message in the source suggests exists.

The journey runs the advice that it sees. This test also covers the messages that it never causes.
"""

from __future__ import annotations

import ast
import pathlib
import re
from collections.abc import Iterator

import click
import pytest

from fuzzfarm.harness.tests.cli_page import GROUPS, group

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDERS = ("harness", "triage", "reports", "targets")
OPTION = re.compile(r"(?<![\w=\"-])--[a-z][a-z-]*[a-z](?![\w-])")
COMMAND = re.compile(
    r"(?<![\w./-])([`']?)(?<!cargo )((?:fuzz|triage|reports) [a-z][a-z-]*)"
    r"((?:(?!, |\. )[^`;()\n])*)"
)
OF_OTHER_PROGRAMS = re.compile(
    r"\b(?:git|pip|uv|cargo|rustup|curl|dask|docker|pytest|poetry|gh|apt-get|rclone) [^`;\n]*"
)
FOREIGN = {"--deselect", "--continue-on-collection-errors", "--in-place", "--daemonize"}
"""The options of pytest, sqlformat and servers that messages mention."""


def options_of(command: click.Command) -> set[str]:
    names = {name for param in command.params for name in (*param.opts, *param.secondary_opts)}
    return {"--help", *names}


def below(path: str, command: click.Command) -> Iterator[tuple[str, click.Command]]:
    yield path, command
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from below(f"{path} {name}", command.get_command(context, name))


COMMANDS = {path: command for name in GROUPS for path, command in below(name, group(name))}
OPTIONS = {name for command in COMMANDS.values() for name in options_of(command)}


def messages(node: ast.AST) -> Iterator[str]:
    """Yield the strings apart from docstrings, with `VALUE` for each formatted value."""
    match node:
        case ast.Expr(ast.Constant()):
            return
        case ast.Constant(str(text)):
            yield text
        case ast.JoinedStr(parts):
            yield "".join(
                str(part.value) if isinstance(part, ast.Constant) else " VALUE" for part in parts
            )
        case _:
            for child in ast.iter_child_nodes(node):
                yield from messages(child)


def mistakes(message: str) -> Iterator[str]:
    """Yield the unknown commands, and the options that their command or every command lacks."""
    for quote, path, rest in COMMAND.findall(message):
        whole = path
        if isinstance(COMMANDS.get(path), click.Group) and (verb := re.match(r" [a-z]+", rest)):
            whole += verb[0]
        if whole in COMMANDS:
            unknown = set(OPTION.findall(rest.partition(" -- ")[0])) - options_of(COMMANDS[whole])
            yield from (f"{whole} {option}" for option in unknown)
        elif quote:  # without one, the words may be prose, such as "fuzz target"
            yield whole
    if re.search(r"(?:^| )[a-z]+ [a-z]+ ", message):  # other strings are arguments of programs
        yield from set(OPTION.findall(OF_OTHER_PROGRAMS.sub("", message))) - OPTIONS - FOREIGN


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize("folder", FOLDERS)
def test_every_command_and_option_in_a_message_exists(folder: str) -> None:
    found = []
    for file in sorted((ROOT / folder).rglob("*.py")):
        path = file.relative_to(ROOT)
        source = file.read_text(encoding="utf-8")
        if "tests" in path.parts or not re.search(r"--[a-z]|[`'](fuzz|triage|reports) ", source):
            continue
        for message in messages(ast.parse(source)):
            found += (f"{path}: {mistake}" for mistake in mistakes(message))
    assert not found, "\n".join(found)


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ('"see `fuzz fly`"', ["fuzz fly"]),
        ('"see `fuzz corpus fly`"', ["fuzz corpus fly"]),
        ('f"next: fuzz gate {name} --fail-on possible"', ["fuzz gate --fail-on"]),
        ('"it is too low; raise --altitude"', ["--altitude"]),
        ('"a fuzz target is missing; run git fetch --unshallow"', []),
    ],
)
def test_wrong_advice_is_caught(source: str, expected: list[str]) -> None:
    (message,) = messages(ast.parse(f"print({source})"))
    assert [*mistakes(message)] == expected
