"""Decides whether the load from other processes on this machine explains a missed time limit.

A probe runs a short busy loop on the cores that this process may use, and compares the CPU time
that it received with the wall-clock time. The subject's own work must not count as load. So probes
run while the subject is idle, and the CPU time of this process's descendants counts as received.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os
import random
import time
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import host

NOT_MEASURED: Final = "machine too busy to measure"
REASON: Final = "the machine was too busy to measure times: run the suite on an idle machine"
"""The reason that is passed to `remarks.untested`."""
QUIET: Final = 1.2
"""The slowdown below which a machine counts as idle, so that limits apply unchanged."""
MARGIN: Final = 1.5
"""The safety factor on the slowdown. A probe is brief, and a shared core also shares its caches."""
HANDOVERS: Final = 4
"""The number of times that one request may wait for a core.

Client and server each wake up about twice.
"""
SHORT_S: Final = 0.03
LONG_S: Final = 0.2
"""The wall-clock seconds of a probe on one core: short routinely, long after a missed limit."""
INTERVAL_S: Final = 1.0
"""The minimum time between two routine probes."""
MOST_CORES: Final = 4
MOST_EXTRA_S: Final = 120.0
"""The longest extension of a time limit. It keeps a scenario within the timeout of its suite."""


class MachineBusyError(MissingError):
    """A missed time limit that the machine's load explains. It is neither a pass nor a crash.

    A run reports the scenario as not measured and continues. A replay exits with code 3.
    """


@dataclasses.dataclass(frozen=True, slots=True)
class Load:
    """The effect of other processes on a probe."""

    slowdown: float = 1.0
    """The wall-clock seconds that passed for each CPU second that the probe received."""
    stall_s: float = 0.0
    """The longest time for which the probe did not run."""

    def allowance_s(self, limit_s: float) -> float:
        """Return how long work may take under this load if it takes `limit_s` on an idle
        machine."""
        if self.slowdown < QUIET:
            return limit_s
        return limit_s * self.slowdown * MARGIN + HANDOVERS * self.stall_s

    def error(self, figures: str) -> MachineBusyError:
        """Return the error for a measurement that this load spoiled. `figures` describes it."""
        return MachineBusyError(
            f"{NOT_MEASURED}: {figures}; at the same time a probe received {1 / self.slowdown:.0%} "
            f"of a core and waited up to {1000 * self.stall_s:.0f} ms; run it on an idle machine"
        )


def probe(seconds: float) -> Load:
    """Run a busy loop for `seconds` on each of a few cores, and return their average load."""
    allowed = host.cores()
    loads = []
    for core in random.SystemRandom().sample(allowed, min(len(allowed), MOST_CORES)):
        with _pinned(core):
            loads.append(_spin(seconds, core))
    return _average(loads)


def _spin(seconds: float, core: int) -> Load:
    before = dict(_descendants(os.getpid(), core))
    # Use the CPU time of the whole process, so that our own threads do not count as load.
    began_s, used_s = time.monotonic(), time.process_time()
    wall_s = lost_s = stall_s = 0.0
    while wall_s < seconds:
        cpu_s = time.process_time() - used_s
        wall_s = time.monotonic() - began_s
        stall_s, lost_s = max(stall_s, wall_s - cpu_s - lost_s), wall_s - cpu_s
    cpu_s = time.process_time() - used_s
    cpu_s += sum(now - before.get(task, now) for task, now in _descendants(os.getpid(), core))
    return Load(max(wall_s / max(cpu_s, 1e-4), 1.0), stall_s)


def _descendants(pid: int, core: int) -> Iterator[tuple[int, float]]:
    """Yield the ID and CPU seconds of each descendant's thread that last ran on this core."""
    for member in host.descendants(pid):
        yield from host.used_on(member, core).items()


@contextlib.contextmanager
def _pinned(core: int) -> Iterator[None]:
    """Pin this thread to one core. Otherwise the kernel would move the probe to an idle core."""
    allowed = host.cores()
    host.pin([core])
    try:
        yield
    finally:
        host.pin(allowed)


def _average(loads: Sequence[Load]) -> Load:
    share = sum(1 / load.slowdown for load in loads) / len(loads)
    return Load(1 / share, max(load.stall_s for load in loads))


class Baseline:
    """Tracks the machine's load during one measurement, to adjust time limits. Not thread-safe."""

    def __init__(self) -> None:
        self._loads: list[Load] = []
        self._next_s = 0.0

    def sample(self) -> None:
        """Probe the load, unless the last probe was recent. Call this while the subject is idle."""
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
        """Raise MachineBusyError if the load explains a missed limit, and otherwise do nothing.

        `figures` describes the measurement in the error message. `fastest_s` is the best time of
        many repetitions, which is assumed not to include a wait for a core.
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
    """A time limit for a wait, extended by as much as the machine's load explains.

    If the awaited event happens only during the extension, the result counts as not measured. If it
    does not happen by then either, the wait has failed.
    """

    def __init__(self, limit_s: float, what: str, idle_s: float = 0.0) -> None:
        """Create a deadline of `limit_s` seconds.

        `what` describes the failure, such as `no node takes over`. `idle_s` is the part of the
        limit in which the subject only waits for a timer, which load does not stretch.
        """
        self._limit_s = limit_s
        self._idle_s = idle_s
        self._what = what
        self._baseline = Baseline()
        self._excuse: Load | None = None
        self._waited_s = 0.0

    def is_over(self, waited_s: float) -> bool:
        """Return whether a wait of `waited_s` has failed. Call this after each unsuccessful poll.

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
