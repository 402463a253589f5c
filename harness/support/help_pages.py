"""Lays out the help of commands: options and subcommands in groups, and no sentence cut off."""

from __future__ import annotations

import inspect
from collections.abc import Collection, Mapping
from typing import Any, Final

import click

SETTINGS: Final = {"help_option_names": ["-h", "--help"], "max_content_width": 100}
"""The settings of each program's context, which its subcommands inherit."""
COMMON: Final = "Common options"
OPTION_GROUPS: Final = {
    COMMON: "minutes seconds executions jobs seed save verbose json",
    "Budget": "minutes seconds executions until-plateau jobs scale",
    "Search": "seed seeds engine fault",
    "Functions": "allow only-allow inverse same-as format",
    "Harnesses and tests": "libfuzzer arg pytest",
    "Output": "verbose all json junit metrics-port fail-on fail-on-old fail-on-known summary",
    "Environment": "python with home",
    "Distribution": "distribute tls-ca-file tls-cert tls-key insecure-cluster",
    "Safety": "isolated no-sandbox yes root no-detect",
}
"""The usual groups. An option is listed in the first group that has it, or else at the end."""


class GroupedOptions(click.Command):
    """A command whose help lists its options in `groups`: titles, each with names of options.

    `common` names the options that most uses of the command need, which come first.
    """

    def __init__(
        self,
        *args: Any,
        common: str = OPTION_GROUPS[COMMON],
        groups: Mapping[str, str] = OPTION_GROUPS,
        **rest: Any,
    ) -> None:
        super().__init__(*args, **rest)
        self._groups = {COMMON: common} | {
            title: it for title, it in groups.items() if title != COMMON
        }

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write one section for each group."""
        options = (it for it in self.params if isinstance(it, click.Option))
        rows = {
            max(it.opts, key=len)[2:]: row for it in options if (row := it.get_help_record(ctx))
        }
        groups = {title: names.split() for title, names in self._groups.items()}
        _write(formatter, rows, groups, "Other options")


class GroupedCommands(click.Group):
    """A group whose help lists its commands in `sections`: titles, each with their summaries."""

    def __init__(
        self, *args: Any, sections: Mapping[str, Mapping[str, str]] | None = None, **rest: Any
    ) -> None:
        super().__init__(*args, context_settings=SETTINGS, **rest)
        self._sections = sections or {}

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write one section for each purpose. Load only the commands that are in no section."""
        known = {name: text for part in self._sections.values() for name, text in part.items()}
        rows = {}
        for name in self.list_commands(ctx):
            if name in known:
                rows[name] = (name, known[name])
            elif (command := self.get_command(ctx, name)) is not None and not command.hidden:
                rows[name] = (name, summary_of(command))
        _write(formatter, rows, self._sections, "Commands")


def summary_of(command: click.Command) -> str:
    """Return the whole first paragraph of a command's help, in one line."""
    return " ".join(inspect.cleandoc(command.help or "").partition("\n\n")[0].split())


def _write(
    formatter: click.HelpFormatter,
    rows: Mapping[str, tuple[str, str]],
    groups: Mapping[str, Collection[str]],
    other_title: str,
) -> None:
    width = min(max((len(term) for term, _ in rows.values()), default=0), 24)
    remaining = dict(rows)
    for title, names in {**groups, other_title: rows}.items():
        own = [remaining.pop(name) for name in names if name in remaining]
        if listed := [(term.ljust(width), text) for term, text in own]:
            with formatter.section(title):
                formatter.write_dl(listed, col_max=24)
