"""Judges a missed time limit against the load that other processes put on this machine.

A probe computes for a moment on the cores that this process may use, and compares the CPU time
that it received with the wall time. The subject's own work must not count as load, so probes run
while it has nothing to do, and CPU time of the processes that this one started counts as received.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import random
import time
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.support.errors import MissingError

NOT_MEASURED: Final = "machine too busy to measure"
REASON: Final = "the machine was too busy to measure times: run the suite on an idle machine"
"""Reason for `remarks.untested`."""
QUIET: Final = 1.2
"""Slowdown below which a machine counts as idle, and limits apply as they are written."""
MARGIN: Final = 1.5
"""Factor on the slowdown. A probe sees only a moment, and a shared core also shares its caches."""
HANDOVERS: Final = 4
"""Times that one request may wait for a core: client and server each wake up about twice."""
SHORT_S: Final = 0.03
LONG_S: Final = 0.2
"""Wall seconds of a probe on one core: as a routine, and after a limit was missed."""
INTERVAL_S: Final = 1.0
"""Least time between two routine probes."""
MOST_CORES: Final = 4
MOST_EXTRA_S: Final = 120.0
"""Longest extension of a time limit, which keeps a scenario within the timeout of its suite."""
_PROCESSOR: Final = 36
"""Index of a thread's last core among the fields of `/proc/PID/stat` that follow its name."""


class MachineBusyError(MissingError):
    """A limit was missed by no more than the machine's load explains: no pass and no crash.

    A run reports the scenario as not measured and goes on. A replay exits with code 3.
    """


@dataclasses.dataclass(frozen=True, slots=True)
class Load:
    """The effect of other processes on a probe."""

    slowdown: float = 1.0
    """Wall seconds for each CPU second."""
    stall_s: float = 0.0
    """Longest time for which the probe did not run."""

    def allowance_s(self, limit_s: float) -> float:
        """Return how long work may take under this load if it takes `limit_s` without any."""
        if self.slowdown < QUIET:
            return limit_s
        return limit_s * self.slowdown * MARGIN + HANDOVERS * self.stall_s

    def error(self, figures: str) -> MachineBusyError:
        """Return the error for a measurement with these figures that this load spoiled."""
        return MachineBusyError(
            f"{NOT_MEASURED}: {figures}; at the same time a probe received {1 / self.slowdown:.0%} "
            f"of a core and waited up to {1000 * self.stall_s:.0f} ms; run it on an idle machine"
        )


def probe(seconds: float) -> Load:
    """Compute for so long on each of a few cores, and return the average load on them."""
    allowed = sorted(os.sched_getaffinity(0))
    loads = []
    for core in random.SystemRandom().sample(allowed, min(len(allowed), MOST_CORES)):
        with _pinned(core):
            loads.append(_spin(seconds, core))
    return _average(loads)


def _spin(seconds: float, core: int) -> Load:
    before = dict(_descendants(os.getpid(), core))
    # The CPU time is that of the whole process: a wait for one of our own threads is no load.
    began_s, used_s = time.monotonic(), time.process_time()
    wall_s = lost_s = stall_s = 0.0
    while wall_s < seconds:
        cpu_s = time.process_time() - used_s
        wall_s = time.monotonic() - began_s
        stall_s, lost_s = max(stall_s, wall_s - cpu_s - lost_s), wall_s - cpu_s
    cpu_s = time.process_time() - used_s
    cpu_s += sum(now - before.get(task, now) for task, now in _descendants(os.getpid(), core))
    return Load(max(wall_s / max(cpu_s, 1e-4), 1.0), stall_s)


def _descendants(pid: int, core: int) -> Iterator[tuple[str, float]]:
    """Yield the ID and CPU seconds of each thread on this core of the processes below `pid`."""
    for task in pathlib.Path(f"/proc/{pid}/task").glob("*"):
        with contextlib.suppress(OSError):  # the thread has ended, or the kernel lacks the file
            for child in (task / "children").read_bytes().split():
                yield from _descendants(int(child), core)
            fields = (task / "stat").read_bytes().rpartition(b")")[2].split()
            if pid != os.getpid() and int(fields[_PROCESSOR]) == core:
                yield task.name, int((task / "schedstat").read_bytes().split()[0]) / 1e9


@contextlib.contextmanager
def _pinned(core: int) -> Iterator[None]:
    """Run this thread on one core. Otherwise the probe would move to the only idle one."""
    allowed = os.sched_getaffinity(0)
    with contextlib.suppress(OSError):  # a container may forbid it
        os.sched_setaffinity(0, {core})
    try:
        yield
    finally:
        with contextlib.suppress(OSError):  # as above
            os.sched_setaffinity(0, allowed)


def _average(loads: Sequence[Load]) -> Load:
    share = sum(1 / load.slowdown for load in loads) / len(loads)
    return Load(1 / share, max(load.stall_s for load in loads))


class Baseline:
    """The load of the machine during one measurement. Use it from one thread."""

    def __init__(self) -> None:
        self._loads: list[Load] = []
        self._next_s = 0.0

    def sample(self) -> None:
        """Probe the machine unless that was just done. Call it while the subject is idle."""
        if time.monotonic() >= self._next_s:
            self._loads.append(probe(SHORT_S))
            self._next_s = time.monotonic() + INTERVAL_S

    def timeout_s(self, limit_s: float) -> float:
        """Return a timeout for work that may take `limit_s` on an idle machine."""
        self.sample()
        load = _average(self._loads)
        # With twice the allowance, a small rise of the load does not excuse a subject that hangs.
        return min(2 * load.allowance_s(limit_s) - limit_s, limit_s + MOST_EXTRA_S)

    def load(self) -> Load:
        """Probe the machine again, and return the higher of that load and the earlier average."""
        now = probe(LONG_S)
        earlier = _average(self._loads) if self._loads else now
        return max(now, earlier, key=lambda load: load.slowdown)

    def excuse(
        self, measured_s: float, limit_s: float, figures: str, fastest_s: float = 0.0
    ) -> None:
        """Raise MachineBusyError if the load explains a missed limit. Return if it does not.

        `fastest_s` is the best of many repetitions, which got a core without waiting for it.
        """
        load = self.load()
        is_explained = measured_s <= load.allowance_s(limit_s)
        if load.slowdown >= QUIET and is_explained and fastest_s <= limit_s * load.slowdown:
            raise load.error(figures)

    def excuse_cpu(self, factor: float, figures: str) -> None:
        """Raise MachineBusyError if the load explains CPU time that is `factor` times its limit.

        Waiting for a core costs no CPU time. Shared caches and hardware threads can double it.
        """
        if factor <= 2 and (load := self.load()).slowdown >= QUIET:
            raise load.error(figures)


class Deadline:
    """A limit on a wait, which is extended by as much as the load of the machine explains.

    An event that comes within the extension was not measured. One that does not is a failure.
    """

    def __init__(self, limit_s: float, what: str, idle_s: float = 0.0) -> None:
        """`what` names the failure, such as `nobody takes over`. `idle_s` is the part of the limit
        in which the subject only waits for a timer, which load does not stretch."""
        self._limit_s = limit_s
        self._idle_s = idle_s
        self._what = what
        self._baseline = Baseline()
        self._excuse: Load | None = None
        self._waited_s = 0.0

    def is_over(self, waited_s: float) -> bool:
        """Return whether a wait of this length has failed. Call it after each look in vain.

        Raise MachineBusyError if the load is so high that the extension would be too long.
        """
        self._waited_s = max(self._waited_s, waited_s)
        if waited_s <= self._limit_s:
            if waited_s >= INTERVAL_S:
                self._baseline.sample()
            return False
        self._excuse = self._excuse or self._baseline.load()
        if waited_s > self._idle_s + self._excuse.allowance_s(self._limit_s - self._idle_s):
            return True
        if waited_s > self._limit_s + MOST_EXTRA_S:
            self.require_measured()
        return False

    def require_measured(self) -> None:
        """Raise MachineBusyError if the wait needed the extension. Call it after the event."""
        if self._excuse is not None:
            figures = f"{self._what} for {self._waited_s:.2f} s (limit {self._limit_s:.3g} s)"
            raise self._excuse.error(figures)
