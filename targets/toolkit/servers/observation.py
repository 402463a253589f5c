"""Decides after each execution whether a started server has died, hangs or has reported a bug."""

from __future__ import annotations

import os
import signal
import weakref
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.platform import procfs
from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.support.processes.log import Log
from fuzzfarm.targets.support.processes.tree import ProcessTree
from fuzzfarm.targets.toolkit.servers import failures, reports
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.world.hang_detection import FROZEN, HANGS, Undecided, disturbed

REPORT_S: Final = deadlines.scaled(60.0)
"""The wall-clock seconds that a server may take to finish a report or to become idle."""
HANG_S: Final = 1.0
"""The CPU seconds for which a server may stay busy after a check has failed."""
BRIEF_S: Final = 0.05
"""The CPU seconds for which a busy server is awaited after a check has passed."""
QUIET_S: Final = 0.002
"""The time for which a suspect server must stay idle. A thread may be about to wake another."""
WRAPPER_S: Final = 1.0
"""The time that a wrapper gets to pass on the exit code of its server."""
_IDLE: Final = frozenset("SZX")


class Observed:
    """One run of a server, from its readiness to its end."""

    def __init__(self, tree: ProcessTree, port: int, logs: Sequence[Log]) -> None:
        self.port = port
        self._tree = tree
        self._members = tree.members()
        self._can_idle = True
        self._can_idle = self._await_idle(2 * BRIEF_S, QUIET_S) != HANGS
        self._members = tree.members()
        self.listeners = procfs.listeners(self._members, port)
        """The processes that held the listening socket at the start, if that could be read."""
        self.pid = next(iter(self.listeners), tree.pid)
        """The server itself, which may be the descendant of a wrapper."""
        self._reports = reports.Reports(logs)
        self._memory = -1
        try:
            self._memory = os.open(f"/proc/{self.pid}/statm", os.O_RDONLY)
        except OSError:
            return
        weakref.finalize(self, os.close, self._memory)

    def is_calm(self) -> bool:
        """Return whether nothing hints at a failure, in a few microseconds."""
        if self._reports.have_begun() or self._is_exiting() or self._tree.exit_code() is not None:
            return False
        self._reports.pass_execution()
        return True

    def linger(self, seconds: float) -> bool:
        """Wait for a delayed failure, and return whether there is a hint of one."""
        return any(self._reports.have_begun() or self._is_exiting() for _ in waits.polls(seconds))

    def verdict(self, *, suspect: bool) -> ServerFailure | Undecided | None:
        """Wait until the server has finished its work, and return its failure, if any."""
        if not suspect:
            self._await_idle(BRIEF_S, 0.0)
            if self.is_calm():
                return None
        state = self._await_idle(HANG_S, QUIET_S)
        if self._reports.have_begun() and state != FROZEN:
            self._await_report()
        if self._tree.exit_code() is not None or not procfs.is_alive(self.pid):
            return self._death()
        output = self._reports.text()
        has_begun = self._reports.have_begun()
        self._reports.skip()
        if has_begun and (failure := failures.of_report(output)):
            return failure
        if state == FROZEN:
            return disturbed(FROZEN)
        if suspect and state == HANGS and self._can_idle:
            return ServerFailure(failures.HUNG, None, output)
        if not all(map(procfs.is_alive, self.listeners)):
            self.listeners = procfs.listeners(self._tree.members(), self.port)
            return ServerFailure(failures.LOST_WORKER, None, output) if suspect else None
        return None

    def output(self) -> str:
        """Return the output of the current execution."""
        return self._reports.text()

    def _is_exiting(self) -> bool:
        """Return whether the process has released its memory, as it does before its sockets."""
        try:
            return os.pread(self._memory, 2, 0) == b"0 "
        except OSError:
            return True

    def _await_idle(self, most_cpu_s: float, quiet_s: float) -> str:
        """Wait until all threads sleep. Return HANGS or FROZEN if they do not, and otherwise ""."""
        most_cpu_s = most_cpu_s if self._can_idle else 0.0
        began_s = None
        active_s = 0.0
        listed_s = 0.0
        for waited_s in waits.polls(REPORT_S):
            if waited_s > listed_s + 0.1:
                self._members = self._tree.members()
                listed_s = waited_s
            states = procfs.states(self._members)
            if "T" in states:
                return FROZEN
            if states <= _IDLE:
                if waited_s >= active_s + quiet_s:
                    return ""
                continue
            active_s = waited_s
            used_s = procfs.cpu_s(self._members)
            began_s = used_s if began_s is None else began_s
            if used_s - began_s >= most_cpu_s and (self._can_idle or waited_s >= quiet_s):
                break
        return HANGS

    def _await_report(self) -> None:
        for _ in waits.polls(REPORT_S):
            if self._is_exiting() or not reports.is_unfinished(self._reports.text()):
                break
        # A sanitizer ends the process after its summary, and a runtime after its backtrace.
        self._await_idle(10 * HANG_S if self._is_writing() else HANG_S, 2 * QUIET_S)

    def _is_writing(self) -> bool:
        """Return whether Rust has only begun a backtrace, for which it reads debug information."""
        return self._reports.text().rstrip().endswith("stack backtrace:")

    def _death(self) -> ServerFailure | Undecided:
        for _ in waits.polls(WRAPPER_S if self.pid != self._tree.pid else REPORT_S):
            if self._tree.exit_code() is not None:
                break
        code = self._tree.exit_code()
        output = self._reports.text(late=True)
        if self._tree.is_too_big:
            return ServerFailure(failures.TOO_BIG, None, output)
        if code is None:
            return ServerFailure(failures.DIED, None, output)
        if self.pid != self._tree.pid:  # a shell adds 128 to a signal, or only prints its name
            code = 128 - code if code - 128 in signal.valid_signals() else code
            code = -reports.signal_of_child(output) or code
        return failures.of_exit(code, output)
