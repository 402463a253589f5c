"""Crash folders that a command could not read: each is named, and its exit code tells of them."""

from __future__ import annotations

import click

from fuzzfarm.harness.crashes.store import Crash, Problem, crashes
from fuzzfarm.harness.home import Home
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.text import safe


def readable(home: Home) -> list[Crash]:
    """The crashes of a home that can be read; the others are named on stderr."""
    known, problems = divided(home)
    tell(problems)
    return known


def divided(home: Home) -> tuple[list[Crash], list[Problem]]:
    """The crashes of a home that can be read, and the folders that cannot."""
    found = list(crashes(home))
    return (
        [item for item in found if isinstance(item, Crash)],
        [item for item in found if isinstance(item, Problem)],
    )


def tell(problems: list[Problem]) -> None:
    """Name damaged folders on stderr."""
    for problem in problems:
        click.echo(f"triage: {safe(str(problem))}", err=True)
        click.get_current_context().meta[__name__] = FarmError.exit_code


def exit_code() -> int:
    """The exit code: 2 when this command has named a damaged folder, else 0."""
    return int(click.get_current_context().meta.get(__name__, 0))
