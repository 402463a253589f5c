"""`fuzz gate`: a deterministic fuzzing check for a code change."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import os
import pathlib
import shlex
import sys
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

import click

from fuzzfarm.harness.changes.changed_files import changes
from fuzzfarm.harness.commands.interrupted import summarized
from fuzzfarm.harness.commands.options import completion, help_texts, libfuzzer_flags
from fuzzfarm.harness.commands.options.durations import MINUTES, Typed
from fuzzfarm.harness.commands.options.sandbox_option import consent, no_sandbox
from fuzzfarm.harness.commands.output import sinks
from fuzzfarm.harness.output.listeners import Sink
from fuzzfarm.harness.planning.modes import GATE
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.planning.request import NEWS, USUAL_KINDS
from fuzzfarm.harness.revisions.gate.state import working_home
from fuzzfarm.harness.runs.execution import execute
from fuzzfarm.harness.support.home import default_root, open_home
from fuzzfarm.harness.support.subcommands import python_option
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.platform import host

if TYPE_CHECKING:
    from fuzzfarm.harness.revisions.gate.console import GateConsole

EXECUTIONS: Final = 20_000
LIMIT_MINUTES: Final = 60.0
SEED: Final = 1
"""The fixed random seed of the gate, so that anyone with the same files can reproduce a result."""
BASE = (
    "Find the changed files by comparing with the commit REV (default: the base of the CI event, "
    "or else the default branch, or HEAD~1 on that branch itself)."
)
OLD = "Exit with code 1 even for a crash that the base has too, unless it is known."
KNOWN = "Exit with code 1 for every crash that is not accepted, even if it is old or known."
VERBOSE = "Also print whole values, and a line for each job."
LIMIT = "Give up and exit with code 3 after this many minutes, including builds (default: 60)."
HOME = (
    "Read the corpus and the known crashes from the state directory DIR (default: $FUZZ_HOME, or "
    "else .fuzz)."
)
COUNT = (
    "Run N executions of each check, in addition to its seeds and corpus. A Hypothesis test case "
    f"counts as ten executions. By default, the tests that execute the change share {EXECUTIONS:,}."
)


@dataclasses.dataclass(frozen=True, slots=True)
class _Arguments:
    """The command-line arguments of `fuzz gate`."""

    selections: tuple[str, ...]
    arguments: tuple[str, ...]
    base: str | None
    fail_on_old: bool
    fail_on_known: bool
    is_verbose: bool
    executions: int | None
    minutes: float | None
    parallel: int | None
    home: pathlib.Path | None
    as_json: bool
    junit: pathlib.Path | None


def _sinks(as_json: bool, junit: pathlib.Path | None) -> list[Callable[[], Sink]]:
    return sinks(as_json, junit, _console, is_gate=True)


@click.command(
    "gate", cls=libfuzzer_flags.WithoutFlags, common="base minutes executions jobs verbose json"
)
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@libfuzzer_flags.arguments_option
@click.option("--base", metavar="REV", help=BASE)
@click.option("--fail-on-old", is_flag=True, help=OLD)
@click.option("--fail-on-known", is_flag=True, help=KNOWN)
@click.option("--executions", type=int, metavar="N", help=COUNT)
@click.option("--minutes", type=MINUTES, help=LIMIT)
@click.option("--jobs", "parallel", type=int, metavar="N", help=help_texts.JOBS)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_EVENTS)
@click.option("-v", "--verbose", "is_verbose", is_flag=True, help=VERBOSE)
@click.option("--junit", type=pathlib.Path, metavar="FILE", help=help_texts.JUNIT)
@python_option
@consent
@no_sandbox
@summarized(_sinks)
def command(**given: Any) -> int:
    """Fuzz a code change deterministically, for pull requests.

    \b
    Examples:
      fuzz gate              # fuzz what this branch has changed
      fuzz gate --base v1.4  # fuzz what has changed since a tag

    The gate replays the regression inputs of all selected targets. Targets that the change affects
    then run their seeds, their corpus and a fixed number of new executions. For deterministic code,
    the same files, corpus and stored crashes give the same result.

    Each SELECTION is TARGET[:CHECK][@SUBJECT[==VERSION]], a path or a function, as for `fuzz run`.
    The default is all that `fuzz list` shows of the project.

    Exits with code 1 for a crash that reproduces in clean processes, that the base does not have
    and that is not accepted, and for a module that no longer imports. Exits with code 3 if a job or
    a regression input was not tested.
    """
    arguments = _Arguments(**given)
    limit_s = _limit_s(arguments)
    began_s = time.monotonic()
    deadline_s = began_s + limit_s
    # These imports would delay the help, and the message about a wrong option.
    from fuzzfarm.harness.revisions.gate import base_contracts, old_crashes, old_gaps, time_limit
    from fuzzfarm.harness.revisions.gate.planning import Gate

    warn = functools.partial(click.echo, err=True)
    with contextlib.ExitStack() as stack:
        with time_limit.enforced(deadline_s):
            change = changes(pathlib.Path.cwd(), arguments.base, os.environ)
            gate = Gate(change, arguments.selections, arguments.arguments, warn, deadline_s)
            known = open_home(arguments.home or default_root())
            home = stack.enter_context(working_home(known))
            options = _options(arguments, gate.selections, limit_s)
            plan, opening, code = gate.plan(home, options, shares=arguments.executions is None)
            plan = base_contracts.applied(
                plan, code, (arguments.executions or EXECUTIONS) / EXECUTIONS
            )
        strict = {job.name for job in plan.jobs if arguments.fail_on_old} - gate.added
        own_runs = old_gaps.OldGaps(change, plan.jobs, options, deadline_s)
        base = old_crashes.GateBase(
            home, known, code, deadline_s, strict, own_runs, arguments.fail_on_known
        )
        options = dataclasses.replace(
            plan.options,
            compare_with_base=base.compare,
            is_old_gap=own_runs.has,
            reserved_s=time.monotonic() - began_s,
        )
        console = functools.partial(_console, is_verbose=arguments.is_verbose)
        listeners = sinks(arguments.as_json, arguments.junit, console, is_gate=True)
        return execute(plan._replace(options=options), listeners, opening)


def _options(arguments: _Arguments, selections: tuple[str, ...], limit_s: float) -> Options:
    return Options(
        run="gate",
        selections=selections,
        budget_s=limit_s,
        seed=SEED,
        parallel=arguments.parallel or len(host.cores()),
        command=shlex.join(["fuzz", *sys.argv[1:]]),
        elsewhere=True,
        executions=arguments.executions or EXECUTIONS,
        mode=GATE,
        fail_on=USUAL_KINDS if arguments.fail_on_known else NEWS,
    )


def _limit_s(arguments: _Arguments) -> float:
    """Return the gate's time limit in seconds. Raise FarmError if an option is out of range."""
    for name, number in (("--executions", arguments.executions), ("--jobs", arguments.parallel)):
        if number is not None and number < 1:
            raise FarmError(f"{name} {number}: give a number of 1 or more")
    limit_s = 60 * (LIMIT_MINUTES if arguments.minutes is None else arguments.minutes)
    if not 0 < limit_s < float("inf"):
        typed = (
            arguments.minutes.text if isinstance(arguments.minutes, Typed) else arguments.minutes
        )
        raise FarmError(f"--minutes {typed}: give a duration above 0, e.g. --minutes 30")
    return limit_s


def _console(*, is_verbose: bool = False) -> GateConsole:
    from fuzzfarm.harness.revisions.gate.console import GateConsole

    return GateConsole(is_verbose=is_verbose)
