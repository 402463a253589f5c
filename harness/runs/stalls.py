"""Finds the jobs that make no progress, whatever their engine is and however the run is limited.

A worker detects the hangs of its subject, and `Worker.nudge_if_silent` ends a silent one. Both are
crashes, and both happen first. This watchdog covers the rest: a worker that keeps reporting, but
starts no further execution.
"""

from __future__ import annotations

import dataclasses
import time
from typing import Final

from fuzzfarm.harness.runs.running_job import START_LIMIT_S, RunningJob
from fuzzfarm.harness.workers.protocol.messages import Message, Progress
from fuzzfarm.harness.workers.timing.activities import Activity
from fuzzfarm.targets.support import deadlines

MARGIN_S = deadlines.scaled(30.0)
"""The time without progress that a job gets in addition to twice the timeout of an input."""
LOOK_S: Final = 1.0
LONGEST_LOOK_S: Final = 3.0
"""The most time that one look counts for. After a longer one, the run itself was held up."""
_STUDIES: Final = (Activity.CONFIRMING, Activity.SHRINKING, Activity.TRACING)
"""The work on a failure. Like a start, it has deadlines of its own, and counts no executions."""


@dataclasses.dataclass(slots=True)
class _Watch:
    """The state of a job at the last look, and for how long it has been the same."""

    looked_s: float
    executions: int = 0
    starved_s: float = 0.0
    stalled_s: float = 0.0
    studied_s: float = 0.0
    is_studying: bool = False


class StallWatch:
    """The time that each job has run without progress.

    Neither pauses nor waits for a CPU count.
    """

    def __init__(self) -> None:
        self._watches: dict[RunningJob, _Watch] = {}

    def receive(self, running: RunningJob, message: Message) -> None:
        """Take note of a worker's message.

        All but the periodic report are progress, including the heartbeat of a bounded wait.
        """
        watch = self._watches.get(running)
        if watch is None:
            return
        if not isinstance(message, Progress):
            watch.stalled_s = 0.0
        elif message.activities:
            studied_s = sum(message.activities.get(activity, 0.0) for activity in _STUDIES)
            watch.is_studying = studied_s != watch.studied_s
            watch.studied_s = studied_s

    def cause(self, running: RunningJob) -> str:
        """Return why a job has to be given up, or "" if it may go on."""
        worker = running.worker
        now_s = time.monotonic()
        if worker is None or running.over:
            self._watches.pop(running, None)
            return ""
        watch = self._watches.setdefault(running, _Watch(now_s))
        if worker.paused:
            watch.looked_s = now_s
        if now_s - watch.looked_s < LOOK_S:
            return ""
        executions = running.totals.executions + worker.executions()
        starved_s = sum(worker.starved_s().values())
        if executions == watch.executions:
            waited_s = max(starved_s - watch.starved_s, 0.0)
            watch.stalled_s += max(min(now_s - watch.looked_s, LONGEST_LOOK_S) - waited_s, 0.0)
        else:
            watch.stalled_s = 0.0
        watch.looked_s, watch.executions, watch.starved_s = now_s, executions, starved_s
        timeout_s = max(running.job.selected.check.timeout_s, worker.timeout_s)
        limit_s = 2 * timeout_s + MARGIN_S
        if watch.is_studying or not running.ready:
            limit_s += START_LIMIT_S
        if watch.stalled_s < limit_s:
            return ""
        return (
            f"it made no progress for {watch.stalled_s:.0f} s, and was stopped: look for an "
            f"endless loop or wait in its check, mutator or fixtures (see {worker.folder}/log.txt)"
        )
