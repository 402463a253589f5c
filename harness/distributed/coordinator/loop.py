"""The main loop of a distributed run. Like a supervisor, it is a generator of events.

Each ready node has one slice in flight. When its report arrives, the node gets its next order at
once. Everything that concerns all nodes happens a few times a second, in `_look_around`.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os
import queue
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Generator, Iterator
from typing import TYPE_CHECKING, Final, NamedTuple

from fuzzfarm.harness.corpora import priorities
from fuzzfarm.harness.corpora.corpora import Corpora
from fuzzfarm.harness.corpora.priorities import Standing
from fuzzfarm.harness.distributed.coordinator.job_board import JobBoard, Work
from fuzzfarm.harness.distributed.coordinator.nodes import Nodes, NoReplyError, SchedulerLostError
from fuzzfarm.harness.distributed.coordinator.roster import (
    FailedPreparation,
    Replied,
    Roster,
    Stay,
    Surveyed,
)
from fuzzfarm.harness.distributed.messages import (
    SLICE_S,
    NodeError,
    Order,
    decode_report,
    encode_order,
)
from fuzzfarm.harness.events.events import (
    Envelope,
    Event,
    NodeJoined,
    NodeLeftOut,
    NodeLost,
    Noticed,
    RunFinished,
    RunStarted,
)
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.planning.options import Stop
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.runs.job_history import JobHistory
from fuzzfarm.harness.runs.results import run_started
from fuzzfarm.harness.runs.run_status import cause_of
from fuzzfarm.targets.discovery.requirements import EVERYTHING
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import MissingError

if TYPE_CHECKING:
    from fuzzfarm.harness.distributed.project.shipment import Shipment
    from fuzzfarm.harness.distributed.results.exchange import Hub
    from fuzzfarm.harness.distributed.results.merging import Merger

LOOK_S: Final = 0.2
GRACE_S: Final = deadlines.scaled(12.0)
"""The time by which a report may be late before its node counts as lost."""
SLOWEST_BYTES_PER_S: Final = 200_000
"""The speed of the slowest link, from which a large order gets more time."""
ABSENCE_S: Final = 30.0
"""The time to wait for another node after the last one that could do some work is lost."""
INTERRUPTED_S: Final = SLICE_S + 4.0
"""The time after a signal in which nodes can still send their last findings."""
ENDING_S: Final = SLICE_S + 2 * GRACE_S
"""The time after the regular end of a run in which nodes can send their last findings."""
SPREAD_S: Final = 2 * SLICE_S
"""The least time between a job's last find and its stop at a plateau.

Many nodes add up to a plateau within one slice, before the find has reached any of them.
"""
REMINDER_S: Final = 15.0
SEED_STEP: Final = 1_000_003
"""The distance between the seeds of two nodes. A node adds the index of each job to its own."""


class LoopParts(NamedTuple):
    """The objects that the loop connects."""

    nodes: Nodes
    shipment: Shipment
    hub: Hub
    merger: Merger


class Coordinator:
    """The loop of one run. `most_workers` limits the cores that it uses on each node."""

    def __init__(
        self,
        parts: LoopParts,
        stop: Stop,
        most_workers: int | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._nodes, self._shipment, self._hub, self._merger = parts
        self._stop = stop
        self._most_workers = most_workers
        self._clock = clock
        plan = parts.shipment.plan
        self._plan = plan
        self._options = plan.options
        jobs = [
            Work(
                job.name,
                job.selected.check.weight * factor,
                is_finite=job.engine.capabilities.is_finite or plan.options.executions is not None,
                needs_core=not job.engine.capabilities.can_pause,
                is_parallel=job.runs_in_parallel,
            )
            for job, factor in zip(plan.jobs, factors_of(plan), strict=True)
        ]
        self._board = JobBoard(jobs, plan.options.budget_s)
        is_strict = os.environ.get(EVERYTHING) == "all"
        self._skippable = {job.name for job in plan.jobs if not (job.selected.named or is_strict)}
        """The jobs that a glob selected. As in a local run, their programs may be missing."""
        self._roster = Roster(parts.nodes, parts.shipment, clock)
        self._began_s: float | None = None
        """The time at which the first node was ready, from which the budget counts."""
        self._looked_s = -LOOK_S
        self._accounted_s = self._reminded_s = self._last_loss_s = clock()
        self._lost_s: dict[str, float] = {}
        """The time at which each job last lost a node that could run it."""
        self._reasons: defaultdict[str, Counter[str]] = defaultdict(Counter)
        """The reasons why nodes cannot run each job."""
        self._ended: set[str] = set()
        """The jobs that have ended on some node, which has reported why."""
        self._is_complete = plan.options.executions is not None
        """Whether every job that has left the board has done its number of executions."""
        self._is_ending = False
        self._found_s: dict[str, float] = {}
        """The time at which each job was last seen to find something new."""
        self._has_plateau = False

    def events(self) -> Iterator[Envelope]:
        """Run the jobs and yield all events, from `RunStarted` to `RunFinished`."""
        yield self._envelope(self._started())
        broke: Exception | None = None
        try:
            reason = yield from self._work()
            yield from self._wind_down()
        except SchedulerLostError as error:
            reason = StopReason.CLUSTER_LOST
            yield self._envelope(Noticed(f"{error}; the results so far are saved"))
        except Exception as error:  # any error must leave a summary; it is raised below
            reason, broke = cause_of(error, self._plan.home.run(self._options.run))
        for envelope in self._merger.finish(reason, broke):
            event = envelope.event
            if reason is StopReason.CLUSTER_LOST and isinstance(event, RunFinished):
                event = event._replace(exit_code=event.exit_code or MissingError.exit_code)
            yield envelope._replace(event=event)
        if broke is not None:
            raise broke

    def _started(self) -> RunStarted:
        options = self._options
        cores = 0
        with contextlib.suppress(SchedulerLostError):  # the loop reports it
            cores = sum(self._cores(member.cores) for member in self._nodes.members())
        return run_started(options, self._plan.jobs)._replace(parallel=cores, distributed=True)

    def _work(self) -> Generator[Envelope, None, StopReason]:
        while True:
            if self._stop.error:
                raise self._stop.error
            if self._stop.requested:
                return StopReason.INTERRUPTED
            if self._left_s() <= 0:
                return StopReason.BUDGET
            if self._clock() - self._looked_s >= LOOK_S:
                yield from self._look_around()
                if self._is_deserted():
                    text = "no node is usable" if self._began_s is None else "no node came back"
                    yield self._envelope(
                        Noticed(f"{text}; `fuzz distributed check` shows their state")
                    )
                    return StopReason.CLUSTER_LOST
            if not self._board.unfinished:
                if self._has_plateau:
                    return StopReason.PLATEAU
                return StopReason.EXECUTIONS if self._is_complete else StopReason.NOTHING_LEFT
            yield from self._take_news()

    def _wind_down(self) -> Iterator[Envelope]:
        """Send each node its last order, and collect the reports that come in time."""
        self._is_ending = True
        end_s = self._clock() + ENDING_S
        for stay in list(self._roster.stays.values()):
            if stay.workspace is None:
                self._roster.end(stay)
            elif not stay.is_busy:
                self._order(stay)
        while self._roster.stays and self._clock() < end_s:
            if self._stop.requested:
                end_s = min(end_s, self._clock() + INTERRUPTED_S)
            yield from self._take_news()
        for stay in list(self._roster.stays.values()):
            yield from self._drop(stay, NoReplyError("it did not send its last report in time"))

    def _look_around(self) -> Iterator[Envelope]:
        """Admit new nodes, move the budget, occupy idle nodes, and report the progress."""
        now_s = self._looked_s = self._clock()
        is_first = not self._roster.stays and self._began_s is None
        members = self._nodes.members()
        for stay in self._roster.departures(members):
            yield from self._drop(stay, NoReplyError("it left the cluster"))
        for stay in self._roster.arrivals(members):
            if not stay.is_retry:  # a node that may still be frozen must not reserve any job
                self._board.add(stay.key, stay.host, self._cores(stay.member.cores))
        stays = list(self._roster.stays.values())
        if self._began_s is None and stays and (is_first or now_s > self._reminded_s + REMINDER_S):
            self._reminded_s = now_s
            nodes = counted(len(stays), "node")
            text = f"sending the project to {nodes}; the budget starts when one is ready"
            again = f"still sending the project to {nodes}, or building its environment there"
            yield self._envelope(Noticed(text if is_first else again))
        if now_s - self._accounted_s >= SLICE_S:
            self._board.account(now_s - self._accounted_s, self._merger.discoveries)
            self._accounted_s = now_s
        if self._options.plateau_s is not None:
            yield from self._stop_at_plateaus(self._options.plateau_s)
        for stay in stays:
            if stay.workspace is not None and not stay.is_busy:
                self._order(stay)
        if self._board.has_nodes:
            yield from self._refuse_homeless()
        yield from self._merger.tick()

    def _stop_at_plateaus(self, plateau_s: float) -> Iterator[Envelope]:
        """Take the jobs that have found nothing new for this long off the board."""
        for job in self._plan.jobs:
            if job.name not in self._board.unfinished or job.engine.capabilities.is_finite:
                continue
            lull_s = self._merger.lull_s(job.name)
            if not lull_s:
                self._found_s[job.name] = self._clock()
            elif lull_s >= plateau_s and self._clock() - self._found_s[job.name] >= SPREAD_S:
                self._board.stop(job.name)
                self._has_plateau = True
                yield from self._merger.stop_at_plateau(job.name, plateau_s)

    def _is_deserted(self) -> bool:
        """Return whether no node is left, and it is no use to wait for one."""
        waited_s = self._clock() - self._last_loss_s
        return not self._board.has_nodes and (self._began_s is None or waited_s > ABSENCE_S)

    def _refuse_homeless(self) -> Iterator[Envelope]:
        """Give up the jobs that no node can run, unless a lost node may still come back."""
        for job in self._board.homeless():
            is_lost = job in self._lost_s
            has_ended = job in self._ended
            if is_lost and not has_ended and self._clock() - self._lost_s[job] < ABSENCE_S:
                continue
            if not has_ended:
                cause = "the nodes that can run it were lost" if is_lost else "no node can run it"
                reasons = "; ".join(reason for reason, _ in self._reasons[job].most_common(3))
                message = f"{cause}: {reasons}" if reasons else cause
                code = MissingError.exit_code
                is_optional = job in self._skippable and not is_lost
                yield from self._merger.refuse(job, message, code, is_optional=is_optional)
            self._is_complete = False
            self._board.close(job)

    def _take_news(self) -> Iterator[Envelope]:
        """Wait a moment for news of a node, and handle it."""
        try:
            news = self._roster.news.get(timeout=LOOK_S / 2)
        except queue.Empty:
            return
        if not self._roster.is_current(news.stay):
            return
        try:
            match news:
                case Surveyed():
                    yield from self._take_survey(news)
                case FailedPreparation(error=error):
                    raise error
                case Replied(stay=stay, reply=reply):
                    yield from self._take_report(stay, reply.result())
        except NodeError as error:
            self._nodes.members()  # the nodes are not to blame if the scheduler is lost
            yield from self._drop(news.stay, error)

    def _take_survey(self, news: Surveyed) -> Iterator[Envelope]:
        stay = news.stay
        cores = self._cores(stay.member.cores)
        if stay.is_retry:
            self._board.add(stay.key, stay.host, cores)
        for job in self._board.runnable(stay.key) & news.missing.keys():
            self._reasons[job][news.missing[job]] += 1
        self._board.exclude(stay.key, news.missing)
        if news.workspace is None:
            return
        stay.is_busy = False
        if all(job.name in news.missing for job in self._plan.jobs):
            stay.is_reported = True
            reason = f"it can run none of the jobs: {next(iter(news.missing.values()))}"
            yield self._envelope(NodeLeftOut(stay.member.name, reason))
            return
        stay.workspace = news.workspace
        if self._began_s is None:
            self._began_s = self._accounted_s = self._clock()
        self._order(stay)
        yield self._envelope(
            NodeJoined(stay.member.name, cores, len(self._board.runnable(stay.key)))
        )

    def _take_report(self, stay: Stay, reply: bytes) -> Iterator[Envelope]:
        report = decode_report(reply)
        if report.number != stay.number:
            raise NodeError(f"it answered order {stay.number} with report {report.number}")
        stay.number += 1
        stay.is_busy = False
        problems = self._hub.take(stay.key, report.findings)
        events = self._merger.take(stay.key, report.events)
        self._ended.update(self._board.end(stay.key, report.ended_jobs))
        if not report.has_ended:
            self._order(stay)  # before the events, as a slow sink must not cost the node its lease
        for problem in problems:
            yield self._envelope(Noticed(f"node {stay.member.name}: {problem}"))
        yield from events
        if report.has_ended and not stay.is_ending:
            raise NodeError("its supervisor ended before the run")
        if report.has_ended:
            self._roster.end(stay)

    def _order(self, stay: Stay) -> None:
        """Send a node its next order. A node that has never had work gets none without work."""
        assert stay.workspace is not None, "only a ready node gets orders"
        left_s = max(self._left_s(), 0.0)
        is_over = self._stop.requested or not left_s or not self._board.unfinished
        stay.is_ending = stay.is_ending or self._is_ending or is_over
        weights = {} if stay.is_ending else self._board.assign(stay.key, self._clock())
        if not weights and not stay.number and not stay.is_ending:
            return
        # A count of executions with a seed must give the same result on any node.
        step = SEED_STEP * (stay.serial - 1) if self._options.executions is None else 0
        request = dataclasses.replace(
            self._shipment.request,
            seed=self._options.seed + step,
            jobs=self._cores(stay.member.cores),
        )
        order = Order(
            run=f"{self._options.run}-{stay.serial}",
            number=stay.number,
            workspace=stay.workspace,
            request=request.to_dict(),
            weights=weights,
            slice_s=min(SLICE_S, left_s),
            left_s=left_s,
            is_last=stay.is_ending,
            findings=self._hub.give(stay.key, weights.keys()) if weights else b"",
        )
        message = encode_order(order)
        self._roster.send(stay, message, SLICE_S + GRACE_S + len(message) / SLOWEST_BYTES_PER_S)

    def _drop(self, stay: Stay, error: NodeError) -> Iterator[Envelope]:
        """Take a node out of the run, and free its jobs for the others."""
        self._roster.end(stay, error)
        if stay.workspace is not None:
            self._last_loss_s = self._clock()
            self._lost_s |= dict.fromkeys(self._board.runnable(stay.key), self._last_loss_s)
            self._merger.lose(stay.key)
            self._hub.forget(stay.key)
            yield self._envelope(NodeLost(stay.member.name, str(error)))
        elif not (stay.is_reported or (stay.is_retry and isinstance(error, NoReplyError))):
            yield self._envelope(NodeLeftOut(stay.member.name, str(error)))
        self._board.remove(stay.key)

    def _cores(self, offered: int) -> int:
        return min(offered, self._most_workers or offered)

    def _left_s(self) -> float:
        passed_s = 0.0 if self._began_s is None else self._clock() - self._began_s
        return self._options.budget_s - passed_s

    def _envelope(self, event: Event) -> Envelope:
        return Envelope(self._options.run, time.time(), None, event)


# The shares stay fixed during the run. Nodes report no states, so a state machine in a pytest suite
# does not raise the evidence that saturation needs.
def factors_of(plan: Plan) -> list[float]:
    """Return the factor for the weight of each job, of which the greatest is 1."""
    if plan.options.executions is not None:
        return [1.0] * len(plan.jobs)
    corpora, standings = Corpora(plan.home, plan.options.run), []
    for job in plan.jobs:
        history = JobHistory(job, corpora.of(job))
        state = priorities.planned_yield(history.earlier, history.change)
        standings.append(Standing(state, history.change, job.selected.check.weight))
    factors = priorities.factors(standings)
    return [factor / max(factors) for factor in factors]
