"""Measures the CPU time of the processes that a benchmark starts."""

from __future__ import annotations

import contextlib
import os
import resource
import signal
import time
from collections.abc import Iterator

from fuzzfarm.targets.support.platform import guardian, procfs


def process_s(pid: int) -> float:
    """Return the user and system CPU seconds of one process, without those of its children."""
    return procfs.cpu_s([pid])


class CpuMeter:
    """The CPU time of every process that this one starts from now on, with their descendants.

    Children that exist already, such as a referee's replay processes, are not counted. The caller
    must not start or reap any other child meanwhile, because the kernel keeps only one sum for the
    children that have ended.
    """

    def __init__(self) -> None:
        self._bystanders = set(procfs.children(os.getpid()))
        self._earlier_s = _reaped_s()

    def used_s(self) -> float:
        """Return the CPU seconds that the processes have used so far."""
        running_s = sum(stat.total_s for stat in procfs.stats(self._processes()))
        return _reaped_s() - self._earlier_s + running_s

    def kill_all(self) -> None:
        """Kill and reap the processes, including those that are forked meanwhile."""
        deadline_s = time.monotonic() + guardian.KILL_S
        while (processes := self._processes()) and time.monotonic() < deadline_s:
            guardian.send(processes, signal.SIGKILL)
            for pid in processes:
                # A grandchild can be reaped only once its parent has died.
                with contextlib.suppress(ChildProcessError):
                    os.waitpid(pid, os.WNOHANG)
            time.sleep(0.001)

    def _processes(self) -> list[int]:
        processes = []
        for child in procfs.children(os.getpid()):
            if child not in self._bystanders:
                processes += [child, *procfs.descendants(child)]
        return processes


@contextlib.contextmanager
def metering() -> Iterator[CpuMeter]:
    """Yield a meter, and kill the processes that it counts when the block ends."""
    # Otherwise, a daemon would take its CPU time with it to process 1.
    with guardian.adopting_orphans():
        meter = CpuMeter()
        try:
            yield meter
        finally:
            meter.kill_all()


def _reaped_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
