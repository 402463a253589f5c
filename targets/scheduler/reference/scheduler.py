"""The reference scheduler, which stores cron jobs and fires those that are due on each tick.

In these rules, `now` is the time of the clock:

- A new job needs an unused name and an expression that can match. Its next run is after `now`.
- A tick fires each enabled job whose next run is not after `now`. However many runs were missed,
  the job fires once, for the oldest. Its last run becomes `now`, and its next run the first match
  after `now`.
- A job fires only after its run is saved. A crash or disk failure may lose a firing but never
  repeats one. A failing job does not keep other jobs from firing.
- A paused job does not fire. Resuming or updating a job computes its next run after the later of
  `now` and its last run. Runs missed during a pause are thus dropped, and setting the clock back
  repeats nothing.
- Pausing a paused job or resuming an enabled one has no effect. A paused job stays paused when it
  is updated.
- Any number of schedulers may share a store. A restart is a new scheduler on the same store.
"""

from __future__ import annotations

import dataclasses
import datetime
import functools
import zoneinfo
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.scheduler.reference.cron import UTC, Schedule
from fuzzfarm.targets.scheduler.reference.disk import Disk
from fuzzfarm.targets.scheduler.reference.errors import Conflict, CronError, NoMatch, Unknown
from fuzzfarm.targets.scheduler.reference.store import Job, Jobs, Store

_EPOCH: Final = datetime.datetime(1970, 1, 1, tzinfo=UTC)
_SECOND: Final = datetime.timedelta(seconds=1)


@dataclasses.dataclass(frozen=True, slots=True)
class Firing:
    """One run of a job, with its scheduled time and the time of the tick, which may be later."""

    name: str
    slot_s: int
    now_s: int


class Scheduler:
    """One scheduler instance for the jobs on a disk.

    Its methods raise SchedulerError on failure.
    """

    def __init__(
        self,
        disk: Disk,
        clock: Callable[[], int],
        fire: Callable[[Firing], None],
        faulty: frozenset[str] = frozenset(),
    ) -> None:
        self._store = Store(disk, faulty)
        self._clock = clock
        self._fire = fire
        self._schedule = functools.lru_cache(64)(functools.partial(_schedule, faulty=faulty))
        self._faulty = faulty
        if "restart-skips" in faulty:
            self._store.change(self._all_anew)
        if "forgets-pause" in faulty:
            self._store.change(self._all_enabled)

    def jobs(self) -> Jobs:
        """Return all saved jobs by name."""
        return self._store.read()

    def add(self, name: str, text: str, zone: str = "UTC") -> Job:
        """Add a job. Raise Conflict if the name is taken, and CronError for an invalid
        expression."""
        schedule = self._schedule(text, zone)

        def added(jobs: Jobs) -> Jobs:
            if name in jobs and "add-overwrites" not in self._faulty:
                raise Conflict(f"there is a job {name!r} already")
            jobs[name] = Job(name, text, zone, next_s=_next(schedule, self._clock()))
            return jobs

        return self._store.change(added)[name]

    def pause(self, name: str) -> None:
        """Stop a job from firing until it is resumed."""
        keeps_next = "resume-catches-up" in self._faulty

        def paused(job: Job) -> Job:
            next_s = job.next_s if keeps_next else None
            return dataclasses.replace(job, enabled=False, next_s=next_s)

        self._replace(name, paused)

    def resume(self, name: str) -> None:
        """Resume a paused job, which becomes due at its next match."""

        def resumed(job: Job) -> Job:
            if job.enabled:
                return job
            if job.next_s is not None:
                return dataclasses.replace(job, enabled=True)  # only with an injected bug
            return self._anew(dataclasses.replace(job, enabled=True), self._base(job))

        self._replace(name, resumed)

    def update(self, name: str, text: str, zone: str = "UTC") -> None:
        """Change the expression or time zone of a job."""
        self._schedule(text, zone)

        def updated(job: Job) -> Job:
            changed = dataclasses.replace(job, text=text, zone=zone)
            if "update-resumes" in self._faulty:
                changed = dataclasses.replace(changed, enabled=True)
            if not changed.enabled or "update-keeps-next" in self._faulty:
                return changed
            return self._anew(changed, self._base(job))

        self._replace(name, updated)

    def remove(self, name: str) -> None:
        """Remove a job, which frees its name."""

        def removed(jobs: Jobs) -> Jobs:
            if name not in jobs and "unknown-removed" not in self._faulty:
                raise Unknown(f"there is no job {name!r}")
            return {other: job for other, job in jobs.items() if other != name}

        self._store.change(removed)

    def tick(self) -> tuple[Firing, ...]:
        """Fire the jobs that are due, ordered by scheduled time, and return the firings.

        If `fire` raises exceptions, raise them as an ExceptionGroup after all jobs have fired.
        """
        now_s = self._clock()
        firings: list[Firing] = []

        def ran(jobs: Jobs) -> Jobs:
            for job in list(jobs.values()):
                for slot_s in self._due(job, now_s):
                    firings.append(Firing(job.name, slot_s, now_s))
                    jobs[job.name] = self._run(jobs[job.name], slot_s, now_s)
            firings.sort(key=lambda firing: (firing.slot_s, firing.name))
            if "fires-unsaved" in self._faulty:
                self._fire_all(firings)
            return jobs

        if "removed-returns" in self._faulty:
            read = ran(self._store.read())
            self._store.change(lambda jobs: jobs | read)
        else:
            self._store.change(ran)
        if "fires-unsaved" not in self._faulty:
            self._fire_all(firings)
        return tuple(firings)

    def _fire_all(self, firings: list[Firing]) -> None:
        failures = []
        for firing in firings:
            try:
                self._fire(firing)
            except Exception as failure:  # a job may raise anything; all errors are raised below
                failures.append(failure)
        if failures:
            raise ExceptionGroup("jobs failed", failures)

    def _due(self, job: Job, now_s: int) -> list[int]:
        """Return a list with the scheduled time to fire for, or an empty list if the job is not
        due.
        """
        if not job.enabled or job.next_s is None:
            return []
        if job.next_s > now_s or (job.next_s == now_s and "due-is-late" in self._faulty):
            return []
        slots = [job.next_s]
        if "slots-pile-up" in self._faulty:
            schedule = self._schedule(job.text, job.zone)
            slot_s = _next(schedule, job.next_s)
            while slot_s is not None and slot_s <= now_s and len(slots) < 10:
                slots.append(slot_s)
                slot_s = _next(schedule, slot_s)
        return slots

    def _run(self, job: Job, slot_s: int, now_s: int) -> Job:
        """Return the job as it is after a run."""
        base_s = slot_s if "next-from-slot" in self._faulty else now_s
        ran = dataclasses.replace(job, last_s=now_s, runs=job.runs + 1)
        return self._anew(ran, base_s)

    def _replace(self, name: str, replace: Callable[[Job], Job]) -> None:
        def replaced(jobs: Jobs) -> Jobs:
            if name not in jobs:
                raise Unknown(f"there is no job {name!r}")
            jobs[name] = replace(jobs[name])
            return jobs

        self._store.change(replaced)

    def _base(self, job: Job) -> int:
        now_s = self._clock()
        if job.last_s is None or "back-in-time" in self._faulty:
            return now_s
        return max(now_s, job.last_s)

    def _anew(self, job: Job, base_s: int) -> Job:
        """Return the job with its next run set to the first match after `base_s`."""
        schedule = self._schedule(job.text, job.zone)
        return dataclasses.replace(job, next_s=_next(schedule, base_s))

    def _all_anew(self, jobs: Jobs) -> Jobs:
        now_s = self._clock()
        return {name: self._anew(job, now_s) if job.enabled else job for name, job in jobs.items()}

    def _all_enabled(self, jobs: Jobs) -> Jobs:
        return self._all_anew(
            {name: dataclasses.replace(job, enabled=True) for name, job in jobs.items()}
        )


def _schedule(text: str, zone: str, faulty: frozenset[str]) -> Schedule:
    try:
        place = UTC if zone == "UTC" else zoneinfo.ZoneInfo(zone)
    except (zoneinfo.ZoneInfoNotFoundError, ValueError, OSError) as error:
        # OSError occurs if the name is a folder of zones or is too long for a file name.
        raise CronError(f"no zone is called {zone!r}") from error
    return Schedule(text, place, faulty)


def _next(schedule: Schedule, after_s: int) -> int | None:
    """Return the first match after a timestamp, or None if there are no more matches."""
    try:
        found = schedule.next(_EPOCH + after_s * _SECOND)
    except NoMatch:
        return None
    return (found - _EPOCH) // _SECOND
