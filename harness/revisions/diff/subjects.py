"""Compares the user's subjects of the built-in targets with the base, on those targets' inputs."""

from __future__ import annotations

import contextlib
import dataclasses
import math
import pathlib
import re
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.changes.hunks import Change, Hunk
from fuzzfarm.harness.events.events import DifferenceFound
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.planning.obligations import not_tested, was_tested
from fuzzfarm.harness.revisions.changed_code import location_of
from fuzzfarm.harness.revisions.diff import changed_words, examples, intentions, subject_versions
from fuzzfarm.harness.revisions.diff.subject_process import SubjectProcess
from fuzzfarm.harness.revisions.diff.subject_search import Search
from fuzzfarm.harness.revisions.diff.subject_versions import ChangedCall
from fuzzfarm.harness.revisions.versions import Base
from fuzzfarm.harness.runs.contracts import surveys
from fuzzfarm.harness.runs.run_status import NOT_TESTED
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.comparisons import Operation, Setup
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.harness.workers.protocol.surveys import SurveyAnswer
from fuzzfarm.targets.discovery import default_subjects
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.pyfunction.programs import outcomes
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.binaries import builds
from fuzzfarm.targets.toolkit.kinds import spelled

FURTHER_INPUTS: Final = 200
"""The number of mutations that each check adds to its examples and to the valid inputs."""
FAILURES: Final = (outcomes.CRASH, outcomes.HANG, outcomes.REJECTS)
"""The differences that fail a gate if their input is valid."""
_PART: Final = re.compile(r"\\x\w\w|\\.|\w+|\S")
_ANY_VALUE: Final = re.compile(r"\d+|(?<![\w\\])[A-Za-z](?!\w)")
"""A number or a single letter. Calls that differ only in these show the same thing."""
_DOUBT: Final = "it may be malformed"


def named(text: str, home: Home) -> list[list[Job]]:
    """Return the jobs of each of a selection's subjects that is the user's code."""
    if "@" not in text and text.partition(":")[0] not in default_subjects.entries():
        return []
    jobs, _ = make_jobs([text], discover(), home, (), 1)
    return surveys.by_subject(jobs)


def of_settings(home: Home, warn: Callable[[str], None]) -> list[list[Job]]:
    """Return the jobs of the project's subjects. A bad entry does not stop the other work."""
    found: list[list[Job]] = []
    try:
        for target, entries in default_subjects.entries().items():
            for entry in (entry for entry in entries if entry.is_code):
                found += named(f"{target}@{entry.subject}", home)
    except FarmError as error:
        warn(f"some subjects are not compared: {error}")
    return found


@dataclasses.dataclass
class ComparedSubjects:
    """The results of one `fuzz diff` for all subjects."""

    base: Base
    change: Change
    accepted: list[dict[str, Any]]
    untested_code: int
    """The exit code for a subject that cannot be compared."""
    budget_s: float = math.inf
    """The time that all builds of the base may take together."""
    built_s: float = 0.0
    """The part of that time which they have taken."""
    found: list[DifferenceFound] = dataclasses.field(default_factory=list)
    items: list[Item] = dataclasses.field(default_factory=list)
    jobs: set[str] = dataclasses.field(default_factory=set)
    inputs: int = 0
    reached: set[int] = dataclasses.field(default_factory=set)

    def compare(self, jobs: Sequence[Job], home: Home, focus: pathlib.Path) -> None:
        """Add the results of one subject. The folder of the file `focus` takes further files."""
        job = jobs[0]
        name = f"{job.selected.found.name}@{_name_of(job)}"
        try:
            with self.building():
                on_base = self._on_base(job, focus.with_name("release"))
        except FarmError as error:
            if job.selected.program is None and not isinstance(error, builds.BuildError):
                raise
            code = NOT_TESTED if isinstance(error, builds.BuildTimeoutError) else self.untested_code
            self.items.append(not_tested(Owed.JOB, name, str(error), code))
            return
        setup = setup_for(jobs, home, self.base.changes, self.change)
        with contextlib.ExitStack() as stack:
            base = stack.enter_context(contextlib.closing(SubjectProcess(on_base, setup)))
            setup = setup._replace(focus=str(focus), further=FURTHER_INPUTS)
            now = stack.enter_context(contextlib.closing(SubjectProcess(job, setup)))
            for version, process in (("the base", base), ("today's code", now)):
                if (survey := survey_of(process)) is None or survey.is_broken:
                    cause = "lacks it, ends its process or fails a trial call"
                    reason = f"{version} {cause}; see `fuzz gate`"
                    self.items.append(not_tested(Owed.JOB, name, reason, self.untested_code))
                    return
            search = Search(base, now)
            search.run()
            self.inputs += search.compared()
            self.reached.update(search.reached())
            changed = subject_versions.changed_calls(search)
        self.items.append(was_tested(Owed.JOB, name, "both versions got the target's inputs"))
        if search.early_end is not None:
            rest = f"the last inputs of {name}"
            self.items.append(not_tested(Owed.COMPARISON, rest, search.early_end.value))
        self.jobs.add(job.name)
        self.found += differences(jobs, changed, self.change, self.accepted)

    @contextlib.contextmanager
    def building(self) -> Iterator[float]:
        """Charge a block to the budget, end its builds in time, and yield the seconds left."""
        began_s = time.monotonic()
        left_s = max(self.budget_s - self.built_s, 0.0)
        try:
            with builds.until(began_s + left_s):
                yield left_s
        finally:
            self.built_s += time.monotonic() - began_s

    def _on_base(self, job: Job, scratch: pathlib.Path) -> Job:
        if self.base.changes is not None:
            return subject_versions.on_commit(job, self.base.changes)
        if job.selected.program is not None:
            raise FarmError("a program has no releases: name a commit or a tag as the base")
        described = job.selected.subject.described
        assert described is not None, "the user's code is always described"
        folders = (str(self.base.alone(scratch)), *described.folders)
        return subject_versions.from_folders(job, _name_of(job), folders)


def setup_for(jobs: Sequence[Job], home: Home, changes: Changes | None, change: Change) -> Setup:
    """Return the facts for the processes that compare a subject."""
    texts, numbers = changed_words.of_change(changes, change.focus)
    checks = [job.selected.check_name for job in jobs]
    return Setup(surveys.pool_of(jobs, home), checks, texts=texts, numbers=numbers)


def survey_of(process: SubjectProcess) -> SurveyAnswer | None:
    """Return the contract of one version, or None if that cannot be loaded."""
    reply = process.ask_one(Operation.CONTRACT)
    return None if reply is None else SurveyAnswer(*reply)


def differences(
    jobs: Sequence[Job],
    changed: Sequence[ChangedCall],
    change: Change,
    accepted: list[dict[str, Any]],
) -> Iterator[DifferenceFound]:
    """Yield one difference for the calls of a subject that change in the same way."""
    groups: dict[tuple[str, str], list[ChangedCall]] = {}
    for call in sorted(changed, key=_order):
        difference = call.found.difference
        groups.setdefault((difference.direction, difference.message), []).append(call)
    name = _name_of(jobs[0])
    _, _, qualname = name.partition(":")
    for (direction, message), all_calls in groups.items():
        is_valid = all_calls[0].is_valid
        calls = [call for call in all_calls if call.is_valid == is_valid]
        hunks = _causes(calls, change)
        # Without the hunks, accepting one difference would hide those of all later changes.
        digests = tuple(hunk.digest for hunk in hunks or change.hunks) or (name,)
        is_accepted = all(
            intentions.is_accepted(accepted, (direction, message), digest) for digest in digests
        )
        shown = [call.example for call in _distinct(calls)]
        if jobs[0].selected.program is not None or any(map(_is_machine, jobs)):
            shown = [*map(examples.without_tests, shown)]
        yield DifferenceFound(
            difference=intentions.id_of((direction, message), digests[0]),
            direction=direction,
            message=message,
            title=examples.TITLES[direction].format(qualname),
            status="accepted" if is_accepted else "new",
            location=location_of(hunks[0]) if hunks else "",
            hunks=digests,
            examples=tuple(shown),
            doubt="" if is_valid else _DOUBT,
            is_crash=direction in (outcomes.CRASH, outcomes.HANG),
            is_private=any(job.selected.check.sensitive for job in jobs),
        )


def _distinct(calls: Sequence[ChangedCall]) -> list[ChangedCall]:
    """Return the first calls that are more than an earlier one with further or other parts."""
    found: list[tuple[list[str], ChangedCall]] = []
    for call in calls:
        line = examples.one_line(call.example)
        shape = _PART.findall(_ANY_VALUE.sub("0", line))
        if not any(_is_subsequence(earlier, shape) for earlier, _ in found):
            found.append((shape, call))
        if len(found) == examples.SHOWN:
            break
    return [call for _, call in found]


def _is_subsequence(short: Sequence[str], long: Sequence[str]) -> bool:
    remaining = iter(long)
    return all(part in remaining for part in short)


def _is_machine(job: Job) -> bool:
    """Return whether a job's target shows histories, which need its virtual clock."""
    return any(check.is_state_machine for check in job.selected.found.target.checks.values())


def _name_of(job: Job) -> str:
    return user_code.split_options(spelled(job.selected.subject_name).argument)[0]


def _order(call: ChangedCall) -> tuple[bool, int, int]:
    urgency = outcomes.DIRECTIONS.index(call.found.difference.direction)
    return not call.is_valid, urgency, sum(map(len, call.code))


def _causes(calls: Sequence[ChangedCall], change: Change) -> list[Hunk]:
    """Return the hunks that the calls execute, beginning with those that most of them do."""
    reached = [{change.focus.points[index] for index in call.points} for call in calls]

    def count(hunk: Hunk) -> int:
        return sum(not points.isdisjoint(hunk.points) for points in reached)

    return sorted(filter(count, change.hunks), key=count, reverse=True)
