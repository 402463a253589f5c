"""The reference scheduler, which stores cron jobs and fires those that are due on each tick.

In these rules, `now` is the time of the clock:

- A new job needs an unused name and an expression that can match. Its next run is after `now`.
- A tick fires each enabled job whose next run is not after `now`. However many runs were missed,
  the job fires once, for the oldest. Its next run becomes the first match after `now`.
- A job fires only after its run is saved, so a crash may lose a firing but never repeats one. A
  failing job does not keep other jobs from firing.
- A paused job does not fire, and the runs that it has missed are dropped.
- Several threads may share a scheduler. A new scheduler on the same folder has the same jobs.
"""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import functools
import json
import pathlib
import threading
import time
import zoneinfo
from collections.abc import Callable, Iterator
from typing import Final

from fuzzfarm.targets.scheduler.reference.cron import UTC, Schedule
from fuzzfarm.targets.scheduler.reference.errors import Conflict, CronError, NoMatch, Unknown
from fuzzfarm.targets.toolkit import faults

_MOST_PILED_UP: Final = 10


@dataclasses.dataclass(frozen=True, slots=True)
class Job:
    """One job. Times are seconds since 1970."""

    name: str
    text: str
    zone: str
    enabled: bool = True
    next_s: int | None = None
    """The time of the next run, or None if the job is paused or has no more matches."""


@dataclasses.dataclass(frozen=True, slots=True)
class Firing:
    """One run of a job, with its scheduled time and the time of the tick, which may be later."""

    name: str
    slot_s: int
    now_s: int


def _now_s() -> float:
    return time.time()


class Scheduler:
    """The jobs in a folder. A method that rejects a call raises SchedulerError."""

    def __init__(
        self,
        folder: pathlib.Path,
        on_run: Callable[[Firing], None],
        clock: Callable[[], float] = _now_s,
    ) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self._file = folder / "jobs.json"
        self._on_run = on_run
        self._clock = clock
        self._lock = contextlib.nullcontext() if faults.on("unlocked") else threading.Lock()
        self._schedule = functools.lru_cache(64)(_schedule)
        self.restart()

    def restart(self) -> None:
        """Read the saved jobs, as a new process would."""
        saved = json.loads(self._file.read_text()) if self._file.exists() else []
        self._jobs = {fields["name"]: Job(**fields) for fields in saved}
        for name, job in self._jobs.items():
            if faults.on("restart-skips" if job.enabled else "forgets-pause"):
                self._jobs[name] = self._planned(job, int(self._clock()))

    def jobs(self) -> dict[str, Job]:
        """Return all jobs by name."""
        return dict(self._jobs)

    def add(self, name: str, expression: str, zone: str = "UTC") -> None:
        """Add a job. Raise Conflict if the name is taken, or CronError for an invalid schedule."""
        job = self._planned(Job(name, expression, zone), int(self._clock()))
        with self._changing() as jobs:
            if name in jobs:
                raise Conflict(f"there is a job {name!r} already")
            jobs[name] = job

    def pause(self, name: str) -> None:
        """Stop a job from firing until it is resumed."""
        with self._changing() as jobs:
            jobs[name] = dataclasses.replace(_named(jobs, name), enabled=False, next_s=None)

    def resume(self, name: str) -> None:
        """Resume a paused job, which becomes due at its next match."""
        with self._changing() as jobs:
            if not _named(jobs, name).enabled:
                jobs[name] = self._planned(jobs[name], int(self._clock()))

    def remove(self, name: str) -> None:
        """Remove a job, which frees its name."""
        with self._changing() as jobs:
            del jobs[_named(jobs, name).name]

    def tick(self) -> None:
        """Fire the jobs that are due, ordered by scheduled time.

        If some of them raise exceptions, raise those as an ExceptionGroup after all have fired.
        """
        now_s = int(self._clock())
        firings = []
        stale = self.jobs() if faults.on("removed-returns") else {}
        with self._changing() as jobs:
            jobs.update(stale)
            for job in list(jobs.values()):
                for slot_s in self._due(job, now_s):
                    firings.append(Firing(job.name, slot_s, now_s))
                    after_s = slot_s if faults.on("next-from-slot") else now_s
                    jobs[job.name] = self._planned(job, after_s)
            if faults.on("fires-unsaved"):
                self._fire(firings)
                return
        self._fire(firings)

    @contextlib.contextmanager
    def _changing(self) -> Iterator[dict[str, Job]]:
        """Yield a copy of the jobs, and save it unless the block raises an exception."""
        with self._lock:
            jobs = self.jobs()
            yield jobs
            if jobs != self._jobs:
                unfinished = self._file.with_suffix(".new")
                unfinished.write_text(json.dumps([*map(dataclasses.asdict, jobs.values())]))
                unfinished.replace(self._file)
                self._jobs = jobs

    def _fire(self, firings: list[Firing]) -> None:
        failures = []
        for firing in sorted(firings, key=lambda firing: (firing.slot_s, firing.name)):
            try:
                self._on_run(firing)
            except Exception as failure:  # a job may raise anything; all errors are raised below
                failures.append(failure)
        if failures:
            raise ExceptionGroup("jobs failed", failures)

    def _due(self, job: Job, now_s: int) -> list[int]:
        """Return the scheduled time to fire for, as a list that is empty if the job is not due."""
        if job.next_s is None or job.next_s > now_s:
            return []
        if job.next_s == now_s and faults.on("due-is-late"):
            return []
        slots = [job.next_s]
        while faults.on("slots-pile-up") and len(slots) < _MOST_PILED_UP:
            slot_s = self._planned(job, slots[-1]).next_s
            if slot_s is None or slot_s > now_s:
                break
            slots.append(slot_s)
        return slots

    def _planned(self, job: Job, after_s: int) -> Job:
        """Return the job as an enabled one, whose next run is the first match after a time."""
        after = datetime.datetime.fromtimestamp(after_s, UTC)
        try:
            next_s = int(self._schedule(job.text, job.zone).next(after).timestamp())
        except NoMatch:
            next_s = None
        return dataclasses.replace(job, enabled=True, next_s=next_s)


def _named(jobs: dict[str, Job], name: str) -> Job:
    if name not in jobs:
        raise Unknown(f"there is no job {name!r}")
    return jobs[name]


def _schedule(text: str, zone: str) -> Schedule:
    try:
        place = UTC if zone == "UTC" else zoneinfo.ZoneInfo(zone)
    except (zoneinfo.ZoneInfoNotFoundError, ValueError, OSError) as error:
        # OSError occurs if the name is a folder of zones or is too long for a file name.
        raise CronError(f"no zone is called {zone!r}") from error
    return Schedule(text, place)
