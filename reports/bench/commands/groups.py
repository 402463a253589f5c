"""`fuzz bench groups`: how well crashes are grouped by their cause."""

from __future__ import annotations

import pathlib
import random

import click

from fuzzfarm.reports.bench import groups
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import temporary_folder

TARGETS = ("kv", "scheduler", "resp", "mysql", "sql", "path", "formats", "wasm")


@click.command("groups")
@click.argument("targets", nargs=-1, metavar="[TARGET]...")
@click.option(
    "--bugs",
    type=click.IntRange(1),
    default=8,
    show_default=True,
    help="Inject this many bugs of each target, chosen at random.",
)
@click.option(
    "--executions",
    type=click.IntRange(1),
    default=1500,
    show_default=True,
    help="Stop each check after this many executions.",
)
@click.option("--seed", type=int, default=1, show_default=True, help="Use this random seed.")
@click.option(
    "--keep",
    type=pathlib.Path,
    metavar="DIR",
    help="Keep the state directories in DIR, and reuse those that are already there.",
)
def command(
    targets: tuple[str, ...], bugs: int, executions: int, seed: int, keep: pathlib.Path | None
) -> None:
    """Count the groups of one injected bug, and the pairs of bugs that share a group.

    \b
    Examples:
      fuzz bench groups                    # use the usual sizes
      fuzz bench groups --executions 1000  # search briefly

    Each bug is fuzzed alone. For a pair, the crashes of two such runs are grouped together.
    """
    registry = discover()
    having = [name for name, found in registry.found.items() if found.target.faults]
    if wrong := [name for name in targets if name not in having]:
        raise FarmError(f"{wrong[0]!r} has no bugs to inject; choose from: {', '.join(having)}")
    measured, terms = [], groups.Terms(executions, seed)
    with temporary_folder("fuzzfarm-groups-") as scratch:
        for found in (registry.found[name] for name in dict.fromkeys(targets or TARGETS)):
            faults = sorted(found.target.faults)
            random.Random(seed).shuffle(faults)
            for fault in faults[:bugs]:
                bug = groups.measure(found, fault, registry, keep or scratch / "bugs", terms)
                measured.append(bug)
                click.echo(f"{bug.target} {fault}: crashes {len(bug.crashes)}, groups {bug.groups}")
        compared = list(groups.pairs(measured, scratch / "pairs"))
    for line in groups.summary(measured, compared):
        click.echo(line)
