"""`triage split`: records that a group, or one crash ID, covers different bugs."""

from __future__ import annotations

import contextlib
import dataclasses
import pathlib

import click

from fuzzfarm.harness.commands.options import completion
from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.rulings import Rulings, Split, Ungrouped
from fuzzfarm.harness.jobs.replay_cases import target_of
from fuzzfarm.harness.support.home import default_root, open_home
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage import acceptances
from fuzzfarm.triage.decisions import decide, without
from fuzzfarm.triage.text import safe


@click.command("split")
@click.argument("crash_id", metavar="CRASH-ID", shell_complete=completion.crashes)
@click.option(
    "--where",
    metavar="TEXT",
    help="Split off the occurrences with TEXT in their message or in a function name of "
    "their stack.",
)
@click.option("--reason", default="", help="Record this reason with the decision.")
@click.option(
    "--undo", is_flag=True, help="Undo all splits of this crash, and let it join groups again."
)
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
def command(
    crash_id: str, where: str | None, reason: str, undo: bool, home: pathlib.Path | None
) -> None:
    """Take a crash out of its group, or split a crash that covers two different bugs.

    \b
    Examples:
      triage split crash-123 --reason "another cause"  # take it out of its group
      triage split crash-123 --undo                    # put it back

    Without --where, the crash belongs to no group from then on, and is no longer accepted with one.

    With --where, the occurrences whose message or stack contains TEXT become a separate crash. Of
    the earlier occurrences, only the stored example is known in full, so all earlier counts go to
    the crash that this example belongs to.

    The decision is stored in the repository.
    """
    store = open_home(home or default_root())
    crash = crashes.load(store, crash_id)
    registry = discover()
    found = target_of(crash, registry)
    if undo:
        path, _ = decide(store, found, lambda decided: _undone(decided, crash))
        click.echo(f"{crash.id}  no longer split; updated {safe(str(path))}")
        return
    if where is None:
        was_accepted = acceptances.accepted_with(crash, rulings.read(rulings.place(found)))
        path, _ = decide(store, found, lambda decided: _ungrouped(decided, crash, reason))
        click.echo(f"{crash.id}  is kept out of all groups; updated {safe(str(path))}")
        if was_accepted:
            click.echo(f"{crash.id}  no longer accepted with its group")
            for line in acceptances.remove_inputs(found, crash, registry):
                click.echo(line)
        return
    if not where or not where.isprintable() or "|" in where:
        raise FarmError(
            f"--where {where!r}: give part of the message or a function name, on one line and "
            f"without '|': triage split {crash.id} --where 'TEXT'"
        )
    ruling = Split(crash.id, where, reason)

    def part(decided: Rulings) -> Rulings:
        return dataclasses.replace(decided, split=tuple(dict.fromkeys((*decided.split, ruling))))

    path, moved = decide(store, found, part)
    renamed = f"the stored example matches, so its ID is now {moved[crash.id]}; " if moved else ""
    click.echo(f"{crash.id}  split where {where!r}; {renamed}updated {safe(str(path))}")


def _ungrouped(decided: Rulings, crash: Crash, reason: str) -> Rulings:
    if acceptances.accepted_with(crash, decided):
        decided = acceptances.withdrawn(decided, {crash.id, *crash.aliases})
    others = without(decided, crash, "ungrouped") if decided.keeps_apart(crash) else decided
    return dataclasses.replace(decided, ungrouped=(*others.ungrouped, Ungrouped(crash.id, reason)))


def _undone(decided: Rulings, crash: Crash) -> Rulings:
    """Return the decisions without both kinds of split. Raise FarmError if the crash has none."""
    if decided.keeps_apart(crash):
        decided = without(decided, crash, "ungrouped")
        with contextlib.suppress(FarmError):  # it has no split of the other kind
            return without(decided, crash, "split")
        return decided
    return without(decided, crash, "split")
