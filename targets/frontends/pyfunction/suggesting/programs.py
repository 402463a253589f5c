"""Finds the code in other languages that a built-in target could test through a program.

The clues are only names and words, so the user has to judge each suggestion.
"""

from __future__ import annotations

import os
import pathlib
import re
import shlex
from typing import Final, NamedTuple

from fuzzfarm.targets.discovery import default_subjects, other_languages
from fuzzfarm.targets.discovery.other_languages import Declaration, SourceFile

_MOST_NAMES: Final = 3


class _Rule(NamedTuple):
    """The patterns that the subject of a target matches. Names are matched as `snake_case`."""

    target: str
    operation: str
    """The value of `--operation`, or "" for the default."""
    name: str
    in_file: tuple[str, ...]
    """The patterns that the file's path or its text must all contain."""
    in_declaration: str = ""
    methods: tuple[str, ...] = ()
    """For a type, the patterns for the names of functions that its file must have."""


_OF_RESP: Final = (r"redis|\bresp\d?\b", r"bulk|['\"]\$['\"]")
_RULES: Final = (
    _Rule("resp", "", r"(parse|decode|read_next)(_|$)", _OF_RESP, r"u8|byte|buf|char ?\*|data"),
    _Rule("resp", "parser", r"(parser|reader|decoder)$", _OF_RESP, methods=("feed|execute|write",)),
    _Rule("resp", "parser", r"reader_feed$", _OF_RESP),
    _Rule(
        "sql", "", r"normali[sz]e(?!r)|digest|fingerprint|obfuscate|redact", ("sql",), "sql|query"
    ),
    _Rule(
        "path",
        "",
        r"resolve|join|safe|secure",
        (r"\.\.|canonical|realpath|startswith|normalize",),
        r"\([^)]*(root|base).*(path|url)",
    ),
    _Rule("mysql", "", r"(read|parse|decode)_packet$", ("mysql",)),
    _Rule("mysql", "statement_id", r"(stmt|statement)_id$", ("mysql",), r"u8|byte|buf|payload"),
    _Rule("mysql", "classify", r"classif|is_read|is_write", (r"[\"'`^(|]select",), "sql|query"),
    _Rule(
        "wasm",
        "",
        r"parse|load|decode|validate|deserialize|from_bytes",
        (r"\\(0|x00)asm|0x6d736100|0x61, 0x73, 0x6d",),
        r"u8|byte|buf|uint8",
    ),
    _Rule(
        "kv",
        "",
        r"(cache|store|db|kv)$",
        (),
        methods=("get$", "(set|put|insert)$", "(del|delete|remove)$"),
    ),
    _Rule(
        "gossip",
        "",
        r"",
        ("gossip|swim",),
        "gossip|swim|member|node",
        ("tick|handle_timer", "receive|(handle|on)_(data|message)"),
    ),
    _Rule(
        "scheduler", "", r"(scheduler|cron)$", ("cron",), methods=("add|schedule", "remove|cancel")
    ),
    _Rule("scheduler", "next_time", r"^(cron_|find_|get_)?(next|after$)", ("cron",), "time|date"),
)


class Fit(NamedTuple):
    """The code of one crate, module or package that may be the subject of a target."""

    target: str
    language: str
    command: str
    code: list[str]
    """The likeliest functions or types, each with its location."""


def fits(root: pathlib.Path) -> list[Fit]:
    """Return the suggestions for a folder, apart from the targets that have a program already."""
    entries = default_subjects.entries()
    taken = {target for target, own in entries.items() if any(entry.program for entry in own)}
    found: dict[str, Fit] = {}
    for file in other_languages.source_files(root):
        text = f"{file.path.relative_to(root.parent)}\n{file.text}".lower()
        rules = [rule for rule in _RULES if all(re.search(clue, text) for clue in rule.in_file)]
        declarations = [*file.declarations()]
        for rule in (rule for rule in rules if rule.target not in taken):
            for declaration in _matching(rule, declarations):
                command = _command(rule, file, root)
                fit = found.setdefault(command, Fit(rule.target, file.language.name, command, []))
                location = f"{os.path.relpath(file.path)}:{declaration.line}"
                fit.code.append(f"{declaration.name} ({location})")
    # The shortest name and path are usually those of the entry point.
    return [fit._replace(code=sorted(fit.code, key=len)[:_MOST_NAMES]) for fit in found.values()]


def _matching(rule: _Rule, declarations: list[Declaration]) -> list[Declaration]:
    functions = [_snake_case(one.name) for one in declarations if not one.is_type]
    if not all(any(re.match(method, name) for name in functions) for method in rule.methods):
        return []
    return [
        declaration
        for declaration in declarations
        if declaration.is_type == bool(rule.methods)
        and re.search(rule.name, _snake_case(declaration.name))
        and re.search(rule.in_declaration, declaration.text, re.IGNORECASE | re.DOTALL)
    ]


def _snake_case(name: str) -> str:
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", name).lower()


def _command(rule: _Rule, file: SourceFile, root: pathlib.Path) -> str:
    command = f"fuzz new {rule.target} --language {file.language.name}"
    if rule.operation:
        command += f" --operation {rule.operation}"
    folder = os.path.relpath(file.home(root))
    return command if folder == "." else f"(cd {shlex.quote(folder)} && {command})"
