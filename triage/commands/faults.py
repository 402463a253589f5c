"""`fuzz faults`: injects each known bug into a target's reference and reports how it was found."""

from __future__ import annotations

import fnmatch
import json
import secrets
import shutil
from collections.abc import Iterator, Sequence
from typing import Any

import click

from fuzzfarm.harness.commands.options import completion
from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.harness.commands.options.sandbox_option import no_sandbox
from fuzzfarm.targets.discovery.registry import Found, Registry, discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import stories
from fuzzfarm.triage.faults import Hunt, Terms, hunt
from fuzzfarm.triage.text import safe

DEFAULT_S = 60.0
LONGEST_S = 86400.0
"""The time limit for each injected bug, in seconds, if only `--executions` is given."""
EXECUTIONS = "Stop each check after N executions. The default time limit then does not apply."
SHOWN_BYTES = 40
"""The number of input bytes that the table shows."""


@click.command("faults")
@click.argument(
    "targets", nargs=-1, required=True, metavar="TARGET...", shell_complete=completion.selections
)
@click.option(
    "--seconds",
    type=SECONDS,
    help="Fuzz each injected bug for at most this many seconds (default: 60).",
)
@click.option("--executions", type=int, metavar="N", help=EXECUTIONS)
@click.option(
    "--jobs",
    "parallel",
    type=int,
    default=1,
    show_default=True,
    help="Run this many worker processes.",
)
@click.option(
    "--only", default="*", metavar="GLOB", help="Inject only the bugs whose names match GLOB."
)
@click.option(
    "--seed", type=int, help="Use this random seed (default: a random one, which is printed)."
)
@click.option(
    "--minimize/--no-minimize", default=True, help="Minimize each failing input (default: yes)."
)
@click.option(
    "--json", "as_json", is_flag=True, help="Print one JSON object for each injected bug."
)
@no_sandbox
def command(targets: tuple[str, ...], only: str, as_json: bool, **given: Any) -> int:
    """Test whether the checks of each TARGET find the bugs that can be injected into its reference.

    \b
    Examples:
      fuzz faults resp              # inject each bug of a target
      fuzz faults sql --seconds 60  # search longer for each

    Each bug is injected in turn and fuzzed with the checks that must find it. The output shows the
    check that found it, the time that took, and the minimized input.

    Exits with code 1 if a bug was not found, or if an input also fails without the injected bug.
    """
    terms = _terms(**given)
    registry = discover()
    chosen = list(_chosen(targets, only, registry))
    most = f"{terms.seconds:g} s"
    if terms.executions is not None:
        most = f"{terms.executions:,} executions per check"
    click.echo(f"{len(chosen)} injected bugs, at most {most} for each, seed {terms.seed}", err=True)
    hunts = []
    with temporary_folder("fuzzfarm-faults-") as folder:
        envs = folder / "envs"
        envs.mkdir()
        for found, fault in chosen:
            home = folder / f"{found.name}-{fault}"  # the folders of examples are cached by path
            home.mkdir()
            (home / "envs").symlink_to(envs)  # reuse compiled files for the next bug
            hunts.append(hunt(found, fault, registry, home, terms))
            shutil.rmtree(home)
            click.echo(_json(hunts[-1]) if as_json else _row(hunts[-1], chosen))
    missed = [item for item in hunts if not item.found]
    click.echo(f"{len(hunts) - len(missed)} of {len(hunts)} injected bugs found", err=as_json)
    return 1 if missed else 0


def _terms(
    seconds: float | None, executions: int | None, parallel: int, seed: int | None, minimize: bool
) -> Terms:
    """Validate the options and return the settings for fuzzing each injected bug."""
    if seconds is None:
        seconds = DEFAULT_S if executions is None else LONGEST_S
    if not 3 <= seconds < float("inf") or parallel < 1:
        raise FarmError("--seconds must be a finite number of at least 3, and --jobs at least 1")
    if executions is not None and executions < 1:
        raise FarmError(f"--executions {executions}: give a number of at least 1")
    return Terms(
        seconds, parallel, secrets.randbits(31) if seed is None else seed, executions, minimize
    )


def _chosen(targets: Sequence[str], only: str, registry: Registry) -> Iterator[tuple[Found, str]]:
    for name in targets:
        found = registry.found.get(name)
        if found is None or not found.target.faults:
            having = [item.name for item in registry.found.values() if item.target.faults]
            raise FarmError(
                f"{name!r} has no bugs to inject; these targets do: {', '.join(having)}"
            )
        faults = fnmatch.filter(found.target.faults, only)
        if not faults:
            raise FarmError(
                f"--only {only!r} matches no injected bug of {name}; choose from: "
                f"{', '.join(found.target.faults)}"
            )
        yield from ((found, fault) for fault in faults)


def _row(item: Hunt, chosen: Sequence[tuple[Found, str]]) -> str:
    width = max(len(f"{found.name} {fault}") for found, fault in chosen)
    head = f"{item.target} {item.fault}"
    if not item.check:
        return f"{head:{width}}  NOT FOUND in {item.seconds:.1f} s, {item.executions:,} executions"
    data = repr(item.data[:SHOWN_BYTES])[1:] + ("…" if len(item.data) > SHOWN_BYTES else "")
    also = "  ALSO FAILS WITHOUT THE INJECTED BUG" if item.without else ""
    shown = "" if item.program else f"{len(item.data)} bytes {data}  "
    row = (
        f"{head:{width}}  {item.seconds:5.1f} s {item.executions:>9,} executions  :{item.check}  "
        f"{shown}{safe(item.title)}{also}"
    )
    steps = stories.lines_in(item.program) or item.program
    return "\n    ".join([row, *map(safe, steps)])


def _json(item: Hunt) -> str:
    return json.dumps(
        {
            "target": item.target,
            "fault": item.fault,
            "found": item.found,
            "check": item.check,
            "wall_s": round(item.seconds, 3),
            "seconds": round(item.seconds, 3),
            "executions": item.executions,
            "input": published(item.data).hex(),
            "program": item.program,
            "title": item.title,
            "fails_without": item.without,
        }
    )
