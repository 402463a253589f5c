"""`triage split`: records that one crash ID covers two different bugs."""

from __future__ import annotations

import dataclasses
import pathlib

import click

from fuzzfarm.harness import completion
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.rulings import Rulings, Split
from fuzzfarm.harness.home import default_root, open_home
from fuzzfarm.harness.jobs.replay_cases import target_of
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError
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
@click.option("--undo", is_flag=True, help="Undo all splits of this crash.")
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
def command(
    crash_id: str, where: str | None, reason: str, undo: bool, home: pathlib.Path | None
) -> None:
    """Split a crash that covers two different bugs.

    The occurrences whose message or stack contains TEXT become a separate crash.

    The decision is stored in the repository. Of the earlier occurrences, only the stored example is
    known in full, so all earlier counts go to the crash that this example belongs to.
    """
    store = open_home(home or default_root())
    crash = crashes.load(store, crash_id)
    found = target_of(crash, discover())
    if undo:
        path, _ = decide(store, found, lambda decided: without(decided, crash, "split"))
        click.echo(f"{crash.id}  no longer split; updated {safe(str(path))}")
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
