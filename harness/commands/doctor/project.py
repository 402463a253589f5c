"""Checks the project's settings, and everything that a run without a selection would fuzz."""

from __future__ import annotations

import concurrent.futures
import contextlib
import dataclasses
import pathlib
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.commands.doctor import servers, toolchains
from fuzzfarm.harness.engines.programs.recordings import of_few_tests
from fuzzfarm.harness.jobs import builder, recordings, single_task
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.prerequisites import Prerequisite, of_error
from fuzzfarm.targets.discovery import attached_servers, cluster_tables, requirements
from fuzzfarm.targets.discovery.own_code import short_form, suite_of
from fuzzfarm.targets.discovery.project_code import PartKind
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.frontends.cluster import describing as clusters
from fuzzfarm.targets.frontends.project_parts import Parts
from fuzzfarm.targets.support import deadlines, install_advice, progress
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.references import load

_LOAD_CHECK = "fuzzfarm.harness.workers.load_check"
LOAD_LIMIT_S: Final = deadlines.scaled(60.0)
LISTED_CHARACTERS: Final = 36
"""The room for names in a line that sums up several targets."""
SEPARATE_TESTS: Final = 8
"""The most test files that get a process each. More are collected together, to save minutes."""
_OTHER_TABLES: Final = {
    "nightly": "fuzzfarm.reports.nightly.jobs:settings",
    "distributed": "fuzzfarm.harness.distributed.settings:settings",
}
"""The functions that read the tables which a plain run ignores."""
_HEADINGS: Final = {
    PartKind.TARGET: "targets",
    PartKind.SUBJECT: "subjects",
    PartKind.HARNESS: "harnesses",
    PartKind.FUNCTION: "functions",
    PartKind.TESTS: "tests",
    PartKind.PACKAGE: "packages",
}


@dataclasses.dataclass(frozen=True, slots=True)
class _Outcome:
    """The result of loading one job. `Loaded` describes the texts."""

    error: FarmError | None = None
    failed_imports: str = ""
    unguided: str = ""
    uninspectable: Mapping[str, str] = dataclasses.field(default_factory=dict)
    failed_setup: str = ""
    """A Hypothesis test whose fixtures fail, with the error."""

    @property
    def problem(self) -> str:
        """The reason why a run of the job would end with exit code 3, or ""."""
        return self.failed_imports or self.failed_setup


def of_project(registry: Registry) -> tuple[list[Prerequisite], set[str]]:
    """Check all that the project around the working directory needs.

    Also return the names of the packages that its jobs require.
    """
    found = [
        Prerequisite(it.name, "broken", str(it.error), required=True) for it in registry.broken
    ]
    found += _of_tables()
    groups = _own_selections(registry, found)
    native: list[Selected] = []
    used: set[str] = set()
    for kind, texts in groups.items():
        jobs = _selected(texts, registry, found)
        found += _of_jobs(kind, jobs)
        found += toolchains.of_build_commands(jobs)
        used |= _packages_of(jobs)
        native += [job for job in jobs if front_ends.named(job.found.name).is_compiled]
    if _HEADINGS[PartKind.PACKAGE] not in groups:
        found += _of_other_packages(registry)
    found += toolchains.needed_by(native)
    found += _of_servers(registry, used)
    with _reporting("clusters", found):
        found += _of_clusters()
    # Each reader of a broken pyproject.toml reports the same error.
    first = {item.detail: item for item in reversed(found) if item.state != "ok"}
    used.update(item.what for item in found if item.state == "broken")  # an unguided Hypothesis
    return [item for item in found if first.get(item.detail, item) is item], used


def _packages_of(jobs: Sequence[Selected]) -> set[str]:
    required = (text for job in jobs for text in job.subject.requires)
    return {re.split(r"[^\w.-]", text)[0] for text in required}


def of_cluster_extra(*, required: bool = False) -> Prerequisite:
    """Report whether the extra `distributed` is installed, without the slow import of dask."""
    if version := requirements.installed("distributed"):
        return Prerequisite("--distribute", "ok", f"dask.distributed {version}", required=required)
    detail = "not found; runs on many machines need dask"
    return Prerequisite(
        "--distribute", "missing", detail, install_advice.for_extra("distributed"), required
    )


@contextlib.contextmanager
def _reporting(what: str, found: list[Prerequisite]) -> Iterator[None]:
    """Add the user's mistake in this block to `found`, so that the other checks still run."""
    try:
        yield
    except FarmError as error:
        found.append(of_error(what, error))


def _of_tables() -> list[Prerequisite]:
    found: list[Prerequisite] = []
    with _reporting("pyproject.toml", found):
        _, table = find_project(pathlib.Path.cwd()) or (None, {})
        for name in (name for name in _OTHER_TABLES if name in table):
            with _reporting(name, found):
                load(_OTHER_TABLES[name])()
        found += [of_cluster_extra(required=True)] if "distributed" in table else []
    return found


def _own_selections(registry: Registry, found: list[Prerequisite]) -> dict[str, list[str]]:
    """Return the selections of each kind of the project's code, and add mistakes to `found`."""

    def left_out(line: str) -> None:
        found.append(of_error("harnesses", FarmError(line.removeprefix("left out: "))))

    def mistaken(kind: PartKind, error: FarmError) -> None:
        if kind in _HEADINGS:  # servers and clusters have checks of their own
            found.append(of_error(_HEADINGS[kind], error))

    def unselected(line: str) -> None:
        found.append(Prerequisite("left out", "ok", line.removeprefix("left out: ")))

    groups: dict[str, list[str]] = {}
    project = Parts(registry, left_out, on_error=mistaken, on_unselected=unselected)
    parts = project.default()
    if applications := [part.name for part in project.of(PartKind.APPLICATION)]:
        detail = f"{_listed(applications)}; without an entry, only the gate tests them"
        found.append(Prerequisite("applications", "ok", detail, required=True))
    for part in parts:
        subjects = registry.found[part.name].target.subjects if part.kind is PartKind.TARGET else {}
        # A subject that takes an argument is checked through the entry of its server.
        if subjects and all(subject.argument for subject in subjects.values()):
            continue
        if part.kind in _HEADINGS:
            groups.setdefault(_HEADINGS[part.kind], []).extend(part.selections)
    tests = [part.name for part in parts if part.kind is PartKind.TESTS]
    if len(tests) > SEPARATE_TESTS and not any(" " in text for text in tests):
        groups["tests"] = [suite_of(" ".join(tests))]
    return groups


def _of_other_packages(registry: Registry) -> list[Prerequisite]:
    """Report the packages that a bare run leaves out, and that mostly fail to import."""
    parts = Parts(registry, on_error=lambda _kind, _error: None).of(PartKind.PACKAGE)
    jobs = _selected([text for part in parts for text in part.selections], registry, [])
    return [
        Prerequisite(_name(job), "broken", outcome.failed_imports)
        for job, outcome in zip(jobs, _outcomes(jobs), strict=True)
        if outcome.failed_imports
    ]


def _selected(
    texts: Sequence[str], registry: Registry, found: list[Prerequisite]
) -> list[Selected]:
    jobs: list[Selected] = []
    for text in texts:
        with _reporting(short_form(text), found):
            jobs += select([text], registry, suites=True)
    return jobs


def _of_jobs(kind: str, jobs: Sequence[Selected]) -> list[Prerequisite]:
    """Return one finding for all targets of a kind that are ready, and one for each other."""
    outcomes = _outcomes(jobs)
    failed = {
        _name(job): outcome.error or FarmError(outcome.problem)
        for job, outcome in zip(jobs, outcomes, strict=True)
        if outcome.error or outcome.problem
    }
    ready = [name for name in dict.fromkeys(map(_name, jobs)) if name not in failed]
    summary = [Prerequisite(kind, "ok", _listed(ready), required=True)] if ready else []
    unguided = sorted({outcome.unguided for outcome in outcomes} - {""})
    summary += (Prerequisite("hypothesis", "broken", detail) for detail in unguided)
    for job, outcome in zip(jobs, outcomes, strict=True):
        if _name(job) not in failed and front_ends.is_of_package(job.name):
            summary += _of_package(job, outcome)
    return [*summary, *(of_error(name, error) for name, error in failed.items())]


def _of_package(item: Selected, outcome: _Outcome) -> Iterator[Prerequisite]:
    """Report what a run of a package would leave out, and whether its tests can be recorded."""
    package = _name(item)
    if errors := outcome.uninspectable:
        name, reason = next(iter(errors.items()))
        more = f", and {len(errors) - 1:,} more" if len(errors) > 1 else ""
        yield Prerequisite(package, "broken", f"a run leaves out {name}, which {reason}{more}")
    if item.version:
        return
    recording = of_few_tests(recordings.request_of(_job(item)))
    for problem in recording.problems:
        yield Prerequisite(f"tests of {package}", "broken", problem)
    totals = recording.totals
    if totals and totals.passed and not recording.problems:
        detail = f"{totals.passed} of {totals.ran} tried tests pass: {totals.command}"
        yield Prerequisite(f"tests of {package}", "ok", detail, required=True)


@progress.phase("loading the project's code")
def _outcomes(jobs: Sequence[Selected]) -> list[_Outcome]:
    with concurrent.futures.ThreadPoolExecutor(len(host.cores())) as pool:
        return list(pool.map(_load, map(_job, jobs)))


def _job(item: Selected) -> Job:
    job = Job(item, Environment(pathlib.Path(sys.executable), None))
    with contextlib.suppress(FarmError):  # `_load` reports it
        job.sandbox()  # the first call sets up what all sandboxes share, which is not thread-safe
    return job


def _load(job: Job) -> _Outcome:
    """Import a job's Python code in a sandboxed process."""
    item = job.selected
    if line := requirements.complaint(item):
        return _Outcome(MissingError(line))
    # Building a native target or installing a pinned release would take minutes.
    if item.version or not job.usual_engine.is_python or item.check.needs_full_name:
        return _Outcome()
    if builder.own_build(item):
        return _Outcome()
    try:
        with temporary_folder("fuzzfarm-doctor-") as scratch:
            answer = single_task.run(job, [_LOAD_CHECK], [], scratch, LOAD_LIMIT_S)
    except FarmError as error:
        arguments = item.subject_name.partition("://")[2]
        is_long = len(arguments.split()) > SEPARATE_TESTS
        return _Outcome(
            type(error)(str(error).replace(f" {arguments}:", ":")) if is_long else error
        )
    except RuntimeError:  # the code under test can also end its process as a bug of ours would
        answer = None
    if answer is None:
        problem = f"its import crashes, or takes more than {LOAD_LIMIT_S:.0f} s"
        return _Outcome(FarmError(f"{problem}: a run of it shows the details"))
    return _Outcome(**answer)


def _name(item: Selected) -> str:
    if not item.found.built_in:
        return item.found.name
    name = short_form(item.name).partition(" -")[0]
    return f"{len(name.split())} test files" if len(name.split()) > SEPARATE_TESTS else name


def _listed(names: Sequence[str]) -> str:
    """Return as many names as fit into a line, and the number of the others."""
    count = len(names)
    while count > 1 and len(", ".join(names[:count])) > LISTED_CHARACTERS:
        count -= 1
    return ", ".join(names[:count]) + (f" and {len(names) - count} more" if names[count:] else "")


def _of_servers(registry: Registry, used: set[str]) -> list[Prerequisite]:
    """Check each server's command, settings and packages, and add the packages to `used`."""
    found = servers.of_servers()
    with _reporting("servers", found):
        for entry in attached_servers.entries().values():
            selection = f"{entry.target}@{entry.name}"
            with _reporting(selection, found):
                jobs = select([selection], registry, suites=True)
                found += toolchains.of_build_commands(jobs)
                requirements.require(jobs, everything=False)
                used |= _packages_of(jobs)
    return found


def _of_clusters() -> list[Prerequisite]:
    found: list[Prerequisite] = []
    for name in cluster_tables.tables()[1]:
        with _reporting(f"cluster {name}", found):
            found.append(servers.of_cluster(clusters.entry_named(name)))
    return [*found, servers.of_partitions()] if found else []
