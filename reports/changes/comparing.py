"""Compares each night with the one before it."""

from __future__ import annotations

import bisect
import collections
import contextlib
import dataclasses
import itertools
import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.cause_groups.groups import Group, groups_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.events import PRIVATE
from fuzzfarm.harness.output import trends
from fuzzfarm.harness.output.job_names import full_name
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.reports.aliases import Aliases
from fuzzfarm.reports.changes.nights import Night, divided, finished_lanes, jobs_of, without_lane
from fuzzfarm.reports.changes.records import BugChange, ChangeKind, JobTrend, NightChanges, Tonight
from fuzzfarm.reports.fold import LoggedRun
from fuzzfarm.reports.journals import folded, journals
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.decisions import accepted_of

TRIAGE_S: Final = 15 * 60
"""The time after a night in which the results of verifying and minimizing still belong to it."""
_TICK_S: Final = 0.001
"""The precision of the times in an event log."""


@dataclasses.dataclass(slots=True)
class _GroupStates:
    """The evidence of one night about the members of a group."""

    is_open: dict[str, bool] = dataclasses.field(default_factory=dict)
    fixed_by_day: set[str] = dataclasses.field(default_factory=set)
    """The members whose fix was verified before the night began."""


def latest(
    home: Home, tonight: Tonight, crashes: Sequence[Crash] | None = None
) -> NightChanges | None:
    """Return the changes of one night, or None if it has no readable run and misses no job.

    `crashes` are those of the state directory, if the caller has read them already.
    """
    if crashes is None:
        crashes = [crash for crash in store.crashes(home) if isinstance(crash, Crash)]
    aliases = Aliases(crashes)
    runs = [aliases.follow(folded(path, 1)) for path in journals(home).values()]
    accepted: Collection[str] = ()
    with contextlib.suppress(FarmError):  # the commands that apply decisions report this
        accepted = accepted_of(crashes) if crashes else ()
    nights = by_night(runs, groups_of(home, crashes), accepted, tonight)
    return nights[-1] if nights else None


def by_night(
    runs: Sequence[LoggedRun],
    groups: Sequence[Group],
    accepted: Collection[str],
    tonight: Tonight,
    *,
    is_public: bool = False,
) -> list[NightChanges]:
    """Return the changes of each night up to `tonight`, oldest first.

    With `is_public`, they reveal nothing about crashes outside `groups`.
    """
    nights = divided(runs, tonight.runs)
    changes = [NightChanges(night, trends=[*_trends(night)]) for night in nights]
    if nights:
        lifetimes = Lifetimes(run for night in nights for run in night.runs)
        borders_s = _borders_s(nights)
        for group in groups:
            _add_group(changes, group, _states(group, lifetimes, nights, borders_s), accepted)
    if not is_public:
        _add_private(changes)
    before: set[str] = set()
    for count, current in enumerate(changes, 1):
        night = current.night
        for run in night.runs:
            gaps = _not_tested(run, before, is_public=is_public)
            current.not_tested |= gaps
            current.lacks_only_jobs &= gaps.keys() <= _job_names(run)
        if night.runs[0].name in tonight.runs:
            current.not_tested |= tonight.missing
            return changes[:count]
        if night.is_partial:
            continue
        jobs = set(map(full_name, night.jobs))
        for job in sorted(before - jobs):
            current.not_tested.setdefault(job, "ran earlier, but has not run again")
        before = jobs
    if tonight.missing:
        empty = NightChanges(Night([]), not_tested={**tonight.missing})
        if changes:
            empty.open_bugs, empty.open_crashes = changes[-1].open_bugs, changes[-1].open_crashes
        return [empty]
    return [] if tonight.runs else changes


def _borders_s(nights: Sequence[Night]) -> list[float]:
    """Return the time after which events belong to each night. The last night has no end."""
    borders_s = [nights[0].start_s - _TICK_S]
    for earlier, night in itertools.pairwise(nights):
        borders_s.append(min(earlier.end_s + TRIAGE_S, night.start_s - _TICK_S))
    # Another run may have begun in the middle of a known night, which keeps its events.
    return [*itertools.accumulate(reversed(borders_s), min)][::-1]


def _states(
    group: Group, lifetimes: Lifetimes, nights: Sequence[Night], borders_s: Sequence[float]
) -> dict[int, _GroupStates]:
    """Return the evidence by night. Night -1 is the past, and `len(nights)` is the coming one."""
    states = collections.defaultdict[int, _GroupStates](_GroupStates)
    for crash in group.members:
        index = -1
        for mark in lifetimes.marks(crash):
            index = max(index, bisect.bisect_left(borders_s, mark.time_s) - 1)
            if not mark.is_open and 0 <= index < len(nights):
                # A fix must not change the night in which the crash has failed.
                if _has_failed(crash, nights[index], mark.time_s):
                    index += 1
                if index < len(nights) and mark.time_s < nights[index].start_s:
                    states[index].fixed_by_day.add(crash.id)
            states[index].is_open[crash.id] = mark.is_open
    return states


def _has_failed(crash: Crash, night: Night, before_s: float) -> bool:
    return any(crash.id in run.crash_jobs and (run.last_s or 0.0) < before_s for run in night.runs)


def _add_group(
    changes: Sequence[NightChanges],
    group: Group,
    states: dict[int, _GroupStates],
    accepted: Collection[str],
) -> None:
    likely = [crash.id for crash in group.members if not (crash.doubt or crash.id in accepted)]
    nothing = _GroupStates()
    is_open = states.get(-1, nothing).is_open
    for index, night in enumerate(changes):
        own = states.get(index, nothing)
        after = own.is_open
        if night is changes[-1]:  # the latest night also reports what has happened since
            after = after | states.get(index + 1, nothing).is_open
        if after:
            # A fix that was verified by day must not cancel out the bug's return in the night.
            back = {crash: False for crash in own.fixed_by_day & is_open.keys() if after[crash]}
            night.bugs += _group_changes(group, is_open | back, after, accepted)
            was_open = any(map((is_open | own.is_open).get, likely))
            is_open = is_open | after
            if was_open and not any(map(is_open.get, likely)):
                night.fixed_since += 1
        if open_crashes := [*filter(is_open.get, likely)]:
            night.open_bugs += 1
            night.open_crashes += len(open_crashes)


def _group_changes(
    group: Group, before: dict[str, bool], after: dict[str, bool], accepted: Collection[str]
) -> Iterator[BugChange]:
    """Yield the changes of a group, given whether its members were open before and after."""
    known = next((crash.id for crash in group.members if before.get(crash.id)), "")

    def change(kind: ChangeKind, crashes: Sequence[Crash]) -> BugChange:
        ids = tuple(crash.id for crash in crashes)
        first = crashes[0]
        return BugChange(kind, ids, first.title, first.example.witness.selection, known)

    new = []
    returned = []
    fixed = []
    for crash in group.members:
        if crash.id not in after or before.get(crash.id) == after[crash.id]:
            continue
        if not after[crash.id] and crash.state != "allowed":
            fixed.append(crash)
        if crash.id in accepted:
            continue
        if crash.id not in before:
            new.append(crash)
        elif after[crash.id]:
            returned.append(crash)
    if returned:
        yield change(ChangeKind.RETURNED, returned + new)
    elif new:
        yield change(ChangeKind.JOINED if known else _kind_of_new(new), new)
    if fixed:
        yield change(ChangeKind.FIXED, fixed)


def _kind_of_new(crashes: Sequence[Crash]) -> ChangeKind:
    if all(crash.doubt for crash in crashes):
        return ChangeKind.POSSIBLE
    if all(crash.example.tries and not crash.example.failed for crash in crashes):
        return ChangeKind.FLAKY
    return ChangeKind.NEW


def _add_private(changes: Sequence[NightChanges]) -> None:
    """Add the crashes of which a public repository keeps only the IDs in its event logs."""
    known: set[str] = set()
    for current in changes:
        jobs = {
            crash: without_lane(next(iter(run.crash_jobs[crash]), ""))
            for run in current.night.runs
            for crash, found in run.crashes.items()
            if found.kind == PRIVATE and not found.accepted
        }
        current.private_crashes = len(jobs)
        for crash in sorted(jobs.keys() - known):
            title = "a possible security bug, whose details are withheld"
            current.bugs.append(BugChange(ChangeKind.PRIVATE, (crash,), title, jobs[crash]))
        known.update(jobs)


def _trends(night: Night) -> Iterator[JobTrend]:
    for run in night.runs:
        for job, lanes in finished_lanes(run).items():
            if trend := trends.of_lanes(lanes):
                yield JobTrend(job, max(lane.edges for lane in lanes), trend)


def _job_names(run: LoggedRun) -> set[str]:
    """Return the shown names of the jobs that a run has planned or left out."""
    owed = (item["name"] for item in run.items if item["kind"] == Owed.JOB)
    return {full_name(without_lane(name)) for name in (*run.jobs, *owed)}


def _not_tested(run: LoggedRun, ran_before: Collection[str], *, is_public: bool) -> dict[str, str]:
    """Return the reason for each gap in a run. `ran_before` has the previous night's jobs."""
    reasons = {}
    for item in run.items:
        name = full_name(item["name"])
        is_job = item["kind"] == Owed.JOB
        # A job that nobody requested, and that has never run, is no news.
        is_expected = item["exit_code"] or (is_job and (item["job"] or name in ran_before))
        # The account may name a sensitive crash, or quote its output.
        if is_expected and not item["tested"] and (is_job or not is_public):
            reasons[name] = "see the run's summary" if is_public else item["detail"]
    for name, job in run.jobs.items():
        if reason := job.not_tested or job.refused:
            reasons[full_name(without_lane(name))] = reason
    if run.finished is None:
        for name in run.jobs or [run.name]:
            reasons.setdefault(full_name(without_lane(name)), "the run is active or was killed")
    elif run.finished.exit_code not in (0, 1) and not reasons:
        reasons[f"a part of run {run.name}"] = f"it exited with code {run.finished.exit_code}"
    return reasons


# A crash's history needs both the event logs and its stored replays. Logs expire and miss
# `triage verify`, and a crash stores only its latest replays.
class StateChange(NamedTuple):
    """The state of a crash from a Unix time on."""

    time_s: float
    is_open: bool


class Lifetimes:
    """An index of all that the event logs record about each crash."""

    def __init__(self, runs: Iterable[LoggedRun]) -> None:
        self._marks = collections.defaultdict[str, list[StateChange]](list)
        self._failed_s = collections.defaultdict[str, list[float]](list)
        self._owed_s = collections.defaultdict[str, list[float]](list)
        self._finders = collections.defaultdict[str, set[str]](set)
        self._job_starts_s = collections.defaultdict[str, list[float]](list)
        self._spans_s: list[tuple[float, float]] = []
        self._of_base: set[str] = set()
        for run in runs:
            self._add(run)

    def _add(self, run: LoggedRun) -> None:
        time_s = run.last_s or 0.0
        for job in jobs_of(run):
            self._job_starts_s[job].append(run.first_s or 0.0)
        for crash, jobs in run.crash_jobs.items():
            self._failed_s[crash].append(time_s)
            self._finders[crash].update(map(without_lane, jobs))
        for item in run.items:
            if item["kind"] == Owed.OPEN_CRASH:
                self._owed_s[item["name"]].append(time_s)
        if end := run.finished:
            self._spans_s.append((run.first_s or 0.0, time_s))
            self._of_base.update(end.old_crashes)
            for crash in (*end.fixed_crashes, *end.regressed_crashes):
                self._marks[crash].append(StateChange(time_s, crash in end.regressed_crashes))

    def marks(self, crash: Crash) -> list[StateChange]:
        """Return the states of a crash in order, from its discovery to its present state."""
        failed_s = [*self._failed_s[crash.id], *(seen.first_s for seen in crash.runs.values())]
        failed_s += (trial.time_s for trial in crash.trials.values() if trial.failed)
        found = StateChange(-math.inf if crash.id in self._of_base else min(failed_s), True)
        marks = [found, *sorted(mark for mark in self._marks[crash.id] if mark > found)]
        fixed_s = self._unlogged_fix_s(crash, marks, failed_s)
        if fixed_s is not None:
            marks = sorted([*marks, StateChange(fixed_s, False)])
        # No run reports the return of a flaky or accepted crash, or one that `triage verify` saw.
        fixes_s = [mark.time_s for mark in marks if not mark.is_open]
        for fix_s, next_s in itertools.pairwise([*fixes_s, math.inf] if crash.is_open else fixes_s):
            if again_s := [time_s for time_s in failed_s if fix_s <= time_s < next_s]:
                marks.append(StateChange(min(again_s), True))
        marks.sort()
        while crash.is_open and not marks[-1].is_open:
            marks.pop()  # further replays did not confirm the fix
        return marks

    def _unlogged_fix_s(
        self, crash: Crash, marks: list[StateChange], failed_s: list[float]
    ) -> float | None:
        """Return the time at which a crash was last closed, if no event log has that."""
        if crash.state != "regressed" and (crash.is_open or not marks[-1].is_open):
            return None
        passes_s = [trial.time_s for trial in crash.trials.values() if not trial.failed]
        passed_s = crash.gap.time_s if crash.gap and crash.gap.is_allowed else max(passes_s)
        evidence_s = (*failed_s, *self._owed_s[crash.id])
        open_s = max((time_s for time_s in evidence_s if time_s < passed_s), default=min(failed_s))
        if not crash.is_open:
            open_s = max(open_s, marks[-1].time_s)
        elif any(not mark.is_open and mark.time_s >= open_s for mark in marks):
            return None
        # A run that neither owed nor found the crash shows that it was fixed before. The pass is
        # then only one of the replays that follow each change of the code.
        jobs = {crash.example.witness.selection, *self._finders[crash.id]}
        starts_s = (start_s for job in jobs for start_s in self._job_starts_s[job])
        was_skipped = any(open_s < start_s <= passed_s for start_s in starts_s)
        is_in_run = any(start_s <= passed_s <= end_s for start_s, end_s in self._spans_s)
        if was_skipped or is_in_run or passed_s <= open_s:
            return math.nextafter(open_s, math.inf)
        return passed_s
