"""Reports the crash folders that a command could not read, and sets its exit code accordingly."""

from __future__ import annotations

import click

from fuzzfarm.harness.crashes.store import Crash, DamagedCrash, crashes
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.text import safe


def readable(home: Home) -> list[Crash]:
    """Return the readable crashes of a state directory, and report the others on stderr."""
    known, problems = divided(home)
    report(problems)
    return known


def divided(home: Home) -> tuple[list[Crash], list[DamagedCrash]]:
    """Return the readable crashes of a state directory, and its unreadable crash folders."""
    found = list(crashes(home))
    return (
        [item for item in found if isinstance(item, Crash)],
        [item for item in found if isinstance(item, DamagedCrash)],
    )


def report(problems: list[DamagedCrash]) -> None:
    """Report damaged crash folders on stderr."""
    for problem in problems:
        click.echo(f"triage: {safe(str(problem))}", err=True)
        click.get_current_context().meta[__name__] = FarmError.exit_code


def exit_code() -> int:
    """Return 2 if this command has reported a damaged folder, and otherwise 0."""
    return int(click.get_current_context().meta.get(__name__, 0))
