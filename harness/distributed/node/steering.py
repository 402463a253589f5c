"""Steers the supervisor of a node along the course that its session writes."""

from __future__ import annotations

import dataclasses
import json
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.distributed.node import course, lease
from fuzzfarm.harness.events.events import Event, JobRefused
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.jobs.worker import Worker
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.targets.support.errors import MissingError

READ_S: Final = 0.05
"""The shortest interval between two readings of the course."""
LAST_REPLAYS_S: Final = 7.0
"""The time after the end of the budget in which crashes may still be reproduced."""
INTERRUPTED_REPLAYS_S: Final = 1.0
"""The time after an interruption in which crashes may still be reproduced."""
MAX_PAUSED: Final = 4
"""The number of suspended workers for each core that keep their heaps. Older ones are ended."""
RESTART_S: Final = 5.0
"""The least time between two restarts of a worker that reads the corpus only when it starts."""
RESTART_FACTOR: Final = 20
"""Such a worker also runs for this many times as long as its start took."""


def lanes_of(weights: Mapping[str, float], parallel: Sequence[str], cores: int) -> dict[str, int]:
    """Return the number of workers for each job. Spare cores go to the jobs in `parallel`.

    >>> lanes_of({"a": 3, "b": 1, "suite": 9}, ["a", "b"], 5)
    {'a': 3, 'b': 1, 'suite': 1}
    """
    lanes = dict.fromkeys(weights, 1)
    for _ in range(cores - len(lanes) if parallel else 0):
        lanes[max(parallel, key=lambda name: weights[name] / lanes[name])] += 1
    return lanes


class NodeSteering:
    """The `Steering` of a node. `write` sends a line of JSON to the session."""

    def __init__(
        self, plan: Plan, refused: Mapping[str, JobRefused], write: Callable[[str], None]
    ) -> None:
        self.ending: StopReason | None = None
        self._plan, self._refused, self._write = plan, refused, write
        self._jobs = {job.name: job for job in plan.jobs}
        self._lanes: dict[str, list[int]] = {}
        """The indexes of each job's lanes, for the jobs that this node has been given."""
        self._ended: set[str] = set()
        self._weights: Mapping[str, float] = {}
        self._suspended_s: dict[int, float] = {}
        """The time since which each lane has been unwanted, oldest first."""
        self._stopped_s: dict[int, float] = {}
        """The time at which each lane's worker was last asked to stop."""
        self._loaded: dict[int, tuple[Worker, int, float]] = {}
        """For lanes that must restart to learn: the worker, `Corpus.arrived` and the time then."""
        self._read_s = 0.0

    def steer(self, slots: Slots) -> Iterator[tuple[str | None, Event]]:
        """Apply the current course and its lease."""
        now_s = time.monotonic()
        if now_s - self._read_s < READ_S:
            return
        self._read_s, current = now_s, course.read(self._plan.home.root)
        # The session enforces the lease too, but it may be frozen itself.
        if current.is_last or now_s > current.report_s + lease.EXPIRE_S:
            self.ending = StopReason.BUDGET if current.is_last else StopReason.INTERRUPTED
            replays_s = LAST_REPLAYS_S if now_s >= current.end_s else INTERRUPTED_REPLAYS_S
            slots.budget_s = slots.passed_s() + replays_s
            return
        slots.budget_s = slots.passed_s() + current.end_s - now_s
        for name in current.weights.keys() - self._jobs.keys() - self._ended:
            unknown = JobRefused(f"{name} is not a job on this node", MissingError.exit_code)
            yield name, self._refused.get(name, unknown)
            self.report_ended([name])
        weights = {
            name: weight
            for name, weight in current.weights.items()
            if weight > 0 and name not in self._ended
        }
        if weights != self._weights:
            self._weights = weights
            self._divide(slots, now_s)
        is_late = now_s > current.report_s + lease.PAUSE_S
        slots.suspended = set(range(len(slots.jobs)) if is_late else self._suspended_s)
        self._retire(slots, now_s)
        self._refresh(slots, now_s)

    def report_ended(self, names: Sequence[str]) -> None:
        """Report the jobs to the session, and leave their cores to other jobs."""
        self._ended.update(names)
        for name in names:
            self._write(json.dumps({"ended_job": name}))

    def _divide(self, slots: Slots, now_s: float) -> None:
        """Divide the cores among the jobs, and suspend all other lanes."""
        options, wanted = self._plan.options, dict[int, float]()
        # Several workers on one check would split a fixed number of executions unpredictably.
        parallel = [
            name
            for name in self._weights
            if options.executions is None and self._jobs[name].runs_in_parallel
        ]
        for name, count in lanes_of(self._weights, parallel, options.parallel).items():
            lanes = self._lanes.setdefault(name, [])
            while len(lanes) < count:
                # The first lane knows which code turned out to be broken by instrumentation.
                job = slots.jobs[lanes[0]].job if lanes else self._jobs[name]
                # The seed must not depend on the order in which the jobs were given.
                offset = list(self._jobs).index(name) + len(lanes) * len(self._jobs)
                lanes.append(slots.add(dataclasses.replace(job, lane=len(lanes) + 1), offset))
            wanted |= dict.fromkeys(lanes[:count], self._weights[name] / count)
        if wanted.keys() != set(range(len(slots.jobs))) - self._suspended_s.keys():
            for index in slots.active():  # the time until now must not be charged later
                if slots.turns.has(index):
                    slots.turns.end(index, slots.jobs[index].discovered)
                    slots.work(index)
        slots.turns.weigh(wanted)
        unwanted = dict.fromkeys(range(len(slots.jobs)), now_s) | self._suspended_s
        self._suspended_s = {
            index: unwanted[index]
            for index in sorted(unwanted.keys() - wanted.keys(), key=unwanted.__getitem__)
        }

    def _retire(self, slots: Slots, now_s: float) -> None:
        """End the unwanted workers that cannot be paused, and the oldest of too many paused."""
        for index, since_s in self._stopped_s.items():
            running = slots.jobs[index]
            is_late = now_s - since_s > running.job.engine.capabilities.stop_s
            if running.is_retiring and running.worker is not None and is_late:
                running.worker.kill()
        paused = []
        for index in self._suspended_s:
            running = slots.jobs[index]
            if running.worker is None or running.is_retiring:
                continue
            if running.worker.paused:
                paused.append(index)
            elif running.ready and not running.job.engine.capabilities.can_pause:
                self._ask_to_stop(slots, index, now_s)
        for index in paused[: -MAX_PAUSED * self._plan.options.parallel]:
            self._ask_to_stop(slots, index, now_s)

    def _refresh(self, slots: Slots, now_s: float) -> None:
        """Restart the workers that would otherwise never see the inputs of other nodes."""
        for index in slots.active() if self._plan.options.executions is None else ():
            running = slots.jobs[index]
            if running.job.engine.capabilities.rereads_corpus or running.worker is None:
                continue
            if index not in self._loaded or self._loaded[index][0] is not running.worker:
                self._loaded[index] = (running.worker, running.corpus.arrived, now_s)
            _, arrived, began_s = self._loaded[index]
            is_due = now_s - began_s > max(RESTART_S, RESTART_FACTOR * (running.start_s or 0.0))
            if is_due and running.corpus.arrived > arrived and not running.is_retiring:
                self._ask_to_stop(slots, index, now_s)

    def _ask_to_stop(self, slots: Slots, index: int, now_s: float) -> None:
        running = slots.jobs[index]
        assert running.worker is not None, "only a job with a worker can be stopped"
        running.is_retiring, self._stopped_s[index] = True, now_s
        running.worker.ask_to_stop()
