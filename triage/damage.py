"""Crash folders that a command could not read: each is named, and its exit code tells of them."""

from __future__ import annotations

import click

from fuzzfarm.harness.crashes.store import Crash, Problem, crashes
from fuzzfarm.harness.home import Home
from fuzzfarm.targets.errors import FarmError
from fuzzfarm.triage.text import safe


def readable(home: Home) -> list[Crash]:
    """The crashes of a home that can be read; the others are named on stderr."""
    found = list(crashes(home))
    for problem in (item for item in found if isinstance(item, Problem)):
        click.echo(f"triage: {safe(str(problem))}", err=True)
        click.get_current_context().meta[__name__] = FarmError.exit_code
    return [item for item in found if isinstance(item, Crash)]


def exit_code() -> int:
    """2 when this command has met one, else 0."""
    return int(click.get_current_context().meta.get(__name__, 0))
