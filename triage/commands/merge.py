"""`triage merge`: records that several crashes are the same bug."""

from __future__ import annotations

import dataclasses
import pathlib

import click

from fuzzfarm.harness.commands.options import completion
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.rulings import Merged, Rulings
from fuzzfarm.harness.jobs.replay_cases import target_of
from fuzzfarm.harness.support.home import default_root, open_home
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.decisions import decide, part, without
from fuzzfarm.triage.text import safe


@click.command("merge")
@click.argument("into", metavar="CRASH-ID", shell_complete=completion.crashes)
@click.argument("others", nargs=-1, metavar="CRASH-ID...", shell_complete=completion.crashes)
@click.option("--reason", default="", help="Record this reason with the decision.")
@click.option("--undo", is_flag=True, help="Undo the merges of the given crash.")
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
def command(
    into: str, others: tuple[str, ...], reason: str, undo: bool, home: pathlib.Path | None
) -> None:
    """Merge crashes that are the same bug into the first one.

    \b
    Examples:
      triage merge crash-123 crash-456 --reason "one bug"  # count both as the first
      triage merge crash-456 --undo                        # separate them again

    Past and future occurrences of the other crashes count towards the first. The decision is stored
    in the repository, and the old IDs keep working.
    """
    store = open_home(home or default_root())
    first = crashes.load(store, into)
    found = target_of(first, discover())
    if undo:
        path, _ = decide(store, found, lambda decided: _apart(decided, first))
        back = part(store, first)
        restored = (
            f"; {', '.join(back)} {'are' if len(back) > 1 else 'is'} restored" if back else ""
        )
        click.echo(f"{first.id}  no longer merged{restored}; updated {safe(str(path))}")
        return
    several = [crashes.load(store, item) for item in others]
    for crash in several:
        if (crash.target, crash.package) != (first.target, first.package):
            raise FarmError(
                f"{crash.id} belongs to {crash.package} in target {crash.target}, but {first.id} "
                f"to {first.package} in {first.target}: only crashes of the same target and "
                "package can be merged"
            )
    added = [crash for crash in several if crash.id != first.id]
    if not added:
        raise FarmError(
            f"name another crash that is the same bug: triage merge {first.id} CRASH-ID"
        )

    def join(decided: Rulings) -> Rulings:
        more = tuple(Merged(crash.id, first.id, reason) for crash in added)
        kept = tuple(item for item in decided.merged if item.crash != first.id)
        return dataclasses.replace(decided, merged=tuple(dict.fromkeys((*kept, *more))))

    path, moved = decide(store, found, join)
    click.echo(f"{first.id}  now includes {', '.join(moved)}; updated {safe(str(path))}")


def _apart(decided: Rulings, crash: Crash) -> Rulings:
    """Return the decisions without the merges into this crash, or else without its own merge."""
    kept = tuple(item for item in decided.merged if item.into != crash.id)
    if kept != decided.merged:
        return dataclasses.replace(decided, merged=kept)
    return without(decided, crash, "merged")
