"""`fuzz diff`: shows the calls that behave differently than in an earlier version."""

from __future__ import annotations

import pathlib
import shlex
import sys
from collections.abc import Sequence
from typing import Any

import click

from fuzzfarm.harness.commands.interrupted import summarized
from fuzzfarm.harness.commands.options import help_texts
from fuzzfarm.harness.commands.options.durations import MINUTES, SECONDS
from fuzzfarm.harness.commands.options.sandbox_option import no_sandbox
from fuzzfarm.harness.commands.output import sinks
from fuzzfarm.harness.events.event_log import NAME, lines_of
from fuzzfarm.harness.events.events import DifferenceFound, from_json
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.revisions.diff import examples, intentions
from fuzzfarm.harness.revisions.diff.report import DiffConsole
from fuzzfarm.harness.revisions.diff.review import CRASHES, FAIL_ON
from fuzzfarm.harness.revisions.diff.running import Diff
from fuzzfarm.harness.revisions.versions import base_of
from fuzzfarm.harness.support.help_pages import GroupedOptions
from fuzzfarm.harness.support.home import Home, default_root, home_option, open_home
from fuzzfarm.harness.support.subcommands import python_option
from fuzzfarm.targets.support.errors import FarmError

FAIL = (
    "Exit with code 1 for new crashes and hangs, for all differences that are neither intended "
    "nor accepted, or never."
)
ACCEPT = "Accept a difference that an earlier run has shown, and do not fuzz. Can be repeated."
EXPORT = "Print a difference of an earlier run as a pytest file, and do not fuzz. Can be repeated."


@click.command(
    "diff", cls=GroupedOptions, common="minutes jobs seed all fail-on accept export json"
)
@click.argument("base", required=False, metavar="[BASE]")
@click.argument("selections", nargs=-1, metavar="[PACKAGE...]")
@click.option("--minutes", type=MINUTES, help="Search for this many minutes (default: 1).")
@click.option("--seconds", type=SECONDS, help="Search for this many seconds instead.")
@click.option("--executions", type=int, metavar="N", help="Stop after about N executions instead.")
@click.option("--jobs", type=int, metavar="N", help=help_texts.JOBS)
@click.option("--seed", metavar="SEED", help="Set the random seed (default: random).")
@click.option(
    "--fail-on", type=click.Choice(FAIL_ON), default=CRASHES, show_default=True, help=FAIL
)
@click.option("--all", "is_complete", is_flag=True, help="Show all examples and unreached lines.")
@click.option("--accept", multiple=True, metavar="ID", help=ACCEPT)
@click.option("--export", multiple=True, metavar="ID", help=EXPORT)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_EVENTS)
@python_option
@no_sandbox
@summarized(
    lambda as_json, _: sinks(as_json, None, lambda: DiffConsole(is_complete=False, options=""))
)
def command(
    base: str | None,
    fail_on: str,
    is_complete: bool,
    accept: tuple[str, ...],
    export: tuple[str, ...],
    as_json: bool,
    **fields: Any,
) -> int:
    """Show the calls that behave differently than in an earlier version.

    \b
    Examples:
      fuzz diff main                        # compare the working tree with a branch
      fuzz diff mylib==1.4                  # compare it with a release
      fuzz diff main --fail-on differences  # check a pure refactoring

    BASE is a branch, a tag, a commit, or a release as PACKAGE==VERSION. The default is the base of
    `fuzz gate`. Each PACKAGE is a package, a module, MODULE:NAME, a release, or a parser target
    such as `sql` for your own subjects. The default is the project's packages and subjects.

    Exits with code 1 for a new crash or hang, and for a module that no longer imports.
    """
    request = RunRequest(fail_on=(), **fields)
    home = open_home(fields["home"] or default_root())
    if accept or export:
        return _decide(home, accept, export)
    line = shlex.join(["fuzz", *sys.argv[1:]])
    options = home_option(fields["home"])
    diff = Diff(home, base_of(base, home), request, fail_on, line, _warn)
    return diff.run(
        sinks(as_json, None, lambda: DiffConsole(is_complete=is_complete, options=options))
    )


def _warn(line: str) -> None:
    click.echo(line, err=True)


def _decide(home: Home, accept: Sequence[str], export: Sequence[str]) -> int:
    found = {name: _reported(home, name) for name in (*accept, *export)}
    for name in export:
        shown = found[name].examples
        if shown and not any(map(examples.has_test, shown)):
            raise FarmError(
                f"{name} is a difference of a program, which has no pytest test: copy its calls "
                "from the output of fuzz diff"
            )
    for name in accept:
        _warn(f"accepted {name} in {intentions.accept(found[name])}: commit that file")
    if export:
        accepted = {it["difference"] for it in intentions.accepted()}
        chosen = (found[name] for name in export)
        wanted = [
            it._replace(status="accepted") if it.difference in accepted else it for it in chosen
        ]
        click.echo(examples.pytest_file(wanted), nl=False)
    return 0


def _reported(home: Home, name: str) -> DifferenceFound:
    """Return a difference from the latest run that has shown it. Raise FarmError if none has."""
    mark = f'"difference": "diff-{name.removeprefix("diff-")}"'
    for log in sorted(home.runs.glob(f"*/{NAME}"), reverse=True):
        for line in (raw.decode("utf-8", "replace") for raw in lines_of(log)):
            if mark in line and isinstance(event := from_json(line).event, DifferenceFound):
                return event
    raise FarmError(
        f"no run in {home.root} has shown {name}: copy an ID from the output of fuzz diff"
    )
