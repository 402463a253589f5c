"""Makes one process wait for a CPU, at the cost of a single busy process."""

import contextlib
import os
import subprocess
import sys

from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import own_time

CORE = min(host.cores())


@contextlib.contextmanager
def busy_core():
    """Keep the core busy on which `starve` waits."""
    with subprocess.Popen([sys.executable, "-S", "-c", "while True: pass"]) as spinning:
        try:
            os.sched_setaffinity(spinning.pid, {CORE})
            yield
        finally:
            spinning.kill()


def starve(seconds):
    """Give way to other processes on that core, until this one has waited so long."""
    os.sched_setaffinity(0, {CORE})
    os.nice(12)
    until_s = own_time.starved_s() + seconds
    while own_time.starved_s() < until_s:
        os.sched_yield()
