"""`triage dismiss`: removes crashes that a mistake in a test has caused."""

from __future__ import annotations

import dataclasses
import pathlib
import shlex
import time

import click

from fuzzfarm.harness.commands.options import completion
from fuzzfarm.harness.crashes import dismissal, regressions, rulings
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.support.home import default_root, find_home, home_option
from fuzzfarm.targets.discovery.registry import Found, discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.text import safe


@click.command("dismiss")
@click.argument(
    "crash_ids", nargs=-1, required=True, metavar="CRASH-ID...", shell_complete=completion.crashes
)
@click.option(
    "--everywhere",
    is_flag=True,
    help="Also record the decision in the repository, so that runs in CI drop their copies.",
)
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
def command(crash_ids: tuple[str, ...], everywhere: bool, home: pathlib.Path | None) -> None:
    """Remove crashes that came from a wrong test.

    \b
    Examples:
      triage dismiss crash-123               # after correcting the test
      triage dismiss crash-123 --everywhere  # also in other state directories

    Narrowing a Hypothesis strategy never fixes a crash, because replays use the stored arguments.
    Unlike an accepted crash, a dismissed one counts as new if it happens again.
    """
    store = find_home(home or default_root())
    chosen = {crash.id: crash for crash in (crashes.load(store, name) for name in crash_ids)}
    targets = discover().found
    for crash in chosen.values():
        if crash.target in targets:
            _require_no_kept_input(targets[crash.target], crash)
        elif everywhere:
            raise FarmError(f"{crash.id} has no target in this project: omit --everywhere")
    for crash in chosen.values():
        if everywhere:
            click.echo(f"{crash.id}  updated {safe(str(_record(targets[crash.target], crash)))}")
        folder = safe(shlex.quote(str(dismissal.set_aside(store, crash.id))))
        click.echo(f"{crash.id}  dismissed; to undo: triage import {folder}{home_option(home)}")


def _require_no_kept_input(found: Found, crash: Crash) -> None:
    """Raise FarmError if the repository would bring the crash back, or hide its return."""
    if rulings.read(rulings.place(found)).acceptance(crash):
        raise FarmError(f"{crash.id} is accepted: first run `triage accept {crash.id} --undo`")
    if kept := regressions.copies_of(found, crash.checks[0], crash):
        files = shlex.join(map(str, kept))
        raise FarmError(f"{crash.id} has a regression input, which runs replay: delete {files}")


def _record(found: Found, crash: Crash) -> pathlib.Path:
    folder = rulings.place(found)
    decided = rulings.read(folder)
    others = tuple(item for item in decided.dismissed if item.crash != crash.id)
    latest = rulings.Dismissed.at(crash.id, time.time())
    return rulings.write(folder, dataclasses.replace(decided, dismissed=(*others, latest)))
