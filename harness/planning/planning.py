"""Turns a run request into the jobs and options of a run."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import os
import pathlib
import secrets
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from fuzzfarm.harness.corpora.corpora import is_traced
from fuzzfarm.harness.jobs import confinement
from fuzzfarm.harness.jobs.plan import Job, make_jobs, make_remote_jobs
from fuzzfarm.harness.planning import assignment, code_options, libfuzzer_arguments
from fuzzfarm.harness.planning.options import ENDLESS_S, Options, new_name
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.support.home import Home, default_root, open_home
from fuzzfarm.harness.workers.instrumentation.sys_monitoring import MECHANISM
from fuzzfarm.targets.discovery import attached_servers, seed_settings
from fuzzfarm.targets.discovery.other_languages import language_at
from fuzzfarm.targets.discovery.own_code import Options as CodeOptions
from fuzzfarm.targets.discovery.own_code import short_form, suite_of
from fuzzfarm.targets.discovery.patterns import names_in, with_fault
from fuzzfarm.targets.discovery.project_code import (
    PartKind,
    buildable,
    is_discovered,
    with_settings,
)
from fuzzfarm.targets.discovery.project_targets import broken_targets
from fuzzfarm.targets.discovery.registry import (
    SETTINGS_FILE,
    Broken,
    Mistake,
    Registry,
    as_one_error,
    discover,
)
from fuzzfarm.targets.frontends.project_parts import Parts
from fuzzfarm.targets.support import progress
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.project_folders import MIRROR
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.servers.settings import TABLE

if TYPE_CHECKING:
    from fuzzfarm.harness.events.events import Envelope, Event
    from fuzzfarm.harness.events.records import Item
    from fuzzfarm.harness.planning.obligations import Results

DEFAULT_S: Final = 60.0
MakeJobs = Callable[..., tuple[list[Job], list[str]]]
"""A function with the parameters and the result of `make_jobs`."""


class NothingSelectedError(FarmError):
    """There is no selection, and the project has nothing that runs by default."""


class Plan(NamedTuple):
    """A run that is ready to be executed."""

    home: Home
    jobs: Sequence[Job]
    options: Options
    corpus_folder: pathlib.Path | None = None
    """The user's folder that receives the first job's corpus after the run, as with libFuzzer."""
    files: tuple[pathlib.Path, ...] = ()
    """The input files that a run with 0 executions runs instead of the seeds and the corpus."""
    notes: Sequence[Event] = ()
    """The events about the parts of the project that the jobs inherit or leave out."""
    on_events: Callable[[Iterable[Envelope]], Iterable[Envelope]] = iter
    """A function that may add to the events of the run, and change its last one."""
    omitted: Sequence[Item] = ()
    """The items of the account that no job will report on."""
    conclude: Callable[[Results], Iterable[Item]] = lambda _: ()
    """A function that returns the items of a change, once the jobs have ended."""
    owes_kept_inputs: bool = True


@contextlib.contextmanager
def planned(
    request: RunRequest, command: str, warn: Callable[[str], None], make: MakeJobs = make_jobs
) -> Iterator[Plan]:
    """Yield the plan for a request. The request's sandbox setting applies until the block ends.

    `command` is recorded as the way to repeat the run. `warn` receives a line for each job that is
    skipped and for each server that will be written to. Raise FarmError if nothing can run.
    If `make` is `make_remote_jobs`, the jobs need not be able to run on this machine.
    """
    with confinement.relaxed(is_off=not request.sandbox, has_consent=request.consent):
        yield _plan(request, command, warn, make)


class _Arguments(NamedTuple):
    """The positional arguments of a run, which may include paths of inputs as for libFuzzer."""

    selections: tuple[str, ...]
    folders: tuple[pathlib.Path, ...]
    files: tuple[pathlib.Path, ...]
    runs: int | None
    """The value of `-runs`. With 0, the run only replays inputs."""


def _plan(request: RunRequest, command: str, warn: Callable[[str], None], make: MakeJobs) -> Plan:
    # Resolve the command line into selections, such as `resp:parse@mylib:parse`.
    assigned = assignment.current()
    for_nodes = make is make_remote_jobs
    arguments = _arguments(assigned.runnable(request.selections), request)
    flags = libfuzzer_arguments.options_of(request.libfuzzer)
    if arguments.runs == 0 and for_nodes:
        raise FarmError("-runs=0 and input files are replayed on this machine: remove --distribute")
    given = {**flags, **code_options.options_of(request)}
    mistakes: list[Mistake] = []
    selections, unusable = _chosen(arguments.selections, request, given, warn, for_nodes, mistakes)
    code_options.require_use(request, selections)
    code_options.warn_of_unfit(request, selections, warn)
    seeds = _seed_folders((*arguments.folders, *map(pathlib.Path, request.seeds)))
    home = open_home(default_root() if request.home is None else pathlib.Path(request.home))
    if request.fault is not None:
        selections = tuple(with_fault(text, request.fault) for text in selections)

    # Make a job for each check and subject.
    is_default = not (request.selections or request.pytest)
    registry = discover(names=None if is_default else names_in(selections))
    executions = request.executions if arguments.runs is None else arguments.runs
    parallel = request.jobs or len(host.cores())
    # Several workers on one check would split a fixed number of executions unpredictably.
    lanes = parallel if executions is None else 1
    lenient = registry.collecting(mistakes)
    jobs, missing = make(selections, lenient, home, request.pins, lanes, request.engine)
    if mistakes and not jobs:
        raise as_one_error(mistakes)
    jobs = assigned.applied(jobs)
    for line in (*missing, *(f"{broken.name}: {broken.error}" for broken in registry.broken)):
        warn(f"left out: {line}")
    for mistake in mistakes:
        warn(f"left out: {mistake.error}")
    libfuzzer_arguments.require_use(request.libfuzzer, jobs)
    for job in jobs:
        seed_settings.require_folders(job.selected)
    if not for_nodes:  # each node does this for itself
        jobs = _for_this_machine(jobs, request, warn, is_replay=arguments.runs == 0)
        if arguments.runs != 0:
            _harvest(jobs)
        if arguments.runs:
            executions = _with_whole_corpus(arguments.runs, home, jobs, seeds)

    options = Options(
        run=new_name(),
        selections=selections,
        budget_s=_budget_s(request, jobs, executions),
        seed=seed_of(request.seed),
        parallel=parallel,
        command=command,
        seeds=seeds,
        elsewhere=request.home is not None,
        scale=float(request.scale),
        executions=executions,
        plateau_s=request.until_plateau and float(request.until_plateau),
        optional=optional(jobs) if is_default else assigned.optional_among(jobs),
        fail_on=tuple(request.fail_on),
        saves=request.save,
    )
    if request.save:
        _require_saveable(jobs, executions)
    plan = _with_inputs(Plan(home, jobs, options), arguments)
    # Whatever could not become a job stays in the account, so that the run cannot pass over it.
    lost = broken_targets(registry, () if is_default else selections)
    plan = _with_missing(plan, unusable, missing, lost, mistakes)
    return with_project(plan, registry, is_whole=is_default)


def _require_saveable(jobs: Sequence[Job], executions: int | None) -> None:
    """Raise FarmError if a run would have nothing to save, or nowhere to save it."""
    from fuzzfarm.targets.discovery import saved_subjects  # other runs start without its imports

    if executions == 0:
        raise FarmError("--save needs a run that fuzzes: remove -runs=0 and the input files")
    if not any(job.has_contract for job in jobs):
        raise FarmError(
            "--save stores the promises of your own function or class, but none is selected: "
            "name it, as in fuzz run resp@mylib:parse --save"
        )
    saved_subjects.require_writable()


def _arguments(texts: Sequence[str], request: RunRequest) -> _Arguments:
    runs = libfuzzer_arguments.runs_of(request.libfuzzer)
    selections, paths = libfuzzer_arguments.divided(texts, is_replay=runs == 0)
    folders = tuple(path for path in paths if path.is_dir())
    files = tuple(path for path in paths if not path.is_dir())
    if files:  # libFuzzer only replays the files that it is given
        runs = 0
    return _Arguments(selections, folders, files, runs)


def _for_this_machine(
    jobs: list[Job], request: RunRequest, warn: Callable[[str], None], *, is_replay: bool
) -> list[Job]:
    """Return the jobs ready to run here. Raise FarmError if they lack the user's consent."""
    if any(map(is_traced, jobs)):
        warn(f"running without atheris: coverage comes from {MECHANISM}, which is slower")
    _require_consent(jobs, request.consent, warn)
    return jobs if is_replay else with_recordings(jobs, warn)


def _budget_s(request: RunRequest, jobs: Sequence[Job], executions: int | None) -> float:
    """Return the time limit. A run that ends by itself has none, unless the user gives one."""
    if request.budget_s:
        return request.budget_s
    has_only_suites = all(job.engine.capabilities.is_finite for job in jobs)
    if executions or request.until_plateau or has_only_suites:
        return ENDLESS_S
    return DEFAULT_S


def _with_inputs(plan: Plan, arguments: _Arguments) -> Plan:
    """Return the plan with the files to replay, or with the folder that receives new inputs."""
    if plan.options.executions == 0:
        options = _for_replay(plan.options)
        files = arguments.files
        return plan._replace(options=options, files=files, owes_kept_inputs=not files)
    if arguments.folders:
        return plan._replace(corpus_folder=arguments.folders[0])
    return plan


def _chosen(
    named: tuple[str, ...],
    request: RunRequest,
    options: CodeOptions,
    warn: Callable[[str], None],
    for_nodes: bool,
    mistakes: list[Mistake],
) -> tuple[tuple[str, ...], list[str]]:
    """Return the selections, and a line for each discovered harness that cannot be among them."""
    unusable: list[str] = []

    def leave_out(line: str) -> None:
        unusable.append(line)
        warn(line)

    suites = tuple(map(str, request.pytest))
    return selected(named, suites, options, leave_out, for_nodes, mistakes), unusable


def _with_missing(
    plan: Plan,
    unusable: Sequence[str],
    missing: Sequence[str],
    broken: Sequence[Broken],
    mistakes: Sequence[Mistake],
) -> Plan:
    """Return the plan with an item for all that could not become a job."""
    if not (unusable or missing or broken or mistakes):
        return plan
    from fuzzfarm.harness.planning import obligations  # the events would delay the first worker

    return plan._replace(
        omitted=[
            *map(obligations.left_out, unusable),
            *map(obligations.of_missing, missing),
            *map(obligations.of_broken, broken),
            *map(obligations.of_mistake, mistakes),
        ]
    )


def with_recordings(jobs: list[Job], warn: Callable[[str], object]) -> list[Job]:
    """Return the jobs with the recorded calls of the project's tests, for those that use them."""
    if not any(job.engine.capabilities.learns_from_tests for job in jobs):
        return jobs
    from fuzzfarm.harness.jobs import recordings  # most runs do without it

    return recordings.applied(jobs, warn)


@progress.phase("reading the tests for seeds")
def _harvest(jobs: Sequence[Job]) -> None:
    """Fill the cache of each job's harvest, which would otherwise take time from its budget."""
    for job in jobs:
        _ = job.harvest


def _seed_folders(folders: tuple[pathlib.Path, ...]) -> tuple[pathlib.Path, ...]:
    for folder in folders:
        if not folder.is_dir():
            raise FarmError(
                f"--seeds {folder}: not a folder; name a folder that contains seed inputs"
            )
    return folders


def with_project(
    plan: Plan, registry: Registry, *, is_whole: bool, is_strict: bool = False
) -> Plan:
    """Return the plan with the inputs of renamed code, and with notes on what no job uses.

    `is_whole` is whether the jobs are meant to be all of the project. With `is_strict`, the run
    cannot pass if a regression input has lost its code.
    """
    is_own = (job.selected.is_users or job.engine.capabilities.tests_project for job in plan.jobs)
    if MIRROR in os.environ or not (is_whole or any(is_own)):  # a node has no history
        return plan
    from fuzzfarm.harness.corpora import inheritance
    from fuzzfarm.harness.events.events import Noticed
    from fuzzfarm.harness.planning import unmatched_settings, unused_parts

    chosen = [job.selected for job in plan.jobs if job.lane == 1]
    inheritance.take_state(plan.jobs, plan.home)
    inherited = inheritance.of(chosen, plan.home)
    inherited.notices += unmatched_settings.notices()
    inherited.notices += unused_parts.dictionary_notices(job.own_dictionary for job in plan.jobs)
    unused = unused_parts.of_selection(chosen, inherited.paths)
    if is_whole:
        unused += unused_parts.of_project(chosen, registry, inherited.paths)
    if is_whole and not is_strict:  # the gate has jobs for the packages
        unused += unused_parts.packages(chosen, registry)
    options = dataclasses.replace(plan.options, inherited=inherited.inputs)
    notes: Sequence[Event] = (*map(Noticed, inherited.notices), *unused)
    omitted = (*plan.omitted, *unused_parts.items_of(unused, is_strict=is_strict))
    return plan._replace(options=options, notes=notes, omitted=omitted)


def _with_whole_corpus(
    runs: int, home: Home, jobs: Sequence[Job], seeds: Sequence[pathlib.Path]
) -> int:
    """Return the executions for `-runs=N`, which always runs the whole corpus.

    They are 0, which means a replay, if the inputs leave no execution for mutations.
    """
    from fuzzfarm.harness.corpora import existing_inputs

    counts = [existing_inputs.count(home, job, seeds) for job in jobs]
    return 0 if all(runs <= count for count in counts) else max(runs, *counts)


def _for_replay(options: Options) -> Options:
    """Return the options of a run that mutates nothing. Like libFuzzer, it has no time limit."""
    return dataclasses.replace(options, budget_s=ENDLESS_S, parallel=1, plateau_s=None)


def selected(
    selections: tuple[str, ...],
    suites: tuple[str, ...],
    options: CodeOptions | None = None,
    warn: Callable[[str], object] = lambda line: print(line, file=sys.stderr),
    for_nodes: bool = False,
    mistakes: list[Mistake] | None = None,
) -> tuple[str, ...]:
    """Return the given selections, or else all targets, harnesses, functions and tests of the
    project.

    Paths and names of functions become the selections that run them, with `options`. Bad entries
    of the settings are added to `mistakes`. Without that list, they raise FarmError.
    """
    if SETTINGS_FILE in selections:
        _require_valid_settings()
    if not selections and not suites:
        with progress.phase("looking for the project's targets and tests"):
            parts = Parts(discover().collecting(mistakes), warn, options).default()
        selections = tuple(text for part in parts for text in part.selections)
        skipped: list[str] = []
        # If nothing else can run, the build reports the missing compiler.
        if not for_nodes and (usable := buildable(selections, skipped.append)):
            selections = tuple(usable)
            for line in skipped:
                warn(line)
    if not selections and not suites:
        if mistakes:
            raise NothingSelectedError(str(as_one_error(mistakes)))
        if broken := broken_targets(discover()):
            raise NothingSelectedError(str(broken[0].error))
        if applications := Parts().of(PartKind.APPLICATION):
            raise NothingSelectedError(
                f"nothing is selected, and the application {applications[0].name} has no entry: "
                f"if it has an OpenAPI document, name it, or add it to [{TABLE}]"
            )
        if language := language_at(project_root()):
            raise NothingSelectedError(
                "nothing is selected, and this project has no fuzz targets yet: `fuzz suggest` "
                f"shows what to test, and `fuzz new TARGET --language {language}` sets that up"
            )
        raise NothingSelectedError(
            "nothing is selected, and this project has no targets or packages: name a package "
            "(fuzz run mylib), a built-in target (fuzz run resp) or your Hypothesis tests (fuzz "
            "run tests/test_x.py), or create a target with fuzz new NAME"
        )
    named = (selection for text in selections for selection in with_settings(text, options))
    return (*named, *map(suite_of, suites))


def _require_valid_settings() -> None:
    """Raise the error for which a night has the job `pyproject.toml`."""
    mistakes: list[Mistake] = []
    registry = discover().collecting(mistakes)
    Parts(registry).of(PartKind.SUBJECT, PartKind.HARNESS)
    if mistakes:
        raise as_one_error(mistakes)
    for broken in broken_targets(registry):
        if broken.name == SETTINGS_FILE:
            raise broken.error


def optional(jobs: Sequence[Job]) -> frozenset[str]:
    """Return the names of the default jobs that run harnesses which the settings do not name."""
    return frozenset(job.name for job in jobs if is_discovered(job.selected))


def seed_of(given: int | str | None) -> int:
    """Return a small number as it is, the hash of anything else, and a random seed for None."""
    if given is None:
        return secrets.randbits(31)
    text = str(given)
    if text.isdecimal() and len(text) < 10:
        return int(text)
    return int.from_bytes(hashlib.sha256(text.encode()).digest()[:4], "little") >> 1


def needs_consent(job: Job) -> bool:
    """Return whether fuzzing would change a server that the settings do not name."""
    selected = job.selected
    if not selected.subject.changes or selected.subject.described is not None:
        return False
    address = selected.subject_name.partition("://")[2]
    return attached_servers.at(address, selected.found.name) is None


def _require_consent(jobs: Sequence[Job], consent: bool, warn: Callable[[str], None]) -> None:
    """Report what the run does to the user's servers. Raise FarmError if that is not allowed."""
    for job in {job.selected.subject_name: job for job in jobs}.values():
        name = job.selected.subject_name
        subject = job.selected.subject
        if not subject.changes:
            continue
        target = job.selected.found.name
        if needs_consent(job) and not consent:
            raise FarmError(
                f"{target}@{name}: a run {subject.changes}: allow it with --yes, or name the "
                f"server in pyproject.toml: [{TABLE}.NAME]"
            )
        warn(f"{short_form(f'{target}@{name}')}: this run {subject.changes}")
