"""Plans a gate: its jobs, which of them the change affects, and what else it owes."""

from __future__ import annotations

import ast
import collections
import dataclasses
import math
import os
import pathlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.engines import server_digest
from fuzzfarm.harness.engines.python_program import outside_python
from fuzzfarm.harness.events.events import Compared, Event, LeftOut, Noticed, TargetChosen
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.failures.ownership import INSTALLED_FILE
from fuzzfarm.harness.jobs import builder
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.planning import obligations, planning
from fuzzfarm.harness.planning.obligations import not_tested
from fuzzfarm.harness.planning.options import Options, Sharing
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.revisions import upgrades
from fuzzfarm.harness.revisions.affected import Choice, choose
from fuzzfarm.harness.revisions.changed_code import ChangedCode
from fuzzfarm.harness.revisions.gate import base_commit, old_gaps
from fuzzfarm.harness.revisions.import_graph import ImportGraph
from fuzzfarm.harness.revisions.interfaces import ImportResults
from fuzzfarm.harness.revisions.versions import Base, Pair
from fuzzfarm.harness.runs.provenance.changed_sources import ChangedSources
from fuzzfarm.harness.runs.run_status import NOT_TESTED
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.discovery import default_subjects, harness_arguments, ignored, seed_settings
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.project_code import Part
from fuzzfarm.targets.discovery.project_targets import broken_targets
from fuzzfarm.targets.discovery.registry import Mistake, Registry, as_one_error, discover
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.frontends import tested_code
from fuzzfarm.targets.frontends.project_parts import DISCOVERED, Parts
from fuzzfarm.targets.support import git, progress
from fuzzfarm.targets.support.checkouts import DEPENDENCIES
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.file_kinds import is_compiled
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.kinds import spelled
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

_MANIFESTS: Final = ("Cargo.toml", "Cargo.lock", "go.mod", "go.sum")
_NAMED_BY_BINARIES: Final = (".rs", ".go", ".c", ".cc", ".cpp", ".cxx")
REASON: Final = "the change removes or renames this Hypothesis test"


class Gate:
    """The selections of one gate. Without any, they are all parts of the project."""

    @progress.phase("looking for the project's targets and tests")
    def __init__(
        self,
        changes: Changes,
        selections: tuple[str, ...],
        arguments: tuple[str, ...],
        warn: Callable[[str], None],
        deadline_s: float = math.inf,
    ) -> None:
        """Raise FarmError for a mistake in the selections, or if there is nothing to select."""
        self._changes = changes
        self._warn = warn
        self._deadline_s = deadline_s
        self._registry = discover()
        self._is_default = not selections
        self._named = selections or _built_in_targets(self._registry, changes)
        self._unusable: list[str] = []
        self._mistakes: list[Mistake] = []
        self._discovered = [] if self._named else Parts(self._registry).of(*DISCOVERED)
        self._failed: dict[Part, FarmError] = {}
        """The discovered parts that could not become jobs."""
        options = {harness_arguments.OPTION: arguments}
        try:
            texts = planning.selected(
                self._named, (), options, self._unusable.append, mistakes=self._mistakes
            )
        except planning.NothingSelectedError:
            if not self._discovered:
                raise
            texts = ()
        harness_arguments.require_use(arguments, texts)
        self.selections = texts
        self.added: frozenset[str] = frozenset()
        """After `plan`, the jobs that only the gate has."""

    @progress.phase("finding the code that the change affects")
    def plan(
        self, home: Home, options: Options, *, shares: bool = False
    ) -> tuple[Plan, list[Event], ChangedCode]:
        """Return the plan, the events that explain it, and the code that it tests.

        With `shares`, the jobs divide the executions among themselves.
        """
        usual = self._usual_jobs(home)
        added = self._added_jobs(home)
        jobs = [*usual, *added]
        if self._mistakes and not jobs:
            raise as_one_error(self._mistakes)
        choices = choose(
            [job.selected for job in jobs], self._registry.found.values(), self._changes
        )
        code = ChangedCode(self._changes, choices)
        sources = ChangedSources(self._changes, jobs, home)
        self.added = frozenset(job.name for job in added)
        choices = [self._narrowed(choice, code) for choice in choices]
        resting = frozenset(name for choice in choices if not choice.runs for name in choice.jobs)
        packages = [job for job in jobs if front_ends.is_of_package(job.name)]
        imports = self._imports(packages, choices, code)
        options = dataclasses.replace(
            options,
            resting=resting,
            is_required=self._is_required,
            sharing=_sharing(choices, code) if shares else None,
        )
        if self._is_default:
            has_others = len(packages) < len(jobs) or bool(self._failed)
            needed = [job for job in packages if not has_others and self._has_changed(job)]
            options = dataclasses.replace(
                options,
                optional=planning.optional(usual) | self.added,
                supplementary=frozenset(job.name for job in packages if job not in needed),
            )

        def conclude(results: obligations.Results) -> Iterator[Item]:
            yield from imports.items()
            ran = [job for job in jobs if job.name in results.jobs]
            yield from upgrades.uninstalled(self._changes, ran)
            of_sources = sources.items(results.jobs)
            if not any(item["exit_code"] for item in of_sources.values()):
                yield from stale_binaries([job.selected for job in ran], self._changes)
            yield from (it for file, it in of_sources.items() if file not in self._changes.files)
            yield from lost_tests(self._changes, results.tests)
            # A package that cannot run is excused only if another job has run.
            is_untested = (self.added & options.supplementary) - resting and not results.jobs
            for item in code.items(results, imports.imported, of_sources):
                if is_untested and item["kind"] == Owed.FILE and not item["tested"]:
                    item["exit_code"] = NOT_TESTED
                yield item

        prepared = self._prepared([*map(sources.observed, jobs)], resting, code, home)
        plan = Plan(home, prepared, options, conclude=conclude)
        plan = planning.with_project(plan, self._registry, is_whole=not self._named, is_strict=True)
        files = tuple(str(file.relative_to(self._changes.root)) for file in self._changes.files)
        opening: list[Event] = [Compared(self._changes.base, files, self._changes.unknown)]
        opening += (TargetChosen(choice.name, choice.runs, choice.why) for choice in choices)
        if not tested_code.is_projects(items := [job.selected for job in jobs]):
            opening += map(Noticed, tested_code.lines(items, "the gate tests"))
        return self._with_omissions(plan, code), opening, code

    def _usual_jobs(self, home: Home) -> list[Job]:
        """Return the jobs that `fuzz run` would have, too."""
        jobs: list[Job] = []
        if self.selections:
            lenient = self._registry.collecting(self._mistakes)
            jobs, missing = make_jobs(self.selections, lenient, home, (), 1)
            self._unusable += (f"left out: {line}" for line in missing)
        for job in jobs:
            seed_settings.require_folders(job.selected)
        broken = (f"left out: {target.name}: {target.error}" for target in self._registry.broken)
        for line in (*self._unusable, *broken):
            self._warn(line)
        # Bugs in third-party packages must not fail the gate.
        return [job for job in jobs if _is_own(job) or not self._is_default]

    def _added_jobs(self, home: Home) -> list[Job]:
        """Return a job for each package and application that is not selected anyway."""
        jobs = []
        for part in self._discovered:
            if part.selections[0] not in self.selections:
                try:
                    jobs += make_jobs(part.selections, self._registry, home, (), 1)[0]
                except FarmError as error:
                    if not _has_other_target(part.name):
                        self._failed[part] = error
        return jobs

    def _narrowed(self, choice: Choice, code: ChangedCode) -> Choice:
        """Return the choice for a job. An added one runs only for code that has really changed."""
        if not choice.runs or self.added.isdisjoint(choice.jobs) or code.touches(choice.files):
            return choice
        why = "its changes are unknown" if self._changes.unknown else "its code has not changed"
        return dataclasses.replace(choice, runs=False, why=why)

    def _imports(
        self, packages: Sequence[Job], choices: Sequence[Choice], code: ChangedCode
    ) -> ImportResults:
        imports = ImportResults()
        running = {name for choice in choices if choice.runs for name in choice.jobs}
        for job in packages:
            if self._changes.commit and (job.name in running or self._has_changed(job)):
                with temporary_folder("fuzzfarm-imports-") as scratch:
                    imports.check(Pair(job, Base.of_commit(self._changes)), code, scratch)
        return imports

    def _has_changed(self, package: Job) -> bool:
        """Return whether a package's own files may have changed."""
        pair = Pair(package, Base.of_commit(self._changes))
        return bool(self._changes.unknown) or any(map(pair.contains, self._changes.files))

    def _prepared(
        self, jobs: Sequence[Job], resting: frozenset[str], code: ChangedCode, home: Home
    ) -> list[Job]:
        """Return the jobs with their recordings, and with a focus on the changed lines."""
        focus = home.root / "focus.json"
        code.change.focus.write(focus)
        prepared = {job.name: job for job in jobs}
        running = [job for job in jobs if job.name not in resting]
        for job in planning.with_recordings(running, self._warn):
            is_steered = code.change.focus.points and _runs_in_worker(job)
            prepared[job.name] = dataclasses.replace(job, focus=str(focus) if is_steered else "")
        return [*prepared.values()]

    def _is_required(self, job: Job, error: str) -> bool:
        """Return whether the gate has no verdict without a discovered job that cannot be loaded."""
        if job.name in self.added:
            if _has_other_target(spelled(job.selected.subject_name).argument):
                return False
            self._warn(f"to pass without this application, add its name to {ignored.SETTING}")
            return True
        return base_commit.has_broken(self._changes, job, error, self._deadline_s)

    def _broken_targets(self) -> Iterator[Item]:
        """Yield the targets that cannot be loaded. One that the change adds counts, too."""
        broken = broken_targets(self._registry, () if self._is_default else self.selections)
        old = old_gaps.broken_targets(self._changes) if broken else ()
        for item in map(obligations.of_broken, broken):
            yield obligations.as_old(item) if item["name"] in old else item

    def _with_omissions(self, plan: Plan, code: ChangedCode) -> Plan:
        """Return the plan with the items for all that should have been among its jobs."""
        items = [*map(obligations.left_out, self._unusable), *self._broken_targets()]
        # These count even if the base has them too, or else the gate would pass for good.
        items += map(obligations.of_mistake, self._mistakes)
        project = ImportGraph(self._changes.root, locating.search_folders())
        for part, error in self._failed.items():
            if code.touches(project.reach([part.name.partition(":")[0]]).files):
                reason = f"{error}; or add the name to {ignored.SETTING}"
                items.append(obligations.not_tested(Owed.JOB, part.name, reason, NOT_TESTED))
        if self._changes.unknown:  # without a base, their old crashes would fail every change
            reason = "it runs only for known changes; fetch the base, or select it by name"
            items += (obligations.not_tested(Owed.JOB, name, reason) for name in sorted(self.added))
        if not (plan.jobs or self._failed):
            reason = "all of their subjects are third-party code; select them by name"
            items.append(obligations.not_tested(Owed.JOB, "the targets", reason, NOT_TESTED))
        has_unusable = bool(self._unusable or self._registry.broken)
        dropped = base_commit.dropped(self._changes, self._named, has_unusable=has_unusable)
        explained = {mistake.name.rpartition("@")[2] for mistake in self._mistakes}
        dropped = [name for name in dropped if name not in explained]
        reason = f"this ran on the base; if it is meant to stop, add the name to {ignored.SETTING}"
        items += (obligations.not_tested(Owed.JOB, name, reason, NOT_TESTED) for name in dropped)
        notes = (*plan.notes, LeftOut("target", tuple(dropped), reason)) if dropped else plan.notes
        return plan._replace(notes=notes, omitted=(*plan.omitted, *items))


def _sharing(choices: Sequence[Choice], code: ChangedCode) -> Sharing:
    untraced = (choice for choice in choices if not all(map(code.is_traced, choice.files)))
    jobs = frozenset(name for choice in untraced for name in choice.jobs)
    return Sharing(len(code.change.focus.points), jobs)


def _built_in_targets(registry: Registry, changes: Changes) -> tuple[str, ...]:
    """Return the built-in targets in fuzzfarm's own repository, and none in any other."""
    if not all(found.built_in for found in registry.found.values()):
        return ()
    return tuple(
        found.name
        for found in registry.found.values()
        if found.folder.is_relative_to(changes.root.resolve())
        and not INSTALLED_FILE.search(str(found.folder))  # the repository may hold its `.venv`
        and not found.target.on_purpose
        and not all(subject.argument for subject in found.target.subjects.values())
        and not all(check.needs_full_name for check in found.target.checks.values())
    )


def _has_other_target(application: str) -> bool:
    """Return whether the settings name an application as the subject of a target such as `path`."""
    entries = (entry for own in default_subjects.entries().values() for entry in own)
    names = (entry.subject.partition("://")[2] for entry in entries if entry.is_application)
    return application.partition("?")[0] in names


def _is_own(job: Job) -> bool:
    """Return whether a job that was selected by default tests the project's own code."""
    is_users = job.selected.is_users or job.selected.subject.is_application
    return job.is_reference or job.engine.capabilities.tests_project or is_users


def _runs_in_worker(job: Job) -> bool:
    engine = job.usual_engine
    return engine.is_python and (
        engine.capabilities.tests_project or not outside_python(job.selected)
    )


# pytest passes without a test that was removed, so that does not stop the gate. Reading the base's
# source is much faster than collecting its tests.
def lost_tests(change: Changes, tests: Iterable[str]) -> Iterator[Item]:
    """Yield an item for each lost test. `tests` are pytest's IDs of those that the gate has."""
    collected = collections.defaultdict[str, set[str]](set)
    for test in tests:
        file, _, name = test.partition("[")[0].partition("::")
        collected[file].add(name)
    for file in sorted(collected) if change.commit else ():
        # The IDs are relative to pytest's root, which may lie below that of the repository.
        for path in (it for it in change.files if str(it).endswith(f"/{file}") and it.is_file()):
            blob = f"{change.commit}:{path.relative_to(change.root)}"
            before = _tests_in(git.output_or_empty(change.root, "show", blob).lstrip("\ufeff"))
            for name in sorted(before - _tests_in(path.read_bytes()) - collected[file]):
                yield not_tested(Owed.TEST, f"{file}::{name}", REASON)


def _tests_in(source: str | bytes) -> set[str]:
    try:
        return set(_decorated(ast.parse(source).body))
    except (SyntaxError, ValueError, RecursionError):
        return set()


def _decorated(body: Iterable[ast.stmt]) -> Iterator[str]:
    for node in body:
        if isinstance(node, ast.ClassDef):
            yield from (f"{node.name}::{name}" for name in _decorated(node.body))
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            calls = (ast.unparse(it.func) for it in node.decorator_list if isinstance(it, ast.Call))
            if node.name.startswith("test") and any(it.split(".")[-1] == "given" for it in calls):
                yield node.name


# This covers the files that a binary need not name, such as lock files and headers. For all other
# sources, `provenance` finds out which binary they belong to.
def stale_binaries(selections: Sequence[Selected], changes: Changes) -> Iterator[Item]:
    """Yield an item for each subject without `build` whose binary cannot contain the change."""
    sources = [file for file in changes.files if _is_input(file.relative_to(changes.root))]
    if not sources:
        return
    newest = max(sources, key=_changed_s)
    unbuilt = (item for item in selections if item.command and not builder.own_build(item))
    for item in {(item.found.name, item.subject_name): item for item in unbuilt}.values():
        binaries = _binaries(item)
        # A command may name a third-party binary in addition to the one that was just built.
        if binaries and max(map(_changed_s, binaries)) < _changed_s(newest):
            name = short_form(f"{item.found.name}@{item.subject_name}")
            reason = (
                f"{os.path.relpath(binaries[0])} is older than {os.path.relpath(newest)}: add "
                '`build = "COMMAND"` to its entry in pyproject.toml, or build it before the gate'
            )
            yield obligations.not_tested(Owed.JOB, name, reason, NOT_TESTED)


def _is_input(file: pathlib.PurePath) -> bool:
    if file.suffix in _NAMED_BY_BINARIES or "tests" in file.parts:
        return False
    return is_compiled(file) or file.name in _MANIFESTS


def _binaries(item: Selected) -> list[pathlib.Path]:
    project = item.program.project if item.program else item.entry["project"]
    command = (*item.command, *item.entry.get("sidecar", ()))
    named = server_digest.binaries_of(ServerSettings("", project=project, command=command))
    return [file for file in named if set(file.relative_to(project).parts).isdisjoint(DEPENDENCIES)]


def _changed_s(file: pathlib.Path) -> float:
    """Return the time of a file's last change. A removal shows in the folder that had the file."""
    return next(path for path in (file, *file.parents) if path.exists()).stat().st_mtime
