"""Plans and runs `fuzz diff`."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import pathlib
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from fuzzfarm.harness.changes.hunks import Change, change_of
from fuzzfarm.harness.diff import confirmation, intentions, versions
from fuzzfarm.harness.diff.review import Compared, Review
from fuzzfarm.harness.diff.versions import Base, Pair
from fuzzfarm.harness.events.events import Envelope, RunFinished
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs import recordings
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.output.listeners import Sink
from fuzzfarm.harness.planning.options import Options, new_name
from fuzzfarm.harness.planning.planning import Plan, planned, selected
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.protocol import comparisons
from fuzzfarm.harness.protocol.comparisons import Side
from fuzzfarm.harness.runs.execution import execute, execute_elsewhere, interrupted_events
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.pyfunction import package_names
from fuzzfarm.targets.frontends.pyfunction.seeds.files import is_test
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.inventory.file_kinds import Kind, kind_of
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import front_ends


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

    def run(self, sinks: Sequence[Callable[[], Sink]]) -> int:
        """Compare the versions, send the events to the sinks, and return the exit code."""
        accepted, pairs = intentions.accepted(), self._pairs()
        changed = versions.changed_files(self.base)
        change = _change(pairs, changed)
        with temporary_folder("fuzzfarm-diff-") as scratch:
            change.focus.write(scratch / "focus.json")
            jobs = [*self._prepared(_touched(pairs, change), changed, scratch)]
            review = Review(
                self.home, self.base, change, jobs, accepted, self.fail_on, self.began_s
            )
            if not jobs:
                return self._without_jobs(review, sinks)
            request = dataclasses.replace(self.request, selections=[it.job.name for it in jobs])

            def make(*arguments: Any) -> tuple[list[Job], list[str]]:
                lanes = max(1, arguments[4] // len(jobs))
                found = (
                    dataclasses.replace(it.job, lane=n + 1) for it in jobs for n in range(lanes)
                )
                return [*found], []

            with planned(request, self.command, self.warn, make) as plan:
                return execute(plan._replace(review=review), sinks)

    def _pairs(self) -> list[Pair]:
        """Return the selected packages that the base has, too. Raise FarmError if there is none."""
        jobs, _ = make_jobs(self._selections(), discover(names=["pyfunction"]), self.home, (), 1)
        pairs = [Pair(it, self.base) for it in jobs]
        if not any(it.locations for it in pairs):
            names = ", ".join(it.selected.subject.instrument[0] for it in jobs)
            raise MissingError(f"{self.base.name} does not have {names}: name a later base")
        return [it for it in pairs if it.locations]

    def _selections(self) -> list[str]:
        found = []
        for text in (it for one in self.request.selections for it in self.base.like(one)):
            texts = package_names.recognize(text, {}) or selected((text,), ())
            if not all(front_ends.of(it).generates_calls for it in texts):
                raise FarmError(
                    f"{text}: fuzz diff compares packages, modules, classes and functions: name "
                    "one of those, or use fuzz gate"
                )
            found += [it.replace("pyfunction:call@", "pyfunction:typed@") for it in texts]
        if self.base.checkout is None and not found:
            found = [it for one in self.base.modules() for it in package_names.recognize(one, {})]
            if not found:
                raise FarmError(
                    f"no package of {self.base.name} can be imported here: run this in its "
                    f"checkout, or name the newer release, as in fuzz diff {self.base.name} "
                    f"{self.base.name.partition('==')[0]}==VERSION"
                )
        found = found or [*package_names.own_packages(needs_metadata=False).values()]
        if not found:
            raise MissingError(
                "this project has no Python package to compare: name one after the base, as in "
                "fuzz diff main mylib"
            )
        return found

    def _prepared(
        self, pairs: Sequence[Pair], changed: dict[pathlib.Path, bytes], scratch: pathlib.Path
    ) -> Iterator[Compared]:
        """Yield the jobs with their recordings, once their bases are known to run."""
        for number, pair in enumerate(pairs):
            (folder := scratch / str(number)).mkdir()
            base = self._runnable(pair, folder, needs_build=versions.needs_build([*changed], pair))
            (folder / comparisons.BASE).write_text(json.dumps(base), encoding="utf-8")
            edited = intentions.edited_tests(pair, changed)
            (job,) = recordings.applied([pair.job], self.warn, edited)
            job.spec(folder).write(folder / "new-spec.json")
            job = dataclasses.replace(
                job, focus=str(scratch / "focus.json"), comparison=str(folder)
            )
            new = Side(str(job.environment.python), str(folder / "new-spec.json"))
            yield Compared(job, base, new)

    def _runnable(self, pair: Pair, folder: pathlib.Path, *, needs_build: bool) -> Side:
        """Return the base's side. It gets its own dependencies if it does not run with ours."""
        side = pair.side(folder)
        problem = "its compiled modules differ" if needs_build else _problem(side, folder)
        if problem:
            self.warn(f"running {self.base.name} with its own dependencies: {problem}")
            try:
                side = pair.apart(side, self.home)
                problem = _problem(side, folder)
            except MissingError as error:
                problem = str(error)
        if problem:
            raise MissingError(f"{self.base.name} cannot run: {problem}; name another base")
        return side

    def _without_jobs(self, review: Review, sinks: Sequence[Callable[[], Sink]]) -> int:
        options = Options(new_name(), (), 0.0, 0, 0, self.command)
        started = interrupted_events((), self.command, 0.0)[0]._replace(run=options.run)
        events: list[Envelope] = [started]
        events.append(started._replace(event=RunFinished("nothing-left", 0, (), (), (), 0.0)))
        plan = Plan(self.home, [], options, review=review)
        return execute_elsewhere(plan, lambda _: events, sinks)


def _problem(side: Side, folder: pathlib.Path) -> str:
    with contextlib.closing(confirmation.start(side, folder / "log.txt")) as version:
        try:
            version.answer()
        except FarmError as error:
            return str(error)
    return ""


def _change(pairs: Sequence[Pair], changed: dict[pathlib.Path, bytes]) -> Change:
    """Return the change of the packages, and of the data files outside them that they name."""
    before = {file: old for pair in pairs for file, old in pair.before().items()}
    inside, outside = {it.resolve() for it in before}, {}
    if checkout := pairs[0].base.checkout:
        paths = {it: it.relative_to(checkout.repository) for it in changed if it not in inside}
        is_data = {
            it: kind_of(path) is Kind.DATA and not is_test(path) for it, path in paths.items()
        }
        outside = {it: changed[it] for it in paths if is_data[it]}
    hunks, focus = change_of(before | outside, (it for pair in pairs for it in pair.code()))
    is_document = {it: it.file in outside or kind_of(it.file) is Kind.TEXT for it in hunks}
    return Change([it for it in hunks if it.points or not is_document[it]], focus)


def _touched(pairs: Sequence[Pair], change: Change) -> list[Pair]:
    """Return the pairs whose code has a hunk, or uses one."""
    files = {it.file.resolve() for it in change.hunks}
    files |= {pathlib.Path(it.file) for it in change.focus.points}
    return [
        pair
        for pair in pairs
        if any(it.is_relative_to(new.resolve()) for new in pair.locations for it in files)
    ]
