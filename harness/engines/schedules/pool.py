"""Runs several trials at once, each in a fork of the worker."""

from __future__ import annotations

import contextlib
import dataclasses
import multiprocessing.connection
import os
import signal
import sys
import time
import traceback
from collections.abc import Iterator

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.workers import limits, servers
from fuzzfarm.harness.workers.protocol import channel
from fuzzfarm.targets.frontends.cluster.outcomes import Verdict
from fuzzfarm.targets.frontends.cluster.replaying import errors
from fuzzfarm.targets.frontends.cluster.schedules import Schedule
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.frontends.cluster.trials import run_trial
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import machine_load
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.world.hang_detection import DISTURBED, Undecided

TOO_LONG = "a trial did not end within its time limit: look for a client call without a timeout"


@dataclasses.dataclass(frozen=True, slots=True)
class ScheduleResult:
    """The result of one trial."""

    schedule: Schedule
    failures: dict[str, Failure] = dataclasses.field(default_factory=dict)
    """The failures, by the value of `Schedule.expected` that selects each in a replay."""
    undecided: tuple[str, ...] = ()
    operations: dict[str, int] = dataclasses.field(default_factory=dict)
    refusal: FarmError | None = None
    """The reason why the trial could not run, such as a node that does not start."""
    bug: str = ""
    """The traceback of an error in the farm's own code."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Fork:
    pid: int
    schedule: Schedule
    deadline_s: float


class TrialPool:
    """The trials that are running. Their processes end with this one."""

    def __init__(self, settings: ClusterSettings, timeout_s: float) -> None:
        self._settings = settings
        self._timeout_s = timeout_s
        self._forks: dict[multiprocessing.connection.Connection, _Fork] = {}

    @property
    def running(self) -> list[Schedule]:
        """The schedule of each running trial."""
        return [fork.schedule for fork in self._forks.values()]

    def start(self, schedule: Schedule) -> None:
        """Start a trial without waiting for it."""
        reader, writer = multiprocessing.connection.Pipe(duplex=False)
        pid = os.fork()
        if pid == 0:
            try:
                signal.signal(signal.SIGTERM, _unwind)
                limits.die_with_parent()
                channel.disconnect()
                writer.send(_tried(self._settings, schedule))
            finally:
                os._exit(0)
        writer.close()
        self._forks[reader] = _Fork(pid, schedule, time.monotonic() + self._timeout_s)

    def finished(self, wait_s: float) -> Iterator[ScheduleResult]:
        """Yield the results that arrive within `wait_s`, and end the trials that are overdue."""
        ready = multiprocessing.connection.wait(list(self._forks), wait_s)
        for reader, fork in list(self._forks.items()):
            if reader not in ready and time.monotonic() < fork.deadline_s:
                continue
            result = ScheduleResult(
                fork.schedule, undecided=(DISTURBED if reader in ready else TOO_LONG,)
            )
            with reader, contextlib.suppress(EOFError, OSError):  # the fork was killed
                result = reader.recv() if reader in ready else result
            del self._forks[reader]
            os.kill(fork.pid, signal.SIGKILL)
            os.waitpid(fork.pid, 0)
            yield result

    def close(self, wait_s: float) -> None:
        """Ask the running trials to end, and give them up to `wait_s` to clean up."""
        deadline_s = time.monotonic() + wait_s
        for fork in self._forks.values():
            os.kill(fork.pid, signal.SIGTERM)
        for reader in self._forks:
            reader.poll(max(deadline_s - time.monotonic(), 0.0))


def _unwind(_number: int, _frame: object) -> None:
    """End a trial through its `finally` blocks, which a second signal must not interrupt."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    sys.exit()


def _tried(settings: ClusterSettings, schedule: Schedule) -> ScheduleResult:
    try:
        verdict = _verdict(settings, schedule)
        failures = {key: servers.failure_of(it) for key, it in errors(schedule, verdict).items()}
    except FarmError as error:
        return ScheduleResult(schedule, refusal=error)
    except Exception:  # our own bug must not look like a failure of the cluster
        return ScheduleResult(schedule, bug=traceback.format_exc())
    return ScheduleResult(schedule, failures, verdict.undecided, dict(verdict.counts))


def _verdict(settings: ClusterSettings, schedule: Schedule) -> Verdict:
    try:
        return run_trial(settings, schedule)
    except ServerFailure as death:
        return Verdict(death=death)
    except machine_load.MachineBusyError:
        return Verdict(undecided=(machine_load.REASON,))
    except Undecided as error:
        return Verdict(undecided=(error.reason or str(error),))
