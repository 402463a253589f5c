"""Turns the findings of a run's workers into the events that report its differences."""

from __future__ import annotations

import collections
import dataclasses
import pathlib
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.changes.hunks import Change
from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.engines.programs.differences import comparisons
from fuzzfarm.harness.engines.programs.differences.comparisons import (
    DifferingProgram,
    DiffTotals,
    Side,
)
from fuzzfarm.harness.events.events import (
    CrashFound,
    DifferenceFound,
    DiffFinished,
    Envelope,
    Event,
    Evidence,
    JobNotTested,
    JobRefused,
    RunFinished,
)
from fuzzfarm.harness.failures.fingerprint import crash_id
from fuzzfarm.harness.failures.security import security_reason
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.revisions.changed_code import location_of, statements
from fuzzfarm.harness.revisions.diff import confirmation, groups, intentions
from fuzzfarm.harness.revisions.diff.confirmation import Confirmed
from fuzzfarm.harness.revisions.diff.examples import SHOWN, TITLES, example_of
from fuzzfarm.harness.revisions.diff.groups import DiffGroup, program_of
from fuzzfarm.harness.revisions.diff.removals import difference_of
from fuzzfarm.harness.revisions.diff.subjects import ComparedSubjects
from fuzzfarm.harness.revisions.versions import Base
from fuzzfarm.harness.runs.run_status import FAILED
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.frontends.pyfunction.programs import outcomes
from fuzzfarm.targets.frontends.pyfunction.programs.operators import COPIERS
from fuzzfarm.targets.frontends.pyfunction.programs.program import COPY, Step
from fuzzfarm.targets.support import progress
from fuzzfarm.targets.support.errors import FarmError

CANDIDATES: Final = 5
"""The number of examples that are repeated for a group."""
MOST_GROUPS = 120
MOST_SLOW = 6
"""The numbers of groups that are confirmed, and of those among them that take seconds each."""
CRASHES, DIFFERENCES, NOTHING = FAIL_ON = ("crashes", "differences", "nothing")
_COUNTS: Final = ("compared", "reworded", "unstable", "invalid", "unconfirmed", "uncompared")


class ComparedJob(NamedTuple):
    """A job, with the means to run its two versions."""

    job: Job
    base: Side
    new: Side
    edited_tests: Sequence[str]


@dataclasses.dataclass(frozen=True)
class DiffReview:
    """The last stage of one `fuzz diff`."""

    home: Home
    base: Base
    change: Change
    jobs: Sequence[ComparedJob]
    lost: Sequence[tuple[str, str]]
    """The public names that are gone, each with a lost keyword or ""."""
    accepted: list[dict[str, Any]]
    fail_on: str
    began_s: float
    """The Unix time at which the command began."""
    subjects: ComparedSubjects
    _explained: set[str | None] = dataclasses.field(default_factory=set)
    """The jobs that have given their own reason for not being tested."""

    def __call__(self, events: Iterable[Envelope]) -> Iterator[Envelope]:
        """Yield the events of the run, with the differences before the last one."""
        deaths = collections.defaultdict(list)
        for envelope in events:
            event = envelope.event
            if isinstance(event, CrashFound) and event.kind in ("death", "hang"):
                deaths[(envelope.job or "").partition("#")[0]].append(event.crash)
            if isinstance(event, JobRefused | JobNotTested):
                self._explained.add(envelope.job)
            if isinstance(event, Evidence) and event.kind == Owed.STATEMENT:
                continue  # only the statements of compared programs count
            if isinstance(event, RunFinished):
                with progress.phase("confirming the differences"):
                    ending = [*self._ending(event, deaths)]
                for job, last in ending:
                    yield envelope._replace(job=job, event=last)
            else:
                yield envelope

    def _ending(
        self, end: RunFinished, deaths: dict[str, list[str]]
    ) -> Iterator[tuple[str | None, Event]]:
        found = list[tuple[Any, DifferenceFound]]()
        total = DiffTotals()
        for compared in self.jobs:
            job = compared.job.name
            findings, tally = comparisons.read(pathlib.Path(compared.job.comparison))
            findings += self._of_deaths(deaths[job])
            try:
                found += self._confirmed(compared, findings, tally)
            except FarmError as error:
                cause = f"the differences cannot be confirmed: {error}"
                yield job, JobNotTested("ended", cause, "")
            if not tally.counts["compared"] and job not in self._explained:
                yield job, JobNotTested("undecided", "no program ran on both versions", "")
            for field in dataclasses.fields(total):
                getattr(total, field.name).update(getattr(tally, field.name))
        total.counts["compared"] += self.subjects.inputs
        total.reached.update(self.subjects.reached)
        yield None, Evidence(Owed.STATEMENT, tuple(map(str, total.reached)), True, "")
        ordered = [event for _, event in sorted(found, key=lambda pair: pair[0])]
        # A package's search may have found the same difference, and knows if it is intended.
        known = {event.difference for event in ordered}
        ordered += (event for event in self.subjects.found if event.difference not in known)
        ordered += (difference_of(*lost, self.accepted) for lost in self.lost)
        unique: dict[str, DifferenceFound] = {}
        for event in sorted(ordered, key=lambda event: event.status != "new"):
            unique.setdefault(event.difference, event)
        intended = {event.hunks[0]: event for event in ordered if event.status == "intended"}
        for event in unique.values():
            if event.status == "new" and event.hunks[0] in intended:
                yield None, event._replace(intended_part=intended[event.hunks[0]].difference)
            else:
                yield None, event
        yield None, self._extent(total)
        new = [event for event in unique.values() if event.status == "new"]
        failing = {CRASHES: [event for event in new if event.is_crash], DIFFERENCES: new}
        if failing.get(self.fail_on):
            end = end._replace(exit_code=FAILED)
        yield None, end

    def _of_deaths(self, crashes: Sequence[str]) -> Iterator[DifferingProgram]:
        """Yield the programs that have ended a worker, which could not compare them."""
        for crash in (store.load(self.home, name) for name in dict.fromkeys(crashes)):
            direction = outcomes.HANG if crash.kind == "hang" else outcomes.CRASH
            text = crash.data.decode(errors="surrogatepass")
            finding = DifferingProgram(
                text, direction, crash.example.failure.type, (), crash=crash.id
            )
            if program_of(finding).steps:
                yield finding

    def _confirmed(
        self, compared: ComparedJob, findings: Sequence[DifferingProgram], tally: DiffTotals
    ) -> Iterator[tuple[Any, DifferenceFound]]:
        """Yield each group that has an example which repeats, after a key for its position."""
        found = groups.groups_of(_with_evidence(findings, compared), tally.agreeing, self.change)
        slow = 0
        chosen = []
        for group in found[:MOST_GROUPS]:
            if group.direction not in (outcomes.HANG, outcomes.SLOWER):
                chosen.append((group, (groups.unlike(group.members, CANDIDATES), SHOWN)))
            elif (slow := slow + 1) <= MOST_SLOW:  # the smallest may be too fast to count
                chosen.append((group, ([*group.members[:2], *group.members[2:][-1:]], 1)))
        tally.counts["unconfirmed"] += len(found) - len(chosen)
        sides = (compared.base, compared.new)
        log = pathlib.Path(compared.job.comparison, "log.txt")
        repeated = confirmation.confirmed(
            [wanted for _, wanted in chosen], sides, tally.aliases, log
        )
        for (group, _), shown in zip(chosen, repeated, strict=True):
            if not shown:
                tally.counts["unstable"] += 1
            else:
                event = self._event(compared.job, group, shown)
                yield (event.status != "new", not event.is_crash, group.order), event

    def _event(
        self, job: Job, group: DiffGroup, shown: Sequence[tuple[DifferingProgram, Confirmed]]
    ) -> DifferenceFound:
        first, confirmed = shown[0]
        direction = confirmed.difference.direction
        name = program_of(first).steps[-1].name
        cause = group.cause.digest if group.cause else name
        kind = direction, group.message
        # A group that was accepted as a whole stays so when a test comes to expect a part of it.
        whole = direction, group.message.removesuffix(groups.UNTESTED).strip()
        if any(intentions.is_accepted(self.accepted, each, cause) for each in (kind, whole)):
            status = "accepted"
        else:
            status = "intended" if group.is_intended else "new"
        crash, is_private = self._stored(job, first.crash)
        return DifferenceFound(
            difference=intentions.id_of(kind, cause),
            direction=direction,
            message=group.message,
            title=TITLES[direction].format(_subject_of(program_of(first).steps[-1])),
            status=status,
            location=location_of(group.cause) if group.cause else "",
            hunks=tuple(dict.fromkeys((cause, *(hunk.digest for hunk in group.shared)))),
            examples=tuple(example_of(program_of(finding), found) for finding, found in shown),
            doubt=first.doubt,
            is_crash=bool(first.crash) or direction == outcomes.HANG,
            crash=crash,
            is_private=is_private or confirmed.after.errors[:1] == [confirmation.ENDED],
            found_s=round(
                max(min(member.time_s for member in group.members) - self.began_s, 0.0), 1
            ),
        )

    def _stored(self, job: Job, name: str) -> tuple[str, bool]:
        """Return the ID of a stored crash, given it or a fingerprint, and whether it is private."""
        target = job.selected.found.name
        if not name.startswith("crash-"):
            name = crash_id(target, job.package, name)
        if not self.home.crash(name).is_dir():
            return "", False
        example = store.load(self.home, name).example
        return name, bool(example.has_secret or security_reason(example.failure, target))

    def _extent(self, total: DiffTotals) -> DiffFinished:
        hunks = self.change.hunks
        counts = total.counts
        reached = {self.change.focus.points[index] for index in total.reached}
        own = {point for hunk in hunks for point in hunk.own}
        unreached = [where for where, has_run in statements(self.change, reached) if not has_run]
        return DiffFinished(
            self.base.name,
            len(hunks),
            len(own),
            len(own & reached),
            tuple(unreached),
            tuple(sorted(total.callables)),
            tuple(sorted(name for name, keyword in self.lost if not keyword)),
            **{name: counts[name] for name in _COUNTS},
        )


def _with_evidence(
    findings: Sequence[DifferingProgram], compared: ComparedJob
) -> Sequence[DifferingProgram]:
    """Return the findings, each with only those of its tests that do not pass on the base."""
    if not any(finding.expected_by for finding in findings):
        return findings
    passing = intentions.passing_on_base(compared.job, compared.base, compared.edited_tests)
    return [
        finding._replace(expected_by=sorted(set(finding.expected_by) - passing))
        for finding in findings
    ]


def _subject_of(step: Step) -> str:
    """Return the words for a step in a title."""
    name = step.name.partition(":")[2]
    if step.kind == COPY:
        name = name.rpartition(".")[0]
    if "()" in name:
        name = f"a callable from {name.partition('()')[0]}"
    if step.kind == COPY:
        return f"{COPIERS[step.attribute].title} {name}"
    return name
