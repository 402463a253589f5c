"""Plans and runs `fuzz diff`."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import math
import pathlib
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.engines.programs.differences import comparisons
from fuzzfarm.harness.engines.programs.differences.comparisons import Side
from fuzzfarm.harness.events.events import RunFinished
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.jobs import recordings
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.output.listeners import Sink
from fuzzfarm.harness.planning.obligations import Results, not_tested
from fuzzfarm.harness.planning.options import Options, new_name
from fuzzfarm.harness.planning.planning import Plan, planned, selected
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.revisions.affected import Choice, choose
from fuzzfarm.harness.revisions.changed_code import ChangedCode
from fuzzfarm.harness.revisions.diff import intentions, subjects
from fuzzfarm.harness.revisions.diff.review import NOTHING, ComparedJob, DiffReview
from fuzzfarm.harness.revisions.interfaces import ImportResults, has_callables, lost_names
from fuzzfarm.harness.revisions.versions import Base, Pair, start
from fuzzfarm.harness.runs.execution import execute, execute_elsewhere, interrupted_events
from fuzzfarm.harness.runs.run_status import FAILED, NOT_TESTED
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.discovery.own_code import names_target
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.pyfunction import package_names
from fuzzfarm.targets.support import progress
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.inventory.project_files import Inventory
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.binaries.builds import BuildError


@dataclasses.dataclass(frozen=True)
class Diff:
    """One command. `request` has its selections and its budget."""

    home: Home
    base: Base
    request: RunRequest
    fail_on: str
    command: str
    warn: Callable[[str], None]
    began_s: float = dataclasses.field(default_factory=time.time)

    @progress.phase("preparing both versions")
    def run(self, sinks: Sequence[Callable[[], Sink]]) -> int:
        """Compare the versions, send the events to the sinks, and return the exit code."""
        accepted = intentions.accepted()
        parsers, others = self._parsers()
        pairs = self._pairs(others, has_parsers=bool(parsers))
        changes = self.base.changes or Changes(project_root(), self.base.name)
        firsts = [*(pair.job for pair in pairs), *(jobs[0] for jobs in parsers)]
        choices = choose([job.selected for job in firsts], (), changes)
        elsewhere = {file: old for pair in pairs for file, old in pair.elsewhere().items()}
        code = ChangedCode(changes, choices, elsewhere)
        imports = ImportResults()
        without_callables: list[str] = []
        is_needed = bool(self.request.selections) or not pairs
        compared = subjects.ComparedSubjects(
            self.base,
            code.change,
            accepted,
            NOT_TESTED if is_needed else 0,
            self.request.budget_s or math.inf,
        )
        has_alternatives = len(pairs) > 1 and not self.request.selections

        def conclude(results: Results) -> Iterator[Item]:
            yield from imports.items(0 if self.fail_on == NOTHING else FAILED)
            yield from compared.items
            results = results._replace(jobs=frozenset((*results.jobs, *compared.jobs)))
            yield from code.items(results, imports.imported)
            for name in without_callables:
                reason = "it defines no public function or class of its own"
                yield not_tested(Owed.MODULE, name, reason, 0 if results.jobs else NOT_TESTED)

        with temporary_folder("fuzzfarm-diff-") as scratch:
            code.change.focus.write(scratch / "focus.json")
            for of_parser in parsers:
                if self._may_differ(of_parser[0], code, choices):
                    compared.compare(of_parser, self.home, scratch / "focus.json")
            jobs = []
            lost = self._lost_packages()
            touched = [pair for pair in pairs if _is_touched(pair, code, choices)]
            for number, pair in enumerate(touched):
                (folder := scratch / str(number)).mkdir()
                base = None
                if pair.locations:
                    base = self._runnable(pair, folder, compared)
                imports.check(pair, code, folder, base)
                if base is not None and pair.packages[0].name not in imports.broken:
                    lost += lost_names(pair, base, folder)
                    if has_alternatives and not has_callables(pair, folder):
                        without_callables.append(pair.packages[0].name)
                    else:
                        jobs.append(self._prepared(pair, base, folder))
            review = DiffReview(
                self.home,
                self.base,
                code.change,
                jobs,
                lost,
                accepted,
                self.fail_on,
                self.began_s,
                compared,
            )
            return self._compare(review, conclude, sinks, compared.built_s)

    def _compare(
        self,
        review: DiffReview,
        conclude: Callable[[Results], Iterator[Item]],
        sinks: Sequence[Callable[[], Sink]],
        built_s: float,
    ) -> int:
        jobs = [compared.job for compared in review.jobs]
        if not jobs:
            options = Options(new_name(), (), 0.0, 0, 0, self.command)
            started = interrupted_events((), self.command, 0.0)[0]._replace(run=options.run)
            wall_s = round(time.time() - self.began_s, 3)
            end = started._replace(
                event=RunFinished(StopReason.NOTHING_LEFT.stored(), NOT_TESTED, (), (), (), wall_s)
            )
            plan = Plan(self.home, [], options, on_events=review, conclude=conclude)
            return execute_elsewhere(plan, lambda _: [started, end], sinks)
        request = dataclasses.replace(self.request, selections=[job.name for job in jobs])

        def make(*arguments: Any) -> tuple[list[Job], list[str]]:
            lanes = range(1, max(1, arguments[4] // len(jobs)) + 1)
            return [dataclasses.replace(job, lane=lane) for job in jobs for lane in lanes], []

        with planned(request, self.command, self.warn, make) as plan:
            # A return that the base has too does not fail a comparison.
            options = dataclasses.replace(plan.options, records_returns=False)
            if request.budget_s is not None:
                options = dataclasses.replace(options, reserved_s=options.reserved_s + built_s)
            reviewed = plan._replace(
                options=options, on_events=review, conclude=conclude, owes_kept_inputs=False
            )
            return execute(reviewed, sinks)

    def _lost_packages(self) -> list[tuple[str, str]]:
        """Return the public packages that only the base has, unless some are selected."""
        checkout = self.base.checkout
        if checkout is None or self.request.selections:
            return []
        now = {package.name for package in Inventory(project_root()).code}
        before = Inventory(checkout.project).public_packages
        return [(package.name, "") for package in before if package.name not in now]

    def _parsers(self) -> tuple[list[list[Job]], list[str]]:
        """Return the jobs of each selected subject of a parser target, and the other selections."""
        if not self.request.selections:
            return subjects.of_settings(self.home, self.warn), []
        parsers = []
        others = []
        for text in self.request.selections:
            found = subjects.named(text, self.home) if names_target(text) else []
            parsers += found
            # One of the project's packages may have the name of a target.
            if not found or text in package_names.own_packages(needs_metadata=False):
                others.append(text)
        return parsers, others

    def _may_differ(self, parser: Job, code: ChangedCode, choices: Sequence[Choice]) -> bool:
        if parser.selected.program is not None:  # only changes of Python code are examined
            return any(choice.runs for choice in choices if parser.name in choice.jobs)
        if self.base.changes is None:
            return not set(self.base.modules()).isdisjoint(parser.selected.subject.instrument)
        return any(code.touches(choice.files) for choice in choices if parser.name in choice.jobs)

    def _pairs(self, texts: Sequence[str], *, has_parsers: bool) -> list[Pair]:
        """Return the selected packages. Raise FarmError if the base has none of them."""
        if self.request.selections and not texts:
            return []
        selections = self._selections(texts)
        if not selections:
            if has_parsers:
                return []
            raise MissingError(
                "this project has no Python package to compare: name one after the base, as in "
                "fuzz diff main mylib"
            )
        jobs, _ = make_jobs(selections, discover(names=["pyfunction"]), self.home, (), 1)
        pairs = [Pair(job, self.base) for job in jobs]
        if not any(pair.locations for pair in pairs):
            names = ", ".join(job.selected.subject.instrument[0] for job in jobs)
            raise MissingError(f"{self.base.name} does not have {names}: name a later base")
        return pairs

    def _selections(self, given: Sequence[str]) -> list[str]:
        found = []
        for text in (alike for name in given for alike in self.base.like(name)):
            texts = package_names.recognize(text, {}) or selected((text,), ())
            if not all(front_ends.of(selection).generates_calls for selection in texts):
                raise FarmError(
                    f"{text}: fuzz diff compares packages, modules, classes and functions, and "
                    "your own subjects of the parser targets: name one of those, or use fuzz gate"
                )
            found += [
                selection.replace("pyfunction:call@", "pyfunction:typed@") for selection in texts
            ]
        if self.base.changes is None and not found:
            found = [
                selection
                for one in self.base.modules()
                for selection in package_names.recognize(one, {})
            ]
            if not found:
                raise FarmError(
                    f"no package of {self.base.name} can be imported here: run this in its "
                    f"checkout, or name the newer release, as in fuzz diff {self.base.name} "
                    f"{self.base.name.partition('==')[0]}==VERSION"
                )
        return found or [*package_names.own_packages(needs_metadata=False).values()]

    def _prepared(self, pair: Pair, base: Side, folder: pathlib.Path) -> ComparedJob:
        """Return the job with its recording and its base."""
        (folder / comparisons.BASE).write_text(json.dumps(base), encoding="utf-8")
        edited = intentions.edited_tests(pair)
        (job,) = recordings.applied([pair.job], self.warn, edited)
        focus = folder.with_name("focus.json")
        job = dataclasses.replace(job, focus=str(focus), comparison=str(folder))
        return ComparedJob(job, base, pair.new_side(folder), edited)

    def _runnable(
        self, pair: Pair, folder: pathlib.Path, compared: subjects.ComparedSubjects
    ) -> Side:
        """Return the base's side. It gets its own dependencies if it does not run with ours."""
        side = pair.side(folder)
        try:
            with compared.building():
                side = pair.before_upgrades(side)
        except BuildError as error:
            raise MissingError(f"{self.base.name} cannot run: {error}") from None
        problem = "its compiled modules differ" if pair.needs_build else _problem(side, folder)
        if problem:
            self.warn(f"running {self.base.name} with its own dependencies: {problem}")
            try:
                with compared.building() as left_s:
                    side = pair.apart(side, self.home, left_s)
                problem = _problem(side, folder)
            except MissingError as error:
                problem = str(error)
        if problem:
            raise MissingError(f"{self.base.name} cannot run: {problem}; name another base")
        return side


def _problem(side: Side, folder: pathlib.Path) -> str:
    with contextlib.closing(start(side, folder / "log.txt")) as version:
        try:
            version.answer()
        except FarmError as error:
            return str(error)
    return ""


def _is_touched(pair: Pair, code: ChangedCode, choices: Sequence[Choice]) -> bool:
    """Return whether a job contains or uses something that has changed."""
    used = {file for choice in choices if pair.job.name in choice.jobs for file in choice.files}
    used.update(hunk.file for hunk in code.change.hunks if pair.contains(hunk.file))
    return code.touches(used) or pair.needs_build
