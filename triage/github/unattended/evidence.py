"""Collects what the state directory and the repository record about the crashes of open issues."""

from __future__ import annotations

import collections
import dataclasses
import functools
import pathlib
from collections.abc import Collection, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.crashes import dismissal, regressions, rulings, withheld
from fuzzfarm.harness.events import event_log, events
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.evidence import REPLAY_PASSED, Owed
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.triage.github.actions import Candidate
from fuzzfarm.triage.github.threads import ids
from fuzzfarm.triage.github.unattended.origin import CrashOrigin, job_name

MAX_RUNS: Final = 800
"""The most event logs that are read: three nights of the largest matrix that GitHub allows."""


@dataclasses.dataclass(frozen=True, slots=True)
class RunAccount:
    """The account of a finished run."""

    name: str
    started_s: float
    items: tuple[Item, ...]
    crashes: frozenset[str]
    """The IDs of the crashes that the run has found, or was to replay."""

    @property
    def has_tested_all(self) -> bool:
        """Whether each of its jobs has run."""
        return all(item["tested"] for item in self.items if item["kind"] == Owed.JOB)

    def has_tested(self, origin: CrashOrigin) -> bool:
        """Return whether the job or the test that found a crash has run."""
        return any(
            (item["kind"] == Owed.TEST and item["name"] == origin.test)
            or (item["kind"] == Owed.JOB and job_name(item["name"]) == origin.job)
            for item in self.items
            if item["tested"]
        )

    def has_passed(self, crash_ids: Collection[str]) -> bool:
        """Return whether a crash has kept inputs that all passed, and was not found again."""
        results = {
            item["detail"]
            for item in self.items
            if item["kind"] == Owed.KEPT_INPUT and regressions.crash_of(item["name"]) in crash_ids
        }
        return results == {REPLAY_PASSED} and self.crashes.isdisjoint(crash_ids)


@dataclasses.dataclass(frozen=True)
class LocalEvidence:
    """The local data of one command. Files are read only if an issue needs them."""

    home: Home
    registry: Registry
    candidates: Sequence[Candidate]
    complete_runs: Collection[str] = ()
    """The names of the runs that together had every job that is still fuzzed."""

    @functools.cached_property
    def stored(self) -> Mapping[str, Candidate]:
        """The stored crashes, by their IDs and aliases."""
        by_alias = {name: one for one in self.candidates for name in ids(one.crash)}
        return by_alias | {one.crash.id: one for one in self.candidates}

    def is_hidden(self, crash: str) -> bool:
        """Return whether a crash that could not be read exists, but is private or damaged."""
        return self.home.crash(crash).exists() or crash in withheld.read(self.home)

    @functools.cached_property
    def dismissed_s(self) -> Mapping[str, float]:
        """The Unix time up to which the occurrences of each crash are dismissed, by its ID."""
        decided = (rulings.read(rulings.place(found)) for found in self.registry.found.values())
        return dismissal.times_s(self.home, decided)

    @functools.cached_property
    def runs(self) -> list[RunAccount]:
        """The recent finished runs, the latest first."""
        logs = sorted(self.home.runs.glob(f"*/{event_log.NAME}"))[-MAX_RUNS:]
        return sorted(filter(None, map(_read, logs)), key=lambda run: -run.started_s)

    def is_left_out(self, crash_ids: Collection[str]) -> bool:
        """Return whether all jobs have run, and none of them has the crash."""
        if not self.complete_runs:
            return False
        without = (run for run in self.runs if run.crashes.isdisjoint(crash_ids))
        return {run.name for run in without if run.has_tested_all}.issuperset(self.complete_runs)


def _read(log: pathlib.Path) -> RunAccount | None:
    """Return the run of an event log, or None if that is unfinished or damaged."""
    if not log.is_file():  # opening a named pipe would block
        return None
    try:
        every = (line.decode() for line in event_log.lines_of(log))
        lines = [next(every, ""), *collections.deque(every, maxlen=2)]
        first, before_last, last = map(events.from_json, lines)
    except (OSError, ValueError):
        return None
    account, end = before_last.event, last.event
    if not isinstance(account, events.Accounted) or not isinstance(end, events.RunFinished):
        return None
    owed = (item["name"] for item in account.items if item["kind"] == Owed.OPEN_CRASH)
    found = (*end.new_crashes, *end.known_crashes, *end.flaky_crashes)
    return RunAccount(log.parent.name, first.time_s, account.items, frozenset((*owed, *found)))
