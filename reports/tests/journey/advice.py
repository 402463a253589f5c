"""Finds the commands and options that an output suggests, and the internal names that it shows."""

from __future__ import annotations

import base64
import contextlib
import html
import json
import re
import shlex
import zlib
from collections.abc import Iterator
from typing import NamedTuple

import click

from fuzzfarm.harness.tests.cli_page import GROUPS, group

_KNOWN = "|".join(f"{name} {verb}" for name in GROUPS for verb in group(name).list_commands(None))
_ANY = r"(?:(?:fuzz|triage|reports) [a-z]+|curl -)"
_COMMAND = re.compile(
    rf"`({_ANY}[^`\n]*?)\\?`"
    rf"|'({_ANY}[^'\n]*)'"
    r"|\b(curl -.*)"
    r"|\b(echo .* > \S+\n *fuzz replay .*)"
    rf"|(?<![\w/.-])(?<!cargo )((?:{_KNOWN})\b(?! compares)"
    r"(?:'[^'\n]*'|(?!  |[;,.] | \|)[^\n`)])*)"
)
"""A command in backticks, in quotes, or up to the end of its clause."""
_OPTION = re.compile(
    r"(?<![\w=\"-])(--(?:fail-on [a-z,]*[a-z]|[a-z][a-z-]*(?: (?:[A-Z]+|\d+)\b)?))(?![\w=-])"
    r"(?: instead of (--[a-z-]+))?"
)
_CHECKED_BY_DOCTOR = re.compile(r"(?m)^(?:ok|missing) +--[a-z]+")
_OTHER_PROGRAM = re.compile(r"\b(?:cargo|go test|git|pip|pytest|base64|redis-server) [^`\n]*")
_INTERNAL = re.compile(
    r"\b(?:pyfunction|pyharness|pytest|libfuzzer|gofuzz)[:@][\w*]\S*"
    r"|\b(?:name|suite|app|server|cluster|cargo|package)://\S*|@file://\S*"
)


class Advice(NamedTuple):
    commands: list[str]
    options: list[tuple[str, str]]
    """The options that are part of no command, and so belong to the one that printed them.

    Each comes with the option that it replaces, or "".
    """


def readable(output: str) -> str:
    """Return the text that a reader sees of HTML, XML or SARIF, and other text as it is."""
    with contextlib.suppress(ValueError):
        return "\n".join(_messages(json.loads(output)))
    if output.lstrip().lower().startswith(("<!doctype", "<?xml", "<testsuite")):
        if details := re.search(r'"folds": "(.*?)"', output):  # the page unfolds them on a click
            output += "".join(json.loads(zlib.decompress(base64.b64decode(details[1]))))
        output = re.sub(r"(?s)<(style|script)\b.*?</\1>|<wbr>", "", output)
        return html.unescape(re.sub(r"<[^>]*>", "\n", output))
    return re.sub(r"(?s)<!--.*?-->", "", output).replace("\\\n", "")


def _messages(value: object) -> Iterator[str]:
    if isinstance(value, dict):
        for key, item in value.items():
            if key in ("text", "markdown", "replay") and isinstance(item, str):
                yield item
            yield from _messages(item)
    elif isinstance(value, list):
        for item in value:
            yield from _messages(item)


def advice_in(output: str) -> Advice:
    text = readable(output)
    commands = [match[match.lastindex].strip() for match in _COMMAND.finditer(text)]
    prose = _OTHER_PROGRAM.sub("", _COMMAND.sub("", text))
    return Advice(commands, _OPTION.findall(_CHECKED_BY_DOCTOR.sub("", prose)))


def parse(command: str) -> None:
    """Raise click's error if the last line of a command has an unknown verb or option."""
    program, *words = shlex.split(command.splitlines()[-1])
    current = group(program)
    while isinstance(current, click.Group):
        _, current, words = current.resolve_command(click.Context(current), words)
    # The values may name files, which only exist in the project.
    current.make_parser(click.Context(current)).parse_args(words)


def internal_names(output: str) -> list[str]:
    return _INTERNAL.findall(readable(output))
