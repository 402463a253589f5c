"""`triage list`: prints one line for each stored crash, the most recently seen last."""

from __future__ import annotations

import dataclasses
import fnmatch
import json
import pathlib

import click

from fuzzfarm.harness.crashes.crash import STATES, Crash, to_json
from fuzzfarm.harness.home import default_root, find_home, home_option
from fuzzfarm.targets.discovery.own_code import named_in, selections_of
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage import damaged_folders
from fuzzfarm.triage.decisions import accepted_of
from fuzzfarm.triage.similarity import likenesses
from fuzzfarm.triage.text import line, safe


@click.command("list")
@click.option(
    "--target",
    default="*",
    metavar="GLOB",
    help="List only crashes of the targets that match GLOB, or of a harness or function.",
)
@click.option("--state", type=click.Choice(STATES), help="List only crashes in this state.")
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
def command(target: str, state: str | None, home: pathlib.Path | None, as_json: bool) -> int:
    """List the stored crashes, each with its replay command.

    Crashes that are probably the same bug are reported on stderr. Damaged crash folders are also
    reported there, and make the exit code 2.

    With --json, the output is {"crashes": […], "alike": […], "problems": […]}.
    """
    store = find_home(home or default_root())
    known, problems = damaged_folders.divided(store)
    named = _named_by(target)
    chosen = sorted(
        (
            crash
            for crash in known
            if _matches(crash, target, named) and state in (None, crash.state)
        ),
        key=lambda crash: (crash.last_s, crash.id),
    )
    if as_json:
        record = {
            "crashes": [to_json(crash) for crash in chosen],
            "alike": [dataclasses.asdict(one) for one in likenesses(chosen)],
            "problems": [
                {"id": problem.id, "path": str(problem.path), "reason": problem.reason}
                for problem in problems
            ],
        }
        click.echo(json.dumps(record, indent=1))
    else:
        tolerated = accepted_of(chosen)
        for crash in chosen:
            click.echo(line(crash, home, accepted=crash.id in tolerated))
        for one in likenesses(chosen):
            merge = f"triage merge {one.into} {one.crash}{home_option(home)}"
            click.echo(f"probably the same: {safe(one.why)}: {merge}", err=True)
    damaged_folders.tell(problems)
    if not chosen and not as_json:
        others = f" ({len(known)} did not match)" if known else ""
        click.echo(f"no matching crashes in {store.root}{others}", err=True)
    return damaged_folders.exit_code()


def _named_by(text: str) -> set[str]:
    """Return the harnesses and functions that a path or a name stands for."""
    try:
        return {named_in(one)[0] for one in selections_of(text)}
    except FarmError:  # a function that was removed still has crashes, which match as a glob
        return set()


def _matches(crash: Crash, glob: str, named: set[str]) -> bool:
    """Return whether the glob matches the crash's target, or one of its harnesses or functions."""
    code = {named_in(f"{crash.target}:*@{subject}")[0] for subject in crash.subjects} - {""}
    return bool(code & named) or any(fnmatch.fnmatchcase(it, glob) for it in (crash.target, *code))
