"""`fuzz gate`: a deterministic fuzzing check for a code change."""

from __future__ import annotations

import dataclasses
import functools
import os
import pathlib
import shlex
import sys
import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

import click

from fuzzfarm.harness import completion
from fuzzfarm.harness.commands import help_texts, libfuzzer_flags
from fuzzfarm.harness.commands.interrupted import summarized
from fuzzfarm.harness.commands.output import sinks
from fuzzfarm.harness.commands.sandbox_option import no_sandbox
from fuzzfarm.harness.durations import MINUTES, Typed
from fuzzfarm.harness.gate import base_commit, old_crashes
from fuzzfarm.harness.gate.affected import Choice, choose, name_of
from fuzzfarm.harness.gate.changes import Changes, changes
from fuzzfarm.harness.gate.state import working_home
from fuzzfarm.harness.gate.steering import steered
from fuzzfarm.harness.home import default_root, open_home
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.output.listeners import Sink
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.planning.planning import (
    Plan,
    optional,
    selected,
    with_project,
    with_recordings,
)
from fuzzfarm.harness.runs.execution import execute
from fuzzfarm.harness.subcommands import python_option
from fuzzfarm.targets.discovery import harness_arguments, ignored
from fuzzfarm.targets.discovery.registry import Registry, discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.platform import host

if TYPE_CHECKING:
    from fuzzfarm.harness.events.events import Event
    from fuzzfarm.harness.gate.console import GateConsole

EXECUTIONS: Final = 20_000
LIMIT_MINUTES: Final = 60.0
SEED: Final = 1
"""The fixed random seed of the gate, so that anyone with the same files can reproduce a result."""
BASE = (
    "Find the changed files by comparing with the commit REV (default: the target branch of the "
    "pull request, or else origin/HEAD, or else HEAD~1)."
)
OLD = "Exit with code 1 even for a crash that the base has too, and never run crashes on the base."
LIMIT = "Give up and exit with code 3 after this many minutes (default: 60)."
HOME = (
    "Read the corpus and the known crashes from the state directory DIR (default: $FUZZ_HOME, or "
    "else .fuzz)."
)
COUNT = (
    "Run N executions of each check, in addition to its seeds and corpus. A Hypothesis test case "
    "counts as ten executions."
)


@dataclasses.dataclass(frozen=True, slots=True)
class _Arguments:
    """The command-line arguments of `fuzz gate`."""

    selections: tuple[str, ...]
    arguments: tuple[str, ...]
    base: str | None
    fail_on_old: bool
    executions: int
    minutes: float | None
    parallel: int | None
    home: pathlib.Path | None
    as_json: bool
    junit: pathlib.Path | None


def _sinks(as_json: bool, junit: pathlib.Path | None) -> list[Callable[[], Sink]]:
    return sinks(as_json, junit, _console)


@click.command("gate", cls=libfuzzer_flags.WithoutFlags)
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@libfuzzer_flags.arguments_option
@click.option("--base", metavar="REV", help=BASE)
@click.option("--fail-on-old", is_flag=True, help=OLD)
@click.option(
    "--executions", type=int, metavar="N", default=EXECUTIONS, show_default=True, help=COUNT
)
@click.option("--minutes", type=MINUTES, help=LIMIT)
@click.option("--jobs", "parallel", type=int, metavar="N", help=help_texts.JOBS)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_EVENTS)
@click.option("--junit", type=pathlib.Path, metavar="FILE", help=help_texts.JUNIT)
@python_option
@no_sandbox
@summarized(_sinks)
def command(**given: Any) -> int:
    """Fuzz a code change deterministically, for pull requests.

    \b
    Examples:
      fuzz gate              # fuzz what this branch has changed
      fuzz gate --base v1.4  # fuzz what has changed since a tag

    The gate replays the regression inputs of all selected targets. Targets that the change affects
    then run their seeds, their corpus and a fixed number of new executions. The same files give the
    same result on any machine.

    Each SELECTION is TARGET[:CHECK][@SUBJECT[==VERSION]], a path or a function, as for `fuzz run`.
    The default is all targets, harnesses, functions and Hypothesis tests of the project.

    Exits with code 1 only for a new or regressed crash that reproduces in clean processes, and
    that the base does not have. Exits with code 3 if something that ran on the base, or that has
    regression inputs, no longer runs.
    """
    arguments = _Arguments(**given)
    limit_s = _limit_s(arguments)
    change = changes(pathlib.Path.cwd(), arguments.base, os.environ)
    registry = discover()
    unusable: list[str] = []
    named = _given(arguments, registry, change)
    texts = selected(named, (), {harness_arguments.OPTION: arguments.arguments}, unusable.append)
    harness_arguments.require_use(arguments.arguments, texts)
    with working_home(open_home(arguments.home or default_root())) as store:
        jobs, missing = make_jobs(texts, registry, store, (), 1)
        broken = (f"{one.name}: {one.error}" for one in registry.broken)
        unusable += (f"left out: {line}" for line in (*missing, *broken))
        for line in unusable:
            click.echo(line, err=True)
        if not arguments.selections:  # bugs in third-party packages must not fail the gate
            jobs = [job for job in jobs if _is_own(job)]
        jobs = with_recordings(jobs, lambda line: click.echo(line, err=True))
        jobs = steered(jobs, change, store.root / "focus.json")
        choices = choose([job.selected for job in jobs], registry.found.values(), change)
        base = old_crashes.Base(store, change, time.monotonic() + limit_s)
        options = Options(
            run="gate",
            selections=texts,
            budget_s=limit_s,
            seed=SEED,
            parallel=arguments.parallel or len(host.cores()),
            command=shlex.join(["fuzz", *sys.argv[1:]]),
            elsewhere=True,
            executions=arguments.executions,
            deterministic=True,
            resting=_unaffected(jobs, choices),
            optional=frozenset() if arguments.selections else optional(jobs),
            is_required=functools.partial(base_commit.has_broken, change),
            compare_with_base=None if arguments.fail_on_old else base.compare,
        )
        plan = with_project(Plan(store, jobs, options), registry, is_whole=not named)
        plan = _strict(plan, base_commit.dropped(change, named, has_unusable=bool(unusable)))
        listeners = _sinks(arguments.as_json, arguments.junit)
        return execute(plan, listeners, _opening_events(change, choices))


def _strict(plan: Plan, dropped: Sequence[str]) -> Plan:
    """Return a plan that cannot pass if regression inputs or targets of the base do not run."""
    from fuzzfarm.harness.events.events import LeftOut
    from fuzzfarm.harness.planning.unused_parts import REGRESSIONS

    reason = f"this ran on the base; if it is meant to stop, add the name to {ignored.SETTING}"
    notes = (*plan.notes, *[LeftOut("target", tuple(dropped), reason)] * bool(dropped))
    has_lost = any(isinstance(it, LeftOut) and it.kind == REGRESSIONS for it in notes)
    options = dataclasses.replace(plan.options, is_incomplete=bool(dropped) or has_lost)
    return plan._replace(options=options, notes=notes)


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


def _given(arguments: _Arguments, registry: Registry, change: Changes) -> tuple[str, ...]:
    """Return the given selections, or in fuzzfarm's own repository the built-in targets."""
    given = arguments.selections
    if not given and not any(not found.built_in for found in registry.found.values()):
        own = [
            found.name
            for found in registry.found.values()
            if found.folder.is_relative_to(change.root.resolve())
            and not found.target.on_purpose
            and not all(subject.argument for subject in found.target.subjects.values())
            and not all(check.needs_full_name for check in found.target.checks.values())
        ]
        given = tuple(own)
    return given


def _is_own(job: Job) -> bool:
    """Return whether a job that was selected by default tests the project's own code."""
    is_test = job.engine.capabilities.tests_project
    return job.is_reference or is_test or job.selected.is_users


def _unaffected(jobs: Sequence[Job], choices: Sequence[Choice]) -> frozenset[str]:
    """Return the names of the jobs whose targets the change does not affect."""
    runs = {choice.name for choice in choices if choice.runs}
    return frozenset(job.name for job in jobs if name_of(job.selected) not in runs)


def _opening_events(change: Changes, choices: Sequence[Choice]) -> list[Event]:
    """Return the events that report the changed files and the decision for each target."""
    from fuzzfarm.harness.events.events import Compared, TargetChosen

    files = tuple(str(file.relative_to(change.root)) for file in change.files)
    compared = Compared(change.base, files, change.unknown)
    return [compared, *(TargetChosen(one.name, one.runs, one.why) for one in choices)]


def _console() -> GateConsole:
    from fuzzfarm.harness.gate.console import GateConsole

    return GateConsole()
