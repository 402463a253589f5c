"""Schedulers with timers, intervals and files, which are correct unless `CRON_BUG` names a bug."""

import asyncio
import contextlib
import datetime
import heapq
import inspect
import json
import os
import pathlib
import queue
import sched
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from time import sleep

from fuzzfarm.targets.scheduler.tests.samples import Once
from fuzzfarm.targets.scheduler.tests.shapes import naive, timestamp

UTC = datetime.UTC


def has(bug):
    return os.environ.get("CRON_BUG") == bug


def guarded(callback):
    if has("unguarded"):
        callback()
        return
    with contextlib.suppress(Exception):
        callback()


class LoopTimers:
    """Has no coroutine function, but needs a running event loop."""

    def __init__(self):
        self.timers = {}

    def add(self, name, expression, callback):
        def arm():
            now = datetime.datetime.now(UTC).replace(tzinfo=None)
            delay = (naive(expression, now) - now).total_seconds()
            self.timers[name] = asyncio.get_running_loop().call_later(delay, ring)

        def ring():
            if has("in-timer"):
                callback()
                return name + 1
            if not has("first-only"):
                arm()
            return callback()

        arm()

    def remove(self, name):
        timer = self.timers.pop(name)
        if not has("remove"):
            timer.cancel()


class TimersAndTick(LoopTimers):
    async def run_due(self):
        await asyncio.sleep(0)  # the timers do the work


class TaskPerJob:
    """Awaits its jobs. An interval counts from the last run."""

    def __init__(self):
        self.tasks = {}

    async def every(self, name, interval: datetime.timedelta, func):
        seconds = interval.seconds if has("days") and interval.days else interval.total_seconds()

        async def repeat():
            while self.tasks.get(name) is task or has("self-removal"):
                await asyncio.sleep(seconds or 1)
                await func()

        task = self.tasks[name] = asyncio.create_task(repeat())

    async def call_later(self, name, delay, func):
        async def once():
            await asyncio.sleep(delay)
            await func()
            if has("twice") and delay > 200:
                await func()

        self.tasks[name] = asyncio.create_task(once())

    async def cancel(self, name):
        task = self.tasks.pop(name)
        if task is not asyncio.current_task():
            task.cancel()

    async def aclose(self):
        for task in self.tasks.values():
            task.cancel()
        await asyncio.gather(*self.tasks.values(), return_exceptions=True)


class CatchingUp:
    """Polls in a task, and runs a job for each of its minutes since the one in which it came."""

    def __init__(self):
        self.tasks = {}

    async def add(self, name, expression, callback):
        async def poll():
            due = timestamp(added - 60, expression)
            while True:
                await asyncio.sleep(65 if has("slow") else 5)
                while due <= time.time():
                    guarded(callback)
                    due = timestamp(due, expression)

        added = time.time()
        self.tasks[name] = asyncio.create_task(poll())

    async def remove(self, name):
        self.tasks.pop(name).cancel()


class ThreadTimers:
    def __init__(self):
        self.timers = {}

    def add(self, name, expression, callback):
        def arm():
            self.timers[name] = threading.Timer(
                timestamp(time.time(), expression) - time.time(), ring
            )
            self.timers[name].start()

        def ring():
            if has("self-removal"):
                guarded(callback)
                arm()
            else:
                arm()
                callback()

        arm()

    def remove(self, name):
        timer = self.timers.pop(name)
        if not has("remove"):
            timer.cancel()


class Background:
    """Has one thread and a heap. An interval has a fixed rate, and begins with a run."""

    def __init__(self):
        self.changed, self.heap, self.is_running = threading.Condition(), [], False
        self.thread = threading.Thread(target=self._work)

    def start(self):
        self.is_running = True
        self.thread.start()

    def shutdown(self):
        with self.changed:
            self.is_running = False
            self.changed.notify()
        self.thread.join()

    def add_interval(self, name, seconds, callback):
        self._push(time.time(), name, seconds, callback)

    def add_at(self, name, when: datetime.datetime, callback):
        self._push(when.astimezone(UTC).timestamp(), name, None, callback)

    def remove(self, name):
        with self.changed:
            self.heap = sorted(entry for entry in self.heap if entry[1] != name)

    def _push(self, *entry):
        with self.changed:
            heapq.heappush(self.heap, entry)
            if len(self.heap) == 1 or not has("no-wakeup"):
                self.changed.notify()

    def _work(self):
        with self.changed:
            while self.is_running:
                delay = self.heap[0][0] - time.time() if self.heap else None
                if delay is None or delay > 0:
                    self.changed.wait(delay)
                    continue
                due, name, seconds, callback = heapq.heappop(self.heap)
                if seconds:
                    heapq.heappush(self.heap, (due + seconds, name, seconds, callback))
                guarded(callback)


class Poller:
    """Looks at its jobs each second, and waits for its sleeping thread when it is closed."""

    def __init__(self, on_run):
        self.on_run, self.jobs, self.is_running = on_run, {}, True
        self.thread = threading.Thread(target=self._work)
        self.thread.start()

    def add(self, name, expression):
        self.jobs[name] = (expression, timestamp(time.time(), expression))

    def remove(self, name):
        if not has("remove"):
            del self.jobs[name]

    def close(self):
        self.is_running = False
        self.thread.join()

    def _work(self):
        while self.is_running:
            for name, (expression, due) in list(self.jobs.items()):
                if due <= time.time():
                    self.jobs[name] = (expression, timestamp(time.time(), expression))
                    guarded(lambda name=name: self.on_run(name))
            self._rest()

    def _rest(self):
        sleep(1)


class SlowPoller(Poller):
    def _rest(self):
        with contextlib.suppress(queue.Empty):
            queue.Queue().get(timeout=45)


class Events:
    """Has only one-off jobs, on the standard library's `sched`."""

    def __init__(self):
        self.queue, self.events = sched.scheduler(time.time), {}

    def add(self, name, due: float, action):
        self.events[name] = self.queue.enterabs(due, 1, action)

    def cancel(self, name):
        self.queue.cancel(self.events.pop(name))

    def run_pending(self):
        self.queue.run(blocking=False)


class Intervals:
    """Has only interval jobs, and lets the exception of a job end the tick."""

    def __init__(self):
        self.jobs, self.paused = {}, set()

    def add(self, name, interval, callback):
        self.jobs[name] = [time.monotonic() + interval, interval, callback]

    def remove(self, name):
        del self.jobs[name]
        self.paused.discard(name)

    def pause(self, name):
        self.paused.add(name)

    def resume(self, name):
        self.paused.remove(name)

    def count(self):
        return len(self.jobs)

    def tick(self):
        for name, job in self.jobs.items() if has("self-removal") else list(self.jobs.items()):
            if job[0] <= time.monotonic() and name not in self.paused:
                if has("starves"):
                    job[2]()
                job[0] = time.monotonic() + job[1] - (has("early") and job[1] > 1)
                if not has("starves"):
                    job[2]()


class OtherNames:
    def __init__(self):
        self.inner = Intervals()

    def plan(self, key, period_ms, fn):
        self.inner.add(key, period_ms / 1000, fn)

    def forget(self, key):
        self.inner.remove(key)

    def step(self):
        self.inner.tick()


class Batches:
    """Moves all due jobs on before it calls them, and reports failures with its own error."""

    def __init__(self):
        self.jobs = {}

    def every(self, label, seconds, work):
        if seconds < 5:
            raise ValueError("the shortest interval is 5 s")
        self.jobs[label] = [time.time() + seconds, seconds, work]

    def cancel_job(self, label):
        del self.jobs[label]

    def run_pending(self):
        due, failures = [job for job in self.jobs.values() if job[0] <= time.time()], 0
        for job in due:
            job[0] = time.time() + job[1] * (1000 if has("long") and job[1] > 200 else 1)
        for job in due:
            try:
                self._call(job[2])
            except Exception:
                if has("unguarded"):
                    raise
                failures += 1
        if failures:
            raise RuntimeError(f"{failures} jobs have failed")

    def _call(self, work):
        work()


class UnderLock(Batches):
    def __init__(self):
        super().__init__()
        self.lock = threading.Lock()

    def cancel_job(self, label):
        with self.lock:
            super().cancel_job(label)

    def _call(self, work):
        with self.lock:
            work()


class RejectsReentry(Batches):
    is_calling = False

    def cancel_job(self, label):
        if self.is_calling:
            raise RuntimeError("a job cannot change its scheduler")
        super().cancel_job(label)

    def _call(self, work):
        self.is_calling = True
        guarded(work)
        self.is_calling = False


class Retries(Batches):
    def _call(self, work):
        try:
            work()
        except Exception:
            time.sleep(600)
            work()


class InExecutor(Batches):
    def _call(self, work):
        asyncio.get_running_loop().run_in_executor(None, guarded, work)


class Pooled(Background):
    """Submits its jobs to a pool while it holds its lock."""

    def __init__(self):
        super().__init__()
        self.pool = ThreadPoolExecutor(1)

    def shutdown(self):
        super().shutdown()
        self.pool.shutdown()

    def _push(self, *entry):
        super()._push(*entry[:-1], lambda: self.pool.submit(entry[-1]))


class ThreadPerJob:
    def __init__(self):
        self.jobs = {}

    def schedule(self, name, interval, task):
        def repeat():
            while not stopped.wait(interval):
                guarded(task)

        stopped, thread = self.jobs[name] = threading.Event(), threading.Thread(target=repeat)
        thread.start()

    def unschedule(self, name):
        stopped, thread = self.jobs.pop(name)
        stopped.set()
        if has("self-removal") and thread is threading.current_thread():
            del self.jobs[name]


class OnlyCoroutines(TaskPerJob):
    async def every(self, name, interval: datetime.timedelta, func):
        if not inspect.iscoroutinefunction(func):
            raise TypeError("a job is a coroutine function")
        await super().every(name, interval, func)


class Saved:
    """Keeps its jobs in a file, but not their runs, except for the end of a one-off job."""

    def __init__(self, folder, now):
        self.file = pathlib.Path(folder, "jobs.json")
        self.jobs = json.loads(self.file.read_text()) if self.file.exists() else {}
        self.due = {name: self._first(job, now) for name, job in self.jobs.items()}

    def add(self, name, expression, now: float):
        self._add(name, expression, now)

    def add_once(self, name, due: float, now: float):
        self._add(name, due, now)

    def remove(self, name):
        del self.jobs[name], self.due[name]
        if not has("unsaved-removal"):
            self._save()

    def run_due(self, now: float):
        names = [name for name, due in self.due.items() if due <= now]
        for name in names:
            if isinstance(self.jobs[name], str):
                self.due[name] = timestamp(now, self.jobs[name])
            else:
                self.remove(name)
        return names

    def close(self):
        if has("saves-late"):
            self._save()

    def _add(self, name, job, now):
        self.due[name] = self._first(job, now)
        self.jobs[name] = job
        if not has("saves-late"):
            self._save()

    def _first(self, job, now):
        return timestamp(now, job) if isinstance(job, str) else job

    def _save(self):
        self.file.write_text(json.dumps(self.jobs))


def validating(expression, after):
    """Reject invalid expressions with ValueError, like `int` does."""
    fields = expression.split()
    if len(fields) != 5:
        raise ValueError("an expression has five fields")
    if has("zero-step") and fields[0].partition("/")[2] == "0":
        return after + datetime.timedelta(minutes=60 // int(fields[0][-1]))
    if has("overflowing-day") and fields[2] in ("30", "31") and fields[3] == "2":
        fields[2:4] = "1", "3"
    return naive(" ".join(fields), after)


def trusting(expression, after):
    """Assume that the expression is valid."""
    try:
        return naive(expression, after)
    except Exception:  # a search without validation ends with the calendar
        return after + datetime.timedelta.max


class Validating(Once):
    following = staticmethod(validating)
