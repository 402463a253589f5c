"""The part of one run on one node: it starts the supervisor, and answers orders with reports."""

from __future__ import annotations

import collections
import dataclasses
import json
import os
import time
from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.distributed.messages import NodeError, NodeReport, Order
from fuzzfarm.harness.distributed.node import course, lease
from fuzzfarm.harness.distributed.node.course import Course
from fuzzfarm.harness.distributed.project.workspace import Workspace
from fuzzfarm.harness.distributed.results.exchange import NodeExchange
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.runs.api import SupervisorProcess
from fuzzfarm.harness.support.exit_status import InternalError
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.targets.support.errors import FarmError

MAX_EVENT_BYTES: Final = 4 << 20
"""The size of the events in one report. Further ones wait for the next report."""
CHECK_S: Final = 0.2
"""The interval between two checks of the supervisor during a slice."""
_SUPERVISOR: Final = "fuzzfarm.harness.distributed.node.supervisor_process"


class NodeSession:
    """A run in a workspace. It changes the working directory and environment of this process."""

    def __init__(self, workspace: Workspace, cores: int) -> None:
        os.chdir(workspace.cwd)
        os.environ.update(workspace.environment)
        self._python, self._cores = workspace.python, cores
        self._home = open_home(workspace.home)
        self._exchange = NodeExchange(self._home, workspace.cwd)
        self._supervisor: SupervisorProcess | None = None
        self._starts = 0
        self._is_planning = False
        """Whether the supervisor has yet to emit its first event."""
        self._unsent: collections.deque[str] = collections.deque()
        """The lines of events, and the names of ended jobs as JSON strings, in their order."""
        self._ended: list[str] = []
        """The ended jobs whose events have all been sent."""
        self._more_findings = b""
        """The findings that did not fit into the report for the last order."""
        self._error = ""

    def answer(self, order: Order, is_abandoned: Callable[[], bool]) -> NodeReport:
        """Work for one slice, and return its report.

        Raise NodeError if the supervisor has failed, once everything before that is reported.
        """
        now_s = time.monotonic()
        report_s = now_s + (0.0 if order.is_last else order.slice_s)
        self._collect()
        if order.findings:
            self._exchange.take(order.findings)
        weights = {job: it for job, it in order.weights.items() if job not in self._ended}
        course.write(
            self._home.root, Course(weights, now_s + order.left_s, report_s, order.is_last)
        )
        if order.is_last:
            self._await_end(lease.SHUTDOWN_S)
        else:
            self._work(order, report_s, is_abandoned)
        if self._error and not self._unsent:
            raise NodeError(self._error)
        # The events are read first, so that the findings include their crashes.
        events = self._take_events()
        findings = self._more_findings or self._exchange.give(is_last=order.is_last)
        self._more_findings = self._exchange.give(is_last=True) if order.is_last else b""
        has_ended = order.is_last and not (self._unsent or self._more_findings or self._error)
        return NodeReport(order.number, events, tuple(self._ended), has_ended, findings)

    def stop(self) -> None:
        """Stop the supervisor because nobody renews its lease. Its events are kept."""
        if self._supervisor is not None:
            self._supervisor.stop()
            self._await_end(lease.ABANDON_S)

    def _work(self, order: Order, report_s: float, is_abandoned: Callable[[], bool]) -> None:
        """Keep a supervisor running until the report is due, or until a job ends."""
        while not self._error and not is_abandoned():
            if self._supervisor is None:
                self._start(order)
            time.sleep(max(min(report_s - time.monotonic(), CHECK_S), 0.0))
            if self._collect() or time.monotonic() >= report_s:
                return

    def _start(self, order: Order) -> None:
        request = RunRequest.from_dict(order.request)
        # With its first seed, a second supervisor would repeat the same mutations.
        is_repeated = self._starts > 0 and request.seed is not None and request.executions is None
        request = dataclasses.replace(
            request,
            jobs=min(request.jobs or self._cores, self._cores),
            home=self._home.root,
            python=self._python,
            seed=f"{request.seed}/{self._starts}" if is_repeated else request.seed,
        )
        self._supervisor = SupervisorProcess(request, _SUPERVISOR)
        self._starts += 1
        self._is_planning = True

    def _await_end(self, limit_s: float) -> None:
        if self._supervisor is None:
            return
        if self._is_planning:  # it may be in a long build, and does not read its course yet
            self._supervisor.stop()
        if not self._supervisor.wait(limit_s):
            self._supervisor.kill()
        self._collect(is_stopped=True)

    def _collect(self, *, is_stopped: bool = False) -> bool:
        """Read the supervisor's new output, and return whether a job has ended."""
        if self._supervisor is None:
            return False
        has_ended = False
        try:
            while (record := self._supervisor.poll()) is not None:
                self._unsent.append(json.dumps(record.get("ended_job", record)))
                self._is_planning = False
                has_ended = has_ended or "ended_job" in record
        except StopIteration:
            pass
        except (FarmError, InternalError) as error:
            self._error = "" if is_stopped and self._is_planning else _summary(error)
        else:
            return has_ended
        self._supervisor.close()
        self._supervisor = None
        return has_ended

    def _take_events(self) -> list[str]:
        events, size = [], 0
        while self._unsent and size < MAX_EVENT_BYTES:
            line = self._unsent.popleft()
            if line.startswith('"'):
                self._ended.append(json.loads(line))
            else:
                events.append(line)
                size += len(line)
        return events


def _summary(error: Exception) -> str:
    """Return the supervisor's error as one line. A traceback is reduced to its last frame."""
    lines = [line.strip() for line in str(error).splitlines()]
    if not isinstance(error, InternalError):
        return " ".join(lines)
    frames = [line for line in lines if line.startswith('File "')]
    if lines[0].startswith("Traceback"):
        return f"a bug in fuzzfarm ended its supervisor: {lines[-1]} ({''.join(frames[-1:])})"
    return ": ".join(dict.fromkeys([lines[0], lines[-1]]))
