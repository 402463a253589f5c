"""Decides about an open issue that the stored crashes alone would never close.

A state directory may be that of a laptop or of one job of a matrix, so a missing crash shows
nothing by itself. A comment needs further evidence, and comes from the place that filed the issue.
"""

from __future__ import annotations

import dataclasses
import functools
import itertools
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.triage.github import filer, markers, roster
from fuzzfarm.triage.github.actions import Candidate, FilingRules
from fuzzfarm.triage.github.decisions import DAY_S, recorded
from fuzzfarm.triage.github.locked_issues import NO_COMMENT
from fuzzfarm.triage.github.threads import KnownIssues, Thread, ids, is_decided
from fuzzfarm.triage.github.unattended import notices, origin
from fuzzfarm.triage.github.unattended.evidence import LocalEvidence, RunAccount
from fuzzfarm.triage.github.unattended.notices import Notice, Obstacle

UNREPLAYED_S: Final = 7 * DAY_S
"""The time for which runs may go on without a verdict on a stored crash."""
SILENT_S: Final = 32 * DAY_S
"""The time without an occurrence after which no other machine is assumed to have a crash."""


def is_watched(thread: Thread) -> bool:
    """Return whether an issue is open, and is fuzzfarm's to maintain."""
    return thread.is_open and thread.is_ours and bool(thread.owners) and not is_decided(thread)


@dataclasses.dataclass(frozen=True)
class IssueReview:
    """The review of one watched issue, whose comments have been read."""

    thread: Thread
    view: KnownIssues
    evidence: LocalEvidence
    rules: FilingRules

    def notice(self) -> Notice | None:
        """Return the decision, or None if the stored crashes take care of the issue."""
        notice = self._decision()
        if notice and notice.comment and self.thread.is_locked:
            return dataclasses.replace(notice, comment="", why=f"{notice.why}; {NO_COMMENT}")
        return notice

    def _decision(self) -> Notice | None:
        unfixed = self._unfixed()
        dismissed = [name for name in unfixed if self._is_dismissed(name)]
        rest = [name for name in unfixed if name not in dismissed]
        if not rest:
            return self._dismissal(dismissed) if dismissed else None
        waiting = [name for name in rest if self._passes(name) < self.rules.close_after]
        if not waiting:
            if self._was_closed():
                return Notice(self.thread, rest[0], "someone reopened the issue")
            return notices.verified(self.thread, rest[0])
        obstacles = [found for name in waiting if (found := self._obstacle(name))]
        if len(obstacles) == len(waiting):
            notice = notices.unverified(self.thread, waiting[0], *obstacles[0])
            return dataclasses.replace(notice, comment="") if self._is_explained() else notice
        if any(map(self._stored, (*self.thread.owners, *roster.read(self.thread.body)))):
            return None
        return Notice(self.thread, waiting[0], "not verified: this state directory lacks the crash")

    def _was_closed(self) -> bool:
        """Return whether fuzzfarm's last step was a closing, which a locked issue cannot record."""
        if self._steps:
            return self._steps[-1].what == "closed"
        return self.thread.is_locked and self.thread.reason == "reopened"

    def _unfixed(self) -> list[str]:
        """Return one ID for each crash that keeps the issue open."""
        listed = roster.read(self.thread.body) or dict.fromkeys(sorted(self.thread.owners)[:1])
        others = (other for other in self.view.threads.values() if other.is_ours)
        moved = {name for other in others for name in other.owners - self.thread.owners}
        return [
            name
            for name, result in listed.items()
            if not (result and result.is_fixed) and name not in moved
        ]

    def _ids(self, name: str) -> frozenset[str]:
        """Return all IDs under which the issue has a crash."""
        return self.thread.owners if name in self.thread.owners else frozenset({name})

    def _stored(self, name: str) -> Candidate | None:
        return next(filter(None, map(self.evidence.stored.get, sorted(self._ids(name)))), None)

    @functools.cached_property
    def _comments(self) -> list[str]:
        return [comment.body for comment in self.view.trusted(self.thread)]

    @functools.cached_property
    def _steps(self) -> list[markers.StateMarker]:
        comments = self.view.trusted(self.thread)
        return [step for one in comments if (step := markers.read_step(one.body, one.created_s))]

    @functools.cached_property
    def _occurrences_s(self) -> list[float]:
        """The Unix times at which runs have seen the crash that the issue describes."""
        texts = (self.thread.body, *self._comments)
        seen = [seen for text in texts for seen in recorded(text, self.thread.owners).seen]
        return [time_s for each in seen for time_s in (each.first_s, each.last_s)]

    @functools.cached_property
    def _failures_s(self) -> list[float]:
        """The Unix times of all failures that the issue records."""
        results = filter(None, roster.read(self.thread.body).values())
        return [
            *self._occurrences_s,
            *(result.time_s for result in results if not result.is_fixed),
            *(step.posted_s for step in self._steps if step.what == "reopened"),
        ] or [self.thread.created_s]

    def _dismissed_s(self, name: str) -> float:
        stored = self._stored(name)
        names = ids(stored.crash) if stored else self._ids(name)
        return max(self.evidence.dismissed_s.get(each, 0.0) for each in names)

    def _is_dismissed(self, name: str) -> bool:
        """Return whether a crash was dismissed, and has not come back since."""
        if stored := self._stored(name):
            return stored.is_dismissed
        until_s = self._dismissed_s(name)
        if until_s < min(self._failures_s) or self.evidence.is_hidden(name):
            return False
        # Runs see the crash until the dismissal is merged, but it may also have come back.
        is_seen_later = name in self.thread.owners and max(self._occurrences_s, default=0) > until_s
        if is_seen_later and self._obstacle(name) is None:
            return False
        later = itertools.dropwhile(
            lambda text: markers.read_dismissal(text) < until_s, self._comments
        )
        # A replacement lacks the comments of the locked issue. GitHub rounds its times down.
        is_later = markers.read_replaced(self.thread.body) and self.thread.created_s + 1 > until_s
        steps = filter(None, map(markers.read_step, self._comments if is_later else later))
        return not any(step.what == "reopened" and step.crash in self._ids(name) for step in steps)

    def _dismissal(self, names: list[str]) -> Notice:
        until_s = max(map(self._dismissed_s, names))
        if markers.read_dismissal(self.thread.body) >= until_s:
            return Notice(self.thread, names[0], "dismissed, but someone reopened the issue")
        return notices.dismissed(self.thread, names, until_s)

    @functools.cached_property
    def _origin(self) -> origin.CrashOrigin:
        return origin.of_issue(self.thread.body)

    @functools.cached_property
    def _is_filer(self) -> bool:
        return filer.is_current(self.thread, self.view.login)

    @functools.cached_property
    def _later_runs(self) -> list[RunAccount]:
        """The runs of the issue's job since its last failure, the latest first."""
        last_s = max(self._failures_s)
        later = (run for run in self.evidence.runs if run.started_s > last_s)
        return [run for run in later if run.has_tested(self._origin)]

    def _passes(self, name: str) -> int:
        """Return the number of runs in a row in which the kept inputs of a lost crash passed."""
        if self._stored(name) or not (self._is_filer and self._origin.is_local):
            return 0
        passing = itertools.takewhile(lambda run: run.has_passed(self._ids(name)), self._later_runs)
        return len(list(passing))

    def _obstacle(self, name: str) -> tuple[Obstacle, str] | None:
        """Return why nothing verifies a crash, and the name of its job. Return None if in doubt."""
        if stored := self._stored(name):
            return self._obstacle_of_stored(stored) if self._is_filer else None
        if any(map(self.evidence.is_hidden, self._ids(name))):
            return None
        if any(run.crashes & self._ids(name) for run in self._later_runs[:1]):
            return None  # it was found, but its input has a secret and was not uploaded
        # An issue records the job and the occurrences only for the crash that it describes.
        is_described = name in self.thread.owners
        job = self._origin.job
        if self._is_filer:
            if self._passes(name):
                return Obstacle.KEPT, job
            if self._is_described_open and self._missing_part:
                return Obstacle.GONE, self._missing_part
            if self._later_runs and self._has_lost_state():
                return Obstacle.LOST, job
            if self.evidence.is_left_out(self._ids(name)):
                return Obstacle.UNSELECTED, job if is_described else ""
        is_silent = self.rules.now_s - max(self._failures_s) > SILENT_S
        if is_silent and self._is_described_open and (self._is_filer or filer.current()):
            return Obstacle.SILENT, job
        return None

    def _has_lost_state(self) -> bool:
        """Return whether the described crash is not stored, or was found anew after its filing."""
        stored = self._stored(min(self.thread.owners))
        return stored is None or stored.crash.first_s > self.thread.created_s + 1

    @functools.cached_property
    def _is_described_open(self) -> bool:
        return not self.thread.owners.isdisjoint(self._unfixed())

    @functools.cached_property
    def _missing_part(self) -> str:
        return origin.missing_part(self._origin, self.evidence.registry)

    def _obstacle_of_stored(self, stored: Candidate) -> tuple[Obstacle, str] | None:
        crash = stored.crash
        if stored.private:  # the comment may repeat only what the issue shows
            return (Obstacle.GONE, self._missing_part) if self._missing_part else None
        if crash.state == "allowed":
            return Obstacle.ALLOWED, ""
        if stored.leave or not crash.is_open:
            return None
        verdict_s = _last_verdict_s(crash)
        found_by = origin.of_crash(crash)
        if max(self._failures_s) > verdict_s + DAY_S:
            return None  # another state directory replays it
        latest = self.evidence.runs[:1]
        is_fresh = any(crash.id in run.crashes for run in latest) and not crash.gap
        # Another job may replay a crash that several jobs have found.
        is_shared = len(crash.subjects) > 1 or bool(crash.other_cases)
        missing = origin.missing_part(found_by, self.evidence.registry)
        if missing and not (is_shared and is_fresh):
            return Obstacle.GONE, missing
        if self.evidence.is_left_out(ids(crash)) and not self._was_judged_tonight(verdict_s):
            return Obstacle.UNSELECTED, found_by.job
        overdue = [run for run in self.evidence.runs if run.started_s > verdict_s + UNREPLAYED_S]
        if overdue and crash.gap:
            return Obstacle.NO_VERDICT, ""
        if overdue and not any(crash.id in run.crashes for run in overdue):
            return Obstacle.UNSELECTED, found_by.job
        return None

    def _was_judged_tonight(self, verdict_s: float) -> bool:
        """Return whether `triage` has found or replayed a crash after one of the complete runs."""
        complete = (run for run in self.evidence.runs if run.name in self.evidence.complete_runs)
        return any(run.started_s < verdict_s for run in complete)

    def _is_explained(self) -> bool:
        """Return whether the issue has got its comment since it was last closed or reopened."""
        trusted = self.view.trusted(self.thread)
        last_step = max((one.id for one in trusted if markers.read_step(one.body)), default=-1)
        # A token whose account is unknown is not trusted, and must not repeat itself either.
        later = (one for one in self.thread.comments or () if one.id > last_step)
        return any(markers.UNVERIFIED in comment.body for comment in later)


def _last_verdict_s(crash: Crash) -> float:
    return max([crash.last_s, *(trial.time_s for trial in crash.trials.values())])
