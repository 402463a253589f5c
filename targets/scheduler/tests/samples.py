"""Schedulers and functions as a user might write them, correct ones and ones with a bug."""
# ruff: noqa: ARG002 - a subclass may need the arguments of these hooks

import asyncio
import datetime
import functools
import re
import time
import zoneinfo

from fuzzfarm.targets.scheduler.reference.cron import Schedule

UTC = datetime.UTC
MINUTE = datetime.timedelta(minutes=1)


@functools.lru_cache(256)
def _schedule(expression, zone):
    return Schedule(expression, zone)


def aware(expression, after):
    if after.tzinfo is None:
        raise ValueError("the time needs a zone")
    return _schedule(expression, after.tzinfo).next(after)


def naive(expression, after):
    return aware(expression, after.replace(tzinfo=UTC)).replace(tzinfo=None)


def timestamp(start: float, spec: str) -> float:
    return aware(spec, datetime.datetime.fromtimestamp(start, UTC)).timestamp()


def milliseconds(spec: str, epoch: int) -> int:
    return int(timestamp(epoch // 1000, spec)) * 1000


def searches_one_year(expression, after):
    found = naive(expression, after)
    return found if (found - after).days <= 366 else None


class Cron:
    def __init__(self, text):
        self.text = text

    def next_after(self, t):
        return naive(self.text, t)

    def seconds_to_wait(self):
        return timestamp(time.time(), self.text) - time.time()


def from_monday(expression, after):
    """Take weekday 0 for Monday."""
    _schedule(expression, UTC)  # it rejects an invalid expression
    *others, weekdays = expression.split()
    if weekdays == "*":
        return naive(expression, after)
    week = (datetime.datetime(2024, 1, 7 + day) for day in range(7))
    days = [it.isoweekday() for it in week if naive(f"0 0 * * {weekdays}", it - MINUTE) == it]
    return naive(" ".join([*others, ",".join(str(day % 7 + 1) for day in days)]), after)


def includes_start(expression, after):
    return naive(expression, after - datetime.timedelta(microseconds=1))


def ignores_clock_changes(expression, after):
    return aware(expression, after.astimezone(datetime.timezone(after.utcoffset())))


def ignores_open_steps(expression, after):
    return naive(re.sub(r"(?<![-\d])(\d+)/\d+", r"\1", expression), after)


def rejects_lists(expression, after):
    if "," in expression:
        raise ValueError(f"bad field in {expression!r}")
    return naive(expression, after)


def describes(expression):
    return f"at {expression}"


class Once:
    """Makes up for missed runs once."""

    following = staticmethod(naive)

    def __init__(self):
        self.jobs, self.paused = {}, set()

    def add(self, name, expression, now):
        self.jobs[name] = (expression, self.following(expression, now))

    def remove(self, name):
        del self.jobs[name]
        self.paused.discard(name)

    def disable(self, name):
        self.paused.add(name)

    def enable(self, name):
        self.paused.remove(name)

    def tick(self, now):
        for name, (expression, due) in list(self.jobs.items()):
            if name not in self.paused and self.is_due(due, now):
                self.jobs[name] = (expression, self.following(expression, self.base(due, now)))
                if self.runs(due, now):
                    yield name

    def is_due(self, due, now):
        return due <= now

    def base(self, due, now):
        return now

    def runs(self, due, now):
        return True


class OnePerTick(Once):
    def base(self, due, now):
        return due


class Skips(Once):
    def runs(self, due, now):
        return now - due <= 5 * MINUTE


class AllWithCallbacks:
    """Reads the clock itself, includes the time of `add`, and has zones."""

    def __init__(self, clock=time.time):
        self.clock, self.jobs = clock, {}

    def add_job(self, func, cron, *, job_id, tz="UTC"):
        now = datetime.datetime.fromtimestamp(self.clock() - 0.001, zoneinfo.ZoneInfo(tz))
        self.jobs[job_id] = [func, cron, aware(cron, now)]

    def remove_job(self, job_id):
        del self.jobs[job_id]

    def run_pending(self):
        for job in list(self.jobs.values()):
            while job[2].timestamp() <= self.clock():
                job[0]()
                job[2] = aware(job[1], job[2])


class Polls:
    """Tests the current minute at each tick, and is asynchronous."""

    def __init__(self):
        self.jobs, self.last = {}, {}

    async def add(self, name, expression, callback):
        self.jobs[name], self.last[name] = (expression, callback), None

    async def remove(self, name):
        del self.jobs[name]

    async def poll(self):
        await asyncio.sleep(0)
        minute = datetime.datetime.now(UTC).replace(second=0, microsecond=0)
        for name, (expression, callback) in list(self.jobs.items()):
            before = minute - datetime.timedelta(seconds=1)
            if self.last[name] != minute and _schedule(expression, UTC).next(before) == minute:
                self.last[name] = minute
                await callback()


class Restarts(Once):
    def restart(self, now=None):
        return self


class RecomputesOnRestart(Once):
    def restart(self, now):
        new = RecomputesOnRestart()
        new.paused = self.paused
        for name, (expression, _) in self.jobs.items():
            new.add(name, expression, now)
        return new


class MissesTheExactTime(Once):
    def is_due(self, due, now):
        return due < now


class FromMonday(Once):
    following = staticmethod(from_monday)


class RunsTwice(Once):
    def base(self, due, now):
        return now - datetime.timedelta(microseconds=1)


class KeepsRemoved(Once):
    def remove(self, name):
        self.paused.discard(name)


class ForgetsPauses(Once):
    def enable(self, name):
        self.paused.discard(name)

    def restart(self):
        self.paused.clear()
