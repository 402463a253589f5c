"""`triage group`: collects the evidence for groups that needs executions."""

from __future__ import annotations

import pathlib

import click

from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.harness.commands.options.sandbox_option import consent, no_sandbox
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.cause_groups.groups import groups_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.support.home import default_root, home_option, open_home
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.triage.spectra import complete
from fuzzfarm.triage.text import safe


@click.command("group")
@click.option(
    "--seconds",
    type=SECONDS,
    default=120.0,
    show_default=True,
    help="Stop tracing after this many seconds.",
)
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
@consent
@no_sandbox
def command(seconds: float, home: pathlib.Path | None) -> int:
    """Find the lines that only failing inputs execute, to improve the groups of crashes.

    \b
    Examples:
      triage group                # analyse all stored crashes
      triage group --seconds 300  # allow more time

    Each crash's input, variants of it and inputs of the corpus run under a line tracer. A run does
    part of this work itself. `triage list` shows the groups.

    Exits with code 1 if the time ran out, and with code 3 if a subject could not run.
    """
    if not 1 <= seconds < float("inf"):
        raise FarmError(f"--seconds {seconds:g}: give a number of at least 1")
    store = open_home(home or default_root())
    crashes.bring_up_to_date(store)  # a spectrum is stored in the folder with the current ID
    stored = list(crashes.crashes(store))
    known = [crash for crash in stored if isinstance(crash, Crash)]
    before = len(groups_of(store, known))
    done = complete(store, discover(), known, seconds)
    for problem in (*(item for item in stored if not isinstance(item, Crash)), *done.problems):
        click.echo(safe(str(problem)), err=True)
    click.echo(
        f"crashes: {len(known)}, of which {done.traced} are traced; "
        f"groups: {len(groups_of(store, known))} ({before} before); "
        f"see them with: triage list{home_option(home)}"
    )
    if done.is_late:
        click.echo(f"the time ran out with {done.left} left: give more --seconds", err=True)
    return MissingError.exit_code if done.problems else int(done.is_late)
