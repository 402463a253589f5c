"""The reference as a user's function and class, with the injected bug that `CRON_BUG` names."""

import functools
import os
import pathlib
import threading
import time

from fuzzfarm.targets.scheduler.reference.cron import Schedule
from fuzzfarm.targets.scheduler.reference.disk import Folder
from fuzzfarm.targets.scheduler.reference.scheduler import Scheduler

_schedule = functools.lru_cache(256)(Schedule)


def _faults():
    return frozenset(os.environ.get("CRON_BUG", "").split())


def next_time(expression, after):
    return _schedule(expression, after.tzinfo, _faults()).next(after)


class _FolderOfThreads(Folder):
    """Waits for its lock without polling a clock, which stands still in a race."""

    def __init__(self, path):
        super().__init__(path)
        self.lock = threading.RLock()

    def locked(self):
        return self.lock


class Jobs:
    def __init__(self, folder: pathlib.Path, on_run):
        self.disk, self.on_run = _FolderOfThreads(folder), on_run
        self.restart()

    def restart(self):
        self.inner = Scheduler(self.disk, lambda: int(time.time()), self.on_run, _faults())

    def add(self, name, expression, zone):
        self.inner.add(name, expression, zone)

    def remove(self, name):
        self.inner.remove(name)

    def pause(self, name):
        self.inner.pause(name)

    def resume(self, name):
        self.inner.resume(name)

    def tick(self):
        self.inner.tick()
