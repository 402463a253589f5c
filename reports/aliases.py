"""Translates the crash IDs in an old event log to the IDs that those crashes have now.

An ID changes when a crash is merged or split, and when an upgrade changes the fingerprint.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Iterable

from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.crashes.crash import AS, Crash
from fuzzfarm.harness.events.events import CrashFound, RunFinished
from fuzzfarm.harness.failures.fingerprint import crash_id
from fuzzfarm.reports.fold import LoggedJob, LoggedRun

_ByTitle = dict[str, list[Crash]]


class Aliases:
    """An index of stored crashes by every ID that they have had."""

    def __init__(self, crashes: Iterable[Crash]) -> None:
        self._named = collections.defaultdict[str, list[Crash]](list)
        self._seen_in = collections.defaultdict[str, dict[str, Crash]](dict)
        """The crashes that occurred in each run, by run name and crash ID."""
        self._packages = collections.defaultdict[str, set[str]](set)
        for crash in crashes:
            whole = rulings.whole(crash)
            names = {crash.id, *crash.aliases, whole.id, *whole.aliases}
            for key in crash.runs:
                run, *merged_from = key.split(AS)
                names.update(merged_from)
                self._seen_in[run][crash.id] = crash
            for name in names:
                self._named[name].append(crash)
            self._packages[crash.target].add(crash.package)

    def follow(self, run: LoggedRun) -> LoggedRun:
        """Return a copy of a run that has the current IDs, and counts merged crashes once."""
        ended = run.finished
        names = {*run.crashes, *(ended.fixed_crashes if ended else ())}
        unnamed = self._unnamed(run)
        now = {name: self._current(name, run, unnamed) for name in sorted(names)}
        renamed = {name: crash.id for name, crash in now.items() if crash and crash.id != name}
        crashes: dict[str, CrashFound] = {}
        jobs: dict[str, list[str]] = {}
        for name, found in run.crashes.items():
            current = renamed.get(name, name)
            rivals = (crashes.get(current, found), found)
            crashes[current] = max(rivals, key=lambda one: _rank(one, current))
            jobs[current] = [*dict.fromkeys(jobs.get(current, []) + run.crash_jobs.get(name, []))]
        of_job = collections.defaultdict[str, list[str]](list)
        for name, finders in run.crash_jobs.items():
            for job in finders:
                of_job[job].append(renamed.get(name, name))
        return dataclasses.replace(
            run,
            finished=ended and _finished(ended, renamed),
            jobs={name: self._job(it, run, of_job[name], unnamed) for name, it in run.jobs.items()},
            crashes={name: found._replace(crash=name) for name, found in crashes.items()},
            crash_jobs=jobs,
            problems=run.problems.copy(),
            renamed=renamed,
        )

    def _unnamed(self, run: LoggedRun) -> _ByTitle:
        """Return the crashes that occurred in a run, but have none of the IDs in its event log."""
        found: _ByTitle = {}
        for crash in self._seen_in.get(run.name, {}).values():
            if run.crashes.keys().isdisjoint((crash.id, *crash.aliases)):
                found.setdefault(crash.title, []).append(crash)
        return found

    def _current(self, name: str, run: LoggedRun, unnamed: _ByTitle) -> Crash | None:
        """Return the crash that an ID referred to in a run, or None if that crash is not stored."""
        seen = self._seen_in.get(run.name, {})
        if named := self._named.get(name):
            # Both parts of a split crash have the old ID. Prefer the part that occurred in this
            # run.
            return min(named, key=lambda crash: (crash.id not in seen, crash.id != name, crash.id))
        # Undoing a split leaves no alias, but the crash keeps its occurrences and its title.
        alike = unnamed.get(run.crashes[name].title, []) if name in run.crashes else []
        return alike[0] if len(alike) == 1 else None

    def _job(self, job: LoggedJob, run: LoggedRun, own: list[str], unnamed: _ByTitle) -> LoggedJob:
        """Return a copy of a job that counts merged crashes once and has current fingerprints.

        `own` has the current ID of each crash that the job reported.
        """
        twice = len(own) - len(set(own))
        finished, progress = job.finished, job.progress
        tests = {}
        for name, test in job.tests.items():
            fingerprints = (
                self._fingerprint(fingerprint, job, run, unnamed) for fingerprint in test.failures
            )
            tests[name] = test._replace(failures=tuple(dict.fromkeys(fingerprints)))
        return dataclasses.replace(
            job,
            finished=finished and finished._replace(crashes=max(finished.crashes - twice, 0)),
            progress=progress and progress._replace(crashes=max(progress.crashes - twice, 0)),
            tests=tests,
        )

    def _fingerprint(
        self, fingerprint: str, job: LoggedJob, run: LoggedRun, unnamed: _ByTitle
    ) -> str:
        target = job.name.partition(":")[0]
        names = [
            crash_id(target, package, fingerprint) for package in self._packages.get(target, ())
        ]
        for name in sorted(names, key=lambda name: (name not in run.crashes, name)):
            if crash := self._current(name, run, unnamed):
                return crash.fingerprint
        return fingerprint


def _rank(found: CrashFound, current: str) -> tuple[bool, ...]:
    """Return a sort key for the events of merged crashes.

    The event that decided the run's result ranks highest.
    """
    return found.failed_again, found.new, found.regressed, found.crash == current


def _finished(ended: RunFinished, renamed: dict[str, str]) -> RunFinished:
    """Return a run's final event with current IDs.

    A merged crash is listed once: as new if any part was new, otherwise as known, otherwise as
    flaky.
    """

    def current(names: tuple[str, ...], *others: tuple[str, ...]) -> tuple[str, ...]:
        taken = {name for other in others for name in other}
        return tuple(
            name for name in dict.fromkeys(map(renamed.get, names, names)) if name not in taken
        )

    if not renamed:
        return ended
    new = current(ended.new_crashes)
    known = current(ended.known_crashes, new)
    return ended._replace(
        new_crashes=new,
        possible_crashes=current(ended.possible_crashes),
        known_crashes=known,
        flaky_crashes=current(ended.flaky_crashes, new, known),
        regressed_crashes=current(ended.regressed_crashes, new),
        old_crashes=current(ended.old_crashes, new),
        fixed_crashes=current(ended.fixed_crashes, new, known),
    )
