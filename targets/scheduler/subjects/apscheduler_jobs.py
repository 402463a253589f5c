"""Adapts APScheduler 3 to the state machine, with an in-memory job store and a virtual clock.

`ApsModel` holds the documented differences from the reference scheduler. All missed slots run
unless the job sets `coalesce`, slots older than the grace time are missed, and the number of
concurrent runs of a job is limited.
"""

from __future__ import annotations

import dataclasses
import datetime
import io
import logging
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.scheduler.checks.machine.model import ExpectedJob, Model, Step, World
from fuzzfarm.targets.scheduler.checks.machine.operations import (
    Add,
    AddText,
    Carry,
    Finish,
    Fired,
    JobOptions,
    Modify,
    Operation,
    OperationOutcome,
    Pause,
    Remove,
    Resume,
    Tick,
    Update,
    UpdateText,
    View,
)
from fuzzfarm.targets.scheduler.checks.machine.steps import Jobs
from fuzzfarm.targets.scheduler.checks.machine.strategies import zone_changing_near
from fuzzfarm.targets.scheduler.checks.machine.timetable import Part, Timetable
from fuzzfarm.targets.scheduler.subjects import zones
from fuzzfarm.targets.scheduler.subjects.releases import release_of
from fuzzfarm.targets.toolkit.oracles import Violation

_EPOCH: Final = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
_WEEKDAYS: Final = ("sun", "mon", "tue", "wed", "thu", "fri", "sat")


def machine() -> type[Jobs]:
    """Return the state machine of the check `jobs` for APScheduler."""
    return type("JobsOfApscheduler", (Jobs,), {"model": ApsModel(), "make": Theirs})


class ApsModel(Model):
    """The model of the rules in APScheduler's user guide and docstrings."""

    tickers = 1
    longest_jump_s = 6 * 3600
    zones = False
    repeats = True
    special = True

    def started(self, job: ExpectedJob, now_s: int) -> ExpectedJob:
        """Return the job unpaused, with its next run at the first match at or after now."""
        next_s = job.timetable.after(now_s - 1, either=False)
        return dataclasses.replace(job, next_s=next_s, enabled=True)

    def changed(
        self, job: ExpectedJob, operation: Pause | Resume | Update | Modify, now_s: int
    ) -> ExpectedJob:
        """Return the job after the operation. Rescheduling or resuming restarts it from now."""
        match operation:
            case Resume():
                return self.started(job, now_s)
            case Update(timetable=timetable):
                return self.started(dataclasses.replace(job, timetable=timetable), now_s)
            case _:
                return super().changed(job, operation, now_s)

    def tick(self, world: World, now_s: int) -> Step:
        """Process every slot that is due, and return the results sorted by time."""
        after = dict(world)
        fired: list[Fired] = []
        for name, job in world.items():
            if job.next_s is None or job.next_s > now_s:
                continue
            slots: list[int] = []
            slot_s: int | None = job.next_s
            while slot_s is not None and slot_s <= now_s:
                slots.append(slot_s)
                slot_s = job.timetable.after(slot_s, either=False)
            came = _came(name, job, slots, now_s)
            fired += came
            started = job.options.slow and not any(run.what == "skipped" for run in came)
            after[name] = dataclasses.replace(job, next_s=slot_s, running=job.running + started)
        return after, OperationOutcome(fired=tuple(sorted(fired)))

    def views(self, world: World) -> dict[str, View]:
        """Return the expected job states.

        APScheduler reports only the next run, or none if paused.
        """
        return {name: View(job.enabled, job.next_s) for name, job in world.items()}


def _came(name: str, job: ExpectedJob, slots: list[int], now_s: int) -> list[Fired]:
    """Return whether each due slot of a job runs, is missed or is skipped."""
    chosen = slots[-1:] if job.options.coalesce else slots
    if job.running >= job.options.instances:
        return [Fired(slot_s, name, "skipped") for slot_s in chosen]
    grace_s = job.options.grace_s
    return [
        Fired(slot_s, name, "ran" if grace_s is None or now_s - slot_s <= grace_s else "missed")
        for slot_s in chosen
    ]


class Theirs:
    """A `System` that wraps an APScheduler scheduler without a background thread."""

    def __init__(self, start_s: int) -> None:
        from apscheduler.schedulers import base
        from apscheduler.triggers.cron import CronTrigger

        # Silence the warnings about missed runs, which this check provokes on purpose.
        logging.getLogger("apscheduler").addHandler(logging.NullHandler())
        self._now_s = start_s
        self._trigger = CronTrigger
        self._fired: list[Fired] = []
        self._slow: set[str] = set()
        self._restore = _set_clock(self._moment)
        self._executor = _executor(self)
        # The scheduler's own zone has a clock change near the start, although the jobs use UTC.
        library = "zoneinfo" if release_of("apscheduler") >= (3, 11) else "pytz"
        zone = zones.zone_in(library, zone_changing_near(start_s))
        # These methods would control the thread. Here the state machine triggers each tick.
        quiet = {"shutdown": _nothing, "wakeup": _nothing}
        self._scheduler = type("Quiet", (base.BaseScheduler,), quiet)(timezone=zone)
        self._scheduler.add_executor(self._executor, "default")
        self._scheduler.add_listener(self._skipped, _max_instances())
        self._scheduler.start()

    def move(self, seconds: int) -> None:
        """Move the clock forward, or back if `seconds` is negative."""
        self._now_s += seconds

    def now_s(self) -> int:
        """Return the time of the clock in seconds since 1970."""
        return self._now_s

    def do(
        self,
        operation: Operation,
        ticker: int = 0,  # noqa: ARG002 - one instance
    ) -> OperationOutcome:
        """Run one operation, and convert the two documented job errors into outcomes."""
        from apscheduler.jobstores.base import ConflictingIdError, JobLookupError

        self._fired.clear()
        try:
            self._do(operation)
        except ConflictingIdError:
            return OperationOutcome("conflict")
        except JobLookupError:
            return OperationOutcome("unknown")
        return OperationOutcome(fired=tuple(sorted(self._fired)))

    def _do(self, operation: Operation) -> None:
        scheduler = self._scheduler
        match operation:
            case Add(name=name, timetable=timetable, options=options):
                trigger = self._made(timetable)
                scheduler.add_job(_nothing, trigger, id=name, **_keywords(options))
                self._be_slow(name, options)
            case AddText() | UpdateText():
                raise NotImplementedError("what it refuses is for the check of parsing")
            case Pause(name=name):
                self._job(name).pause()
            case Resume(name=name):
                self._job(name).resume()
            case Remove(name=name):
                self._executor.finish(name)
                self._job(name).remove()
            case Update(name=name, timetable=timetable):
                self._job(name).reschedule(self._made(timetable))
            case Modify(name=name, options=options):
                self._job(name).modify(**_keywords(options))
                self._be_slow(name, options)
            case Finish():
                self._executor.finish()
            case Carry() if hasattr(scheduler, "export_jobs"):
                file = io.StringIO()
                scheduler.export_jobs(file)
                scheduler.remove_all_jobs()
                scheduler.import_jobs(io.StringIO(file.getvalue()))
            case Carry():
                pass  # `export_jobs` was added in 3.11
            case Tick():
                self._sleeps_well(scheduler._process_jobs())

    def _job(self, name: str) -> Any:
        """Return the job with this name. Raise JobLookupError if there is none."""
        from apscheduler.jobstores.base import JobLookupError

        job = self._scheduler.get_job(name)
        if job is None:
            raise JobLookupError(name)
        return job

    def _sleeps_well(self, seconds: float | None) -> None:
        """Check that the scheduler would sleep until the next job is due, without busy-waiting."""
        dues = [view.next_s for view in self.jobs().values() if view.next_s is not None]
        due_s = max(min(dues, default=self._now_s) - self._now_s, 0)
        if not dues or seconds is None:
            slept = seconds is None and not dues
        else:
            slept = seconds <= due_s + 1 and (seconds > 0 or due_s <= 1)
        if not slept:
            shown = f"it waits {seconds} s at {self._moment()}, but a job is due in {due_s} s"
            early = dues and seconds == 0
            what = "does not sleep until a job is due" if early else "sleeps while a job is due"
            raise Violation(f"jobs: the scheduler {what}", shown)

    def jobs(self, ticker: int = 0) -> Mapping[str, View]:  # noqa: ARG002 - one instance
        """Return the state of all jobs by name. A paused job has no next run."""
        return {
            job.id: View(
                job.next_run_time is not None,
                None if job.next_run_time is None else self._seconds(job.next_run_time),
            )
            for job in self._scheduler.get_jobs()
        }

    def restart(self) -> None:
        """Raise NotImplementedError, because in-memory jobs cannot survive a restart."""
        raise NotImplementedError("its jobs are in memory")

    def close(self) -> None:
        """Restore the package's real clock."""
        self._restore()

    def ran(self, name: str, moment: datetime.datetime, what: str) -> None:
        """Record that a slot of a job ran, was missed or was skipped."""
        self._fired.append(Fired(self._seconds(moment), name, what))

    def is_slow(self, name: str) -> bool:
        """Return whether the runs of this job stay active until they are finished explicitly."""
        return name in self._slow

    def _be_slow(self, name: str, options: JobOptions) -> None:
        (self._slow.add if options.slow else self._slow.discard)(name)

    def _skipped(self, event: Any) -> None:
        for moment in event.scheduled_run_times:
            self.ran(event.job_id, moment, "skipped")

    def _moment(self) -> datetime.datetime:
        return _EPOCH + datetime.timedelta(seconds=self._now_s)

    def _seconds(self, moment: datetime.datetime) -> int:
        return int((moment - _EPOCH).total_seconds())

    def _made(self, timetable: Timetable) -> Any:
        """Build a trigger with named weekdays, because APScheduler numbers them from Monday."""
        return self._trigger(
            minute=_listed(timetable.minutes),
            hour=_listed(timetable.hours),
            day=_listed(timetable.days),
            month=_listed(timetable.months),
            day_of_week=_listed(timetable.weekdays, _WEEKDAYS),
            timezone="UTC",
        )


def _listed(part: Part, names: Sequence[str] = ()) -> str:
    """Write a field as a list of values, because APScheduler rejects steps wider than a range."""
    if part.whole:
        return "*"
    return ",".join(names[value] if names else str(value) for value in sorted(part.values))


def _keywords(options: JobOptions) -> dict[str, Any]:
    return {
        "coalesce": options.coalesce,
        "misfire_grace_time": options.grace_s,
        "max_instances": options.instances,
    }


def _nothing(*_arguments: object, **_keywords: object) -> None:
    """Do nothing. This is the body of every job and of the scheduler's thread methods."""


def _max_instances() -> int:
    from apscheduler import events

    return int(events.EVENT_JOB_MAX_INSTANCES)


def _executor(owner: Theirs) -> Any:
    """Return a synchronous executor that keeps the runs of slow jobs active until `finish`."""
    from apscheduler.events import EVENT_JOB_MISSED
    from apscheduler.executors.base import BaseExecutor, run_job

    class Direct(BaseExecutor):  # type: ignore[misc]  # the package has no types
        def __init__(self) -> None:
            super().__init__()
            self.going_on: list[str] = []

        def _do_submit_job(self, job: Any, run_times: list[datetime.datetime]) -> None:
            came = run_job(job, job._jobstore_alias, run_times, self._logger.name)
            for event in came:
                what = "missed" if event.code == EVENT_JOB_MISSED else "ran"
                owner.ran(job.id, event.scheduled_run_time, what)
            if owner.is_slow(job.id):
                self.going_on.append(job.id)
            else:
                self._run_job_success(job.id, came)

        def finish(self, name: str | None = None) -> None:
            ended = [job for job in self.going_on if name in (None, job)]
            self.going_on = [job for job in self.going_on if job not in ended]
            for job in ended:
                self._run_job_success(job, [])

    return Direct()


def _set_clock(moment: Callable[[], datetime.datetime]) -> Callable[[], None]:
    """Patch APScheduler to read the time from `moment`, and return a function that undoes this."""
    from apscheduler.executors import base as executors
    from apscheduler.schedulers import base as schedulers

    class Clock(datetime.datetime):
        @classmethod
        def now(cls, tz: datetime.tzinfo | None = None) -> Any:
            return moment().astimezone(tz)

    before = [(module, module.datetime) for module in (executors, schedulers)]

    def restore() -> None:
        for module, known in before:
            module.datetime = known

    for module, _ in before:
        module.datetime = Clock
    return restore
