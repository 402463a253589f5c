"""Lays out the help of commands: options and subcommands in groups, and no sentence cut off."""

from __future__ import annotations

import inspect
from collections.abc import Collection, Mapping
from typing import Any, Final

import click

SETTINGS: Final = {"help_option_names": ["-h", "--help"], "max_content_width": 100}
"""The settings of each program's context, which its subcommands inherit."""
OPTION_GROUPS: Final = {
    "Budget": "minutes seconds executions until-plateau jobs scale",
    "Search": "seed seeds engine fault",
    "Functions": "allow only-allow inverse same-as format",
    "Harnesses and tests": "libfuzzer arg pytest",
    "Output": "verbose all save json junit metrics-port fail-on fail-on-old fail-on-known summary",
    "Environment": "python with home",
    "Distribution": "distribute tls-ca-file tls-cert tls-key insecure-cluster",
    "Safety": "isolated no-sandbox yes root no-detect",
}
"""The usual groups. Options that are in none of them come first."""


class GroupedOptions(click.Command):
    """A command whose help lists its options in `groups`: titles, each with names of options."""

    def __init__(self, *args: Any, groups: Mapping[str, str] = OPTION_GROUPS, **rest: Any) -> None:
        super().__init__(*args, **rest)
        self._groups = groups

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write one section for each group."""
        options = (it for it in self.params if isinstance(it, click.Option))
        rows = {
            max(it.opts, key=len)[2:]: row for it in options if (row := it.get_help_record(ctx))
        }
        _write(
            formatter, rows, {title: it.split() for title, it in self._groups.items()}, "Options"
        )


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
    grouped = {name for names in groups.values() for name in names}
    others = [name for name in rows if name not in grouped]
    width = max((len(term) for term, _ in rows.values()), default=0)
    for title, names in {other_title: others, **groups}.items():
        if listed := [
            (rows[it][0].ljust(min(width, 24)), rows[it][1]) for it in names if it in rows
        ]:
            with formatter.section(title):
                formatter.write_dl(listed, col_max=24)
