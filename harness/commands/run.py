"""`fuzz run`: plan, supervise, show."""

from __future__ import annotations

import hashlib
import os
import pathlib
import secrets
import shlex
import shutil
import sys
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

import click

from fuzzfarm.harness import completion, signals
from fuzzfarm.harness.commands.interrupted import summarized
from fuzzfarm.harness.commands.sandbox_option import no_sandbox
from fuzzfarm.harness.durations import MINUTES, SECONDS, Typed
from fuzzfarm.harness.home import Home, default_root, open_home
from fuzzfarm.harness.instrumentation import code_cache
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.runs.listeners import Listeners, Sink
from fuzzfarm.harness.runs.options import ENDLESS_S, Options, Stop, new_name
from fuzzfarm.harness.runs.run_lock import in_use
from fuzzfarm.harness.runs.slots import Places
from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.discovery.patterns import is_path, names_in, with_fault
from fuzzfarm.targets.discovery.project_targets import own_targets, own_tests
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError

if TYPE_CHECKING:
    from fuzzfarm.harness.runs.console import Console
    from fuzzfarm.harness.runs.events import Event, Said

DEFAULT_S = 60.0
ENGINE = "Instead of the usual one; choices also draws inputs of bytes by their strategy."
EXECUTIONS = "Each check ends after so many; without a budget beside it, only then."
FAIL = "Ends with 1 for these crashes, of new, regressed and known; or never: nothing."
KINDS = ("new", "regressed", "known")
SCALE = "Size of the scenarios of suites, such as kv:stress."
YES = "A server that you started may be written to."
PYTEST = "Your Hypothesis tests: a path, PATH::NAME, options of pytest behind it."
LARGEST = 100
"""Size of the largest scenarios, relative to the usual ones."""
LEAST_S = 3.0
"""Less than this is over before a worker has imported its subject."""


def sinks(
    as_json: bool, junit: pathlib.Path | None, console: Callable[[], Sink] | None = None
) -> list[Callable[[], Sink]]:
    """What makes the listeners that were asked for; `console`: that for people, if not the usual
    one."""
    makers: list[Callable[[], Sink]] = [_JsonLines if as_json else console or _console]
    return makers if junit is None else [*makers, lambda: _junit(junit)]


@click.command("run")
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@click.option("--pytest", "suites", multiple=True, metavar="PATH", help=PYTEST)
@click.option("--minutes", type=MINUTES, help="Budget of the whole run (default 1).")
@click.option("--seconds", type=SECONDS, help="The budget in seconds.")
@click.option("--executions", type=int, metavar="N", help=EXECUTIONS)
@click.option("--scale", type=float, default=1.0, show_default=True, help=SCALE)
@click.option("--jobs", "parallel", type=int, help="Workers at a time (default: cores).")
@click.option("--engine", type=click.Choice(["atheris", "choices"]), help=ENGINE)
@click.option("--seed", help="A whole number, or any text such as a commit hash.")
@click.option("--fault", metavar="NAME", help="Plant this bug in the reference subject.")
@click.option("--with", "with_", multiple=True, metavar="REQUIREMENT", help="Pin beside it.")
@click.option("--seeds", multiple=True, type=pathlib.Path, help="Folder of further seed inputs.")
@click.option("--home", type=pathlib.Path, help="Where state is kept (default .fuzz).")
@click.option("--yes", is_flag=True, help=YES)
@click.option("--json", "as_json", is_flag=True, help="Events as JSON lines on stdout.")
@click.option("--junit", type=pathlib.Path, metavar="FILE", help="Also written as JUnit XML.")
@click.option("--fail-on", default="new,regressed", show_default=True, metavar="KINDS", help=FAIL)
@click.option("--metrics-port", type=click.IntRange(1, 65535), help="For Prometheus, on loopback.")
@no_sandbox
@summarized(sinks)
def command(  # noqa: PLR0913, PLR0917 - one parameter per option
    selections: tuple[str, ...],
    suites: tuple[str, ...],
    minutes: float | None,
    seconds: float | None,
    executions: int | None,
    scale: float,
    parallel: int | None,
    engine: str | None,
    seed: str | None,
    fault: str | None,
    with_: tuple[str, ...],
    seeds: tuple[pathlib.Path, ...],
    home: pathlib.Path | None,
    yes: bool,
    as_json: bool,
    junit: pathlib.Path | None,
    fail_on: str,
    metrics_port: int | None,
) -> int:
    """Run the selected checks: TARGET[:CHECK][@SUBJECT[==VERSION]], globs allowed.

    With --pytest, Hypothesis tests as they are: what `pytest PATH` collects, in turns. Ends with a
    summary, and with 1 when there are crashes that this home did not know, or that are back.
    """
    selections = selected(selections, suites)
    _must_be_sizes(scale, executions)
    _budget_s(minutes, seconds, endless=True)  # what is wrong is told before anything is made
    number = _seed(seed)
    parallel = max(1, len(os.sched_getaffinity(0))) if parallel is None else parallel
    if parallel < 1:
        raise FarmError(f"--jobs {parallel}: give a number of workers from 1 up")
    for folder in seeds:
        if not folder.is_dir():
            raise FarmError(f"--seeds {folder}: not a folder; name one that holds seed inputs")
    store = open_home(home or default_root())
    if fault is not None:
        selections = tuple(with_fault(text, fault) for text in selections)
    registry = discover(names=names_in(selections))
    # With several workers on one check, chance would say who does how many of them.
    lanes = parallel if executions is None else 1
    jobs, missing = make_jobs(selections, registry, store, with_, lanes, engine)
    for line in (*missing, *(f"{broken.name}: {broken.error}" for broken in registry.broken)):
        click.echo(f"left out: {line}", err=True)
    _must_be_allowed(jobs, yes)
    suites_only = all(job.engine.capabilities.is_finite for job in jobs)
    options = Options(
        run=new_name(),
        selections=selections,
        budget_s=_budget_s(minutes, seconds, endless=executions is not None or suites_only),
        seed=number,
        parallel=parallel,
        command=shlex.join(["fuzz", *sys.argv[1:]]),
        seeds=seeds,
        elsewhere=home is not None,
        scale=scale,
        executions=executions,
        fail_on=_kinds(fail_on),
    )
    return carry_out(store, jobs, options, sinks(as_json, junit) + _metrics(metrics_port))


def carry_out(
    store: Home,
    jobs: Sequence[Job],
    options: Options,
    listeners: Sequence[Callable[[], Sink]],
    told: Sequence[Event] = (),
) -> int:
    """Run the jobs, and tell journal and listeners what happens; returns the exit code.

    They hear what was `told` before right behind the run's begin.
    """
    stop = Stop()
    signals.hold()
    signals.notify(stop.request)
    try:
        with in_use(store.run(options.run)):
            places = Places(store, jobs, options)
            code = _supervise(store, places, options, stop, listeners, told)
        from fuzzfarm.targets.support import temporary_folders

        temporary_folders.sweep()  # only now, so that it does not delay the start
        code_cache.prune()
    except KeyboardInterrupt:  # the user insisted, and does not wait for a summary
        return signals.INTERRUPTED
    return code


def _supervise(
    store: Home,
    places: Places,
    options: Options,
    stop: Stop,
    listeners: Sequence[Callable[[], Sink]],
    told: Sequence[Event],
) -> int:
    """Pass the events of a run to its event log and its listeners, and return the exit code."""
    # What judges and tells takes long to import; by now, workers import their subjects beside it.
    from fuzzfarm.harness.crashes.store import require_known
    from fuzzfarm.harness.runs.event_log import Journal
    from fuzzfarm.harness.runs.supervisor import Supervisor

    try:
        require_known(store)
    except FarmError:
        places.close()
        shutil.rmtree(store.run(options.run), ignore_errors=True)
        raise
    code = 0
    with Journal(store.run(options.run)) as journal:
        heard = Listeners((make() for make in listeners), stop)
        for number, said in enumerate(Supervisor(store, places, options, stop).events()):
            first = [said._replace(event=event) for event in told] if number == 0 else []
            for one in (said, *first):
                journal.hear(one)
                heard.hear(one)
            stop.error = journal.error
            code = getattr(said.event, "exit_code", code)
    heard.close()
    return code


def _must_be_sizes(scale: float, executions: int | None) -> None:
    """FarmError for a scale or a number of executions that no run has."""
    if not 0 < scale <= LARGEST:
        raise FarmError(f"--scale {scale:g}: give a number above 0, at most {LARGEST}")
    if executions is not None and executions < 1:
        raise FarmError(f"--executions {executions}: give a number from 1 up")


def _must_be_allowed(jobs: Sequence[Job], yes: bool) -> None:
    """Say what is done to servers of the user's; FarmError where nobody allowed it."""
    for job in {job.selected.subject_name: job for job in jobs}.values():
        name, subject = job.selected.subject_name, job.selected.subject
        if not subject.changes:
            continue
        target = job.selected.found.name
        known = attached_servers.at(name.partition("://")[2], target) is not None
        if not (yes or known):
            raise FarmError(
                f"{target}@{name}: a run {subject.changes}: allow it with --yes, or name the "
                f"server in pyproject.toml: [{attached_servers.TABLE}.NAME]"
            )
        click.echo(f"{target}@{name}: this run {subject.changes}", err=True)


def selected(selections: tuple[str, ...], suites: tuple[str, ...]) -> tuple[str, ...]:
    """Selections of a run: those given, or else all targets and tests of the project. A test file
    becomes the selection of its suite."""
    if not selections and not suites:
        selections = own_targets(discover())
        suites = own_tests()
    if not selections and not suites:
        raise FarmError(
            "nothing is selected, and this project has no targets: name one of the farm's, e.g. "
            "fuzz run resp, or your own Hypothesis tests: fuzz run tests/test_x.py; fuzz new NAME "
            "writes a target"
        )
    return tuple(
        f"pytest:tests@suite://{text}" if text in suites or is_path(text) else text
        for text in (*selections, *suites)
    )


def _metrics(port: int | None) -> list[Callable[[], Sink]]:
    """The listener for Prometheus, if one is wanted; it has its port before any worker starts."""
    if port is None:
        return []
    from fuzzfarm.harness.runs.metrics import Metrics

    metrics = Metrics()
    metrics.serve(port)
    return [lambda: metrics]


def _junit(path: pathlib.Path) -> Sink:
    from fuzzfarm.harness.runs.junit import Junit

    return Junit(path)


def _console() -> Console:
    from fuzzfarm.harness.runs.console import Console

    return Console()


class _JsonLines:
    def hear(self, said: Said) -> None:
        """Print one event."""
        from fuzzfarm.harness.runs.events import to_json

        click.echo(to_json(said))


def _budget_s(minutes: float | None, seconds: float | None, *, endless: bool) -> float:
    """The budget; `endless`: the run ends by itself, if none is given."""
    default_s = ENDLESS_S if endless else DEFAULT_S
    if minutes is not None and seconds is not None:
        raise FarmError("--minutes and --seconds are both given: give one")
    budget_s = (
        minutes * 60 if minutes is not None else seconds if seconds is not None else default_s
    )
    if not LEAST_S <= budget_s < float("inf"):
        unit, given = ("minutes", minutes) if minutes is not None else ("seconds", seconds)
        told = given.text if isinstance(given, Typed) else given
        raise FarmError(
            f"--{unit} {told}: a budget must be at least {LEAST_S:g} seconds, e.g. --minutes 5"
        )
    return budget_s


def _kinds(text: str) -> tuple[str, ...]:
    """Kinds of crashes that fail the run."""
    kinds = tuple(word.strip() for word in text.split(",") if word.strip())
    if kinds == ("nothing",):
        return ()
    if not kinds or set(kinds) - set(KINDS):
        raise FarmError(
            f"--fail-on {text!r}: give kinds of crashes, e.g. --fail-on new,regressed; there are "
            f"{', '.join(KINDS)}, and nothing"
        )
    return kinds


def _seed(text: str | None) -> int:
    """A number as it is, other text by its hash, none at random."""
    if text is None:
        return secrets.randbits(31)
    if text.isdecimal() and len(text) < 10:
        return int(text)
    return int.from_bytes(hashlib.sha256(text.encode()).digest()[:4], "little") >> 1
