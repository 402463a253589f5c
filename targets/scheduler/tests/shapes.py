"""Code of each shape, which is correct unless the variable `CRON_BUG` names a bug."""

import asyncio
import dataclasses
import datetime
import os
import time
import zoneinfo
from time import time as seconds

from fuzzfarm.targets.scheduler.reference.cron import Schedule

UTC = datetime.UTC


def aware(expression, after):
    bug = os.environ.get("CRON_BUG")
    if after.tzinfo is None:
        raise ValueError("the time needs a zone")
    if "," in expression and bug == "rejects":
        raise ValueError(f"bad field in {expression!r}")
    if "," in expression and bug == "raises":
        return expression.split()[5]
    if bug == "hour":
        expression = expression.replace(" 7 ", " 8 ")
    zone = datetime.timezone(after.utcoffset()) if bug == "zone" else after.tzinfo
    found = Schedule(expression, zone).next(after)
    return str(found) if bug == "text" and "," in expression else found


def naive(expression, after):
    return aware(expression, after.replace(tzinfo=UTC)).replace(tzinfo=None)


def timestamp(start: float, spec: str) -> float:
    return aware(spec, datetime.datetime.fromtimestamp(start, UTC)).timestamp()


def milliseconds(spec: str, epoch: int) -> int:
    return int(timestamp(epoch // 1000, spec)) * 1000


async def awaited(expression, after):
    return naive(expression, after)


class Cron:
    def __init__(self, text):
        self.text = text

    def next_after(self, t):
        return naive(self.text, t)

    def seconds_to_wait(self):
        return timestamp(seconds(), self.text) - seconds()

    def time_to_wait(self):
        now = datetime.datetime.now(UTC)
        return aware(self.text, now) - now


class Names:
    def __init__(self):
        self.jobs, self.paused = {}, set()

    def add(self, name, expression, now):
        self.jobs[name] = (expression, naive(expression, now))

    def remove(self, name):
        self.paused.discard(name)
        if os.environ.get("CRON_BUG") != "remove":
            del self.jobs[name]

    def pause(self, name):
        self.paused.add(name)

    def resume(self, name):
        self.paused.remove(name)

    def restart(self):
        if os.environ.get("CRON_BUG") == "restart":
            self.paused.clear()

    def tick(self, now):
        for name, (expression, due) in list(self.jobs.items()):
            is_due = due < now if os.environ.get("CRON_BUG") == "edge" else due <= now
            if is_due and name not in self.paused:
                self.jobs[name] = (expression, naive(expression, now))
                yield name


class Pairs(Names):
    def tick(self, now):
        return [(now, name) for name in super().tick(now)] or None


@dataclasses.dataclass
class Job:
    name: str


class Jobs(Names):
    """Is given a clock."""

    def __init__(self, clock):
        super().__init__()
        self.clock = clock

    def add(self, name, expression):
        super().add(name, expression, self.clock())
        return Job(name)

    def tick(self):
        return [Job(name) for name in super().tick(self.clock())]


class Callbacks:
    """Has a clock as a default."""

    def __init__(self, clock=time.time):
        self.clock, self.names, self.callbacks = clock, Names(), {}

    def now(self):
        return datetime.datetime.fromtimestamp(self.clock(), zoneinfo.ZoneInfo("UTC")).replace(
            tzinfo=None
        )

    def add_job(self, func, cron, *, job_id):
        self.callbacks[job_id] = func
        self.names.add(job_id, cron, self.now())

    def remove_job(self, job_id):
        self.names.remove(job_id)

    def run_pending(self):
        for name in self.names.tick(self.now()):
            self.callbacks[name]()


class Tasks(Callbacks):
    """Reads dates, and runs each callback in a task."""

    def __init__(self):
        super().__init__()
        self.tasks = []

    def now(self):
        return datetime.datetime.now(UTC).replace(tzinfo=None)

    async def run_pending(self):
        async def run(name):
            await self.callbacks[name]()

        self.tasks += [asyncio.create_task(run(name)) for name in self.names.tick(self.now())]
