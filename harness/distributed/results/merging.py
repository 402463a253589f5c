"""Turns the events of all nodes into the events of one run.

The merged log has one job for each selection, and its length does not depend on the number of
nodes: an event is passed on only if it adds something to the events that were passed on before.
"""

from __future__ import annotations

import contextlib
import dataclasses
import re
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.corpora.corpora import Corpora
from fuzzfarm.harness.distributed.results import untrusted
from fuzzfarm.harness.distributed.results.crash_events import CrashEvents
from fuzzfarm.harness.distributed.results.exchange import Hub
from fuzzfarm.harness.distributed.results.job_totals import JobTotals, Lane
from fuzzfarm.harness.events import events
from fuzzfarm.harness.events.events import (
    Envelope,
    Event,
    JobNotTested,
    JobRefused,
    Noticed,
    Progress,
)
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.output import blocked, outlook
from fuzzfarm.harness.output.omissions import Omissions
from fuzzfarm.harness.output.suite_counts import together
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.runs import health, verdicts
from fuzzfarm.harness.runs.job_history import JobHistory
from fuzzfarm.harness.support.exit_status import BROKEN
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.support.errors import FarmError, MissingError

REPORT_S: Final = 1.0
"""The shortest interval between two progress events of a job."""
MAX_LINES: Final = 100_000
"""The most event lines that are read from one report."""
MAX_MESSAGES: Final = 500
"""The most distinct notices, omissions and blocked attempts that a run reports."""
MANY_UNREVIEWED: Final = 1000
"""The number of inputs without a verdict at the end of a run that is worth a notice."""
_LANE: Final = re.compile(r"(.*?)(#\d{1,4})?", re.DOTALL)
_IGNORED: Final = re.compile(r'"event": "(?:InputKept|CrashTold)"')
"""The events that the coordinator derives from the user's state directory instead."""
_ABOUT_THE_NODE: Final = re.compile(r"corpus minimized: |crash-\w+ is fixed: |the input of crash-")
_VARYING: Final = re.compile(r"/tmp/\S+|[0-9a-f]{6,}|\d+")
_IN_ORDER: Final = (StopReason.BUDGET, StopReason.EXECUTIONS, StopReason.NOTHING_LEFT)
"""The reasons for the end of a supervisor after which it runs the health check."""

_Merged = Iterator[tuple[str | None, Event]]


@dataclasses.dataclass(slots=True)
class _Supervisor:
    """The workers of a node's current supervisor, by their names with lane numbers."""

    lanes: dict[str, Lane] = dataclasses.field(default_factory=dict)
    has_ended: bool = False


class Merger:
    """The state of one distributed run, as far as its events show it. It is not thread-safe."""

    def __init__(self, plan: Plan, hub: Hub, clock: Callable[[], float] = time.monotonic) -> None:
        self._options = plan.options
        self._hub = hub
        self._clock = clock
        self._began_s = clock()
        corpora = Corpora(plan.home, plan.options.run)
        self._jobs = {
            job.selected.name: JobTotals(
                is_finite=job.engine.capabilities.is_finite or bool(plan.options.executions),
                stored=JobHistory(job, corpora.of(job)),
            )
            for job in plan.jobs
        }
        self._crashes = CrashEvents(plan, hub.crashes)
        self._nodes: dict[str, _Supervisor] = {}
        self._omissions = Omissions()
        self._messages: set[object] = set()
        self._changed: set[str] = set()
        self._ticked_s = -REPORT_S
        self._has_lost = False
        self._just_finished: list[Lane] = []
        """The workers that have ended in the report that is being read."""

    def take(self, node: str, lines: Sequence[str]) -> list[Envelope]:
        """Return what a node's event lines add to the run. The hub must have had the report."""
        merged: list[tuple[str | None, Event]] = []
        translate = self._hub.paths(node).text
        self._pause(node)
        for line in lines[:MAX_LINES]:
            if _IGNORED.search(line):
                continue
            try:
                envelope = untrusted.parse(line, translate)
                merged += self._merge(node, envelope.job, envelope.event)
            except ValueError as error:
                text = f"node {node} sent an invalid event, which was ignored: {error}"
                merged += self._once("invalid", None, Noticed(untrusted.printable(text, 300)))
        self._confirm_finished()
        return self._envelope((*merged, *self._stored()))

    def tick(self) -> list[Envelope]:
        """Return the progress of the jobs that have changed, at most once every `REPORT_S`."""
        if self._clock() - self._ticked_s < REPORT_S:
            return []
        self._ticked_s = self._clock()
        self._hub.crashes.flush()
        changed = self._changed
        self._changed = set()
        return self._envelope((job, self._progress(job)) for job in self._jobs if job in changed)

    def lose(self, node: str) -> None:
        """Record that a node is gone. What it has sent still counts."""
        self._pause(node)
        self._has_lost |= node in self._nodes and not self._nodes[node].has_ended

    def refuse(
        self, job: str, message: str, exit_code: int, *, is_optional: bool = False
    ) -> list[Envelope]:
        """Report that no node can run a job, unless that is known or the job has run already.

        An optional job does not affect the exit code, as long as another job runs.
        """
        totals = self._jobs[job]
        if totals.refused is not None:
            return []
        if any(lane.figures.executions for lane in totals.lanes):
            return self._envelope(self._once(("stuck", job), job, Noticed(message)))
        return self._envelope(self._refuse(job, JobRefused(message, exit_code, is_optional)))

    def discoveries(self, job: str) -> int:
        """Return how often the job has reached new coverage or found a crash, on any node."""
        return self._jobs[job].discoveries + len(self._crashes.of_job.get(job, ()))

    def lull_s(self, job: str) -> float:
        """Return the job's fuzzing time on all nodes since it last found anything new."""
        totals = self._jobs[job]
        crashes = len(self._crashes.of_job.get(job, ()))
        history = totals.history
        length_s = totals.lull.length_s(
            history.active_s, edges=history.edges, features=totals.features, others=crashes
        )
        return length_s if history.executions else 0.0

    def stop_at_plateau(self, job: str, plateau_s: float) -> list[Envelope]:
        """Record that `--until-plateau` has stopped a job, and return the notice."""
        totals = self._jobs[job]
        totals.plateau_s = plateau_s
        return self._envelope(
            [(job, Noticed(outlook.plateau(plateau_s, totals.history.edges > 0)))]
        )

    def finish(self, reason: StopReason, error: Exception | None = None) -> list[Envelope]:
        """Return the last events of a run that ended for this reason, up to `RunFinished`."""
        crashes = self._crashes
        with contextlib.suppress(OSError):  # a full disk must not cost the summary
            self._hub.crashes.flush()
        merged = [*self._stored(), *crashes.rest()]
        fixed = crashes.fixed()
        merged += [(None, Noticed(f"{name} is fixed: {title}")) for name, title in fixed.items()]
        missing = [(job, it) for job, it in crashes.waiting.values() if it.failed_again]
        for job, claim in missing:
            text = f"a node found a crash whose input did not arrive: {claim.title}"
            merged += self._once(text, job, Noticed(text))
            lost = events.Evidence(Owed.FINDING, (claim.crash,), False, "its input did not arrive")
            merged.append((job, lost))
        if (unreviewed := self._hub.inputs.under_review()) >= MANY_UNREVIEWED:
            text = (
                f"{unreviewed:,} inputs were still under review, and most may be redundant: "
                "`fuzz corpus prune` removes those"
            )
            merged.append((None, Noticed(text)))
        merged += self._final_results()
        is_cut_short = reason.is_cut_short
        unhealthy = {} if is_cut_short else dict(self._unhealthy())
        merged += [*unhealthy.items(), *crashes.descriptions()]
        # A check that fails before it calls the subject has not found a bug in the subject.
        broken = [job for job, problem in unhealthy.items() if problem.reason == health.UNREACHED]
        excused = crashes.only_of(broken)
        end = verdicts.finished(
            crashes.found,
            reason.stored(error),
            has_failed=bool(verdicts.failing(crashes.found, self._options.fail_on, excused)),
            wall_s=self._clock() - self._began_s,
            fixed=fixed,
        )
        if not is_cut_short:
            crashes.record_returns(set(end.regressed_crashes) - excused)
        return self._envelope([*merged, (None, end)])

    def _merge(self, node: str, name: str | None, event: Event) -> _Merged:
        found = _LANE.fullmatch(name or "")
        job = name if name in self._jobs else found[1] if found and name else None
        if job is not None and job not in self._jobs:
            raise ValueError("its job is not part of this run")
        match event:
            case events.RunStarted():
                self.lose(node)
                self._confirm_finished()
                self._nodes[node] = _Supervisor()
            case events.RunFinished():
                yield from self._end(node, event)
            case Noticed(message=message) if not _ABOUT_THE_NODE.match(message):
                yield from self._once(_VARYING.sub("", message), job, event)
            case events.LeftOut(kind=kind, names=names, reason=reason):
                if (new := self._omissions.add(kind, names, reason)) is not None:
                    yield from self._once(new, job, new)
            case events.Evidence(
                kind=Owed.KEPT_INPUT
                | Owed.OPEN_CRASH
                | Owed.TEST
                | Owed.EXAMPLES
                | Owed.SCENARIO
                | Owed.BROKEN_TESTS
                | Owed.HELD_BACK
                | Owed.CHECK
                | Owed.MODULE
                | Owed.PACKAGE
                | Owed.OPERATION
                | Owed.SUCCESS
            ) if job:
                yield job, event
            case events.AttemptBlocked():
                key = (job, event.action, _VARYING.sub("", event.resource))
                yield from self._once(key, job, self._replayable(job, event))
            case events.CrashFound() if job:
                self._crashes.announce(node, job, event)
            case _ if job and name:
                lanes = self._nodes.setdefault(node, _Supervisor()).lanes
                if name not in lanes:
                    lanes[name] = Lane(node)
                    self._jobs[job].lanes.append(lanes[name])
                yield from self._merge_lane(job, lanes[name], event)

    def _merge_lane(self, job: str, lane: Lane, event: Event) -> _Merged:
        totals = self._jobs[job]
        match event:
            case Progress():
                totals.follow(lane, event)
                lane.note(event)
                totals.scenario = event.scenario
                totals.progressed_s = self._clock() - self._began_s
                totals.discoveries += max(0, event.features - totals.features)
                totals.features = max(totals.features, event.features)
                self._changed.add(job)
            case events.JobStarted() if not totals.started or event.restarts > totals.restarts:
                totals.started = True
                totals.restarts = event.restarts
                yield job, event
            case events.JobReady() if totals.start_s is None:
                totals.start_s = event.start_s
                yield job, event
            case events.WorkerDied():
                lane.deaths += 1
                if lane.deaths > totals.deaths:
                    totals.deaths = lane.deaths
                    yield job, event
            case JobRefused(message=message):
                lane.refusal = event._replace(is_optional=False)
                notice = Noticed(f"node {lane.node} cannot run this job: {message}")
                yield from self._once((job, _VARYING.sub("", message)), job, notice)
            case JobNotTested():
                lane.problem = event
            case events.SuiteTestFinished() if len(lane.tests) < untrusted.MAX_ITEMS:
                lane.tests[event.test] = event
            case events.JobFinished():
                totals.follow(lane, event)
                lane.figures = event
                lane.is_final = True
                lane.executions_per_s = 0.0
                self._just_finished.append(lane)

    def _end(self, node: str, end: events.RunFinished) -> _Merged:
        """Record the end of a node's supervisor."""
        if end.stop_reason in _IN_ORDER:
            self._nodes.setdefault(node, _Supervisor()).has_ended = True
            return
        self._has_lost = True
        self._just_finished.clear()
        # An interruption only means that its lease has ended, and the next order restarts it.
        if end.stop_reason is not StopReason.INTERRUPTED:
            notice = Noticed(f"node {node} stopped early: {end.reason}")
            yield from self._once(end.reason, None, notice)

    def _confirm_finished(self) -> None:
        while self._just_finished:
            self._just_finished.pop().is_checked = True

    def _pause(self, node: str) -> None:
        """Count a node's workers as idle until they report progress again."""
        for lane in self._nodes[node].lanes.values() if node in self._nodes else ():
            lane.executions_per_s = 0.0

    def _stored(self) -> _Merged:
        """Yield the events for what the hub has stored since the last call."""
        published = self._hub.inputs.published
        notices = self._hub.crashes.notices
        yield from ((job, events.InputKept(name, size)) for job, name, size in published)
        for notice in notices:
            yield from self._once(notice, None, Noticed(notice))
        published.clear()
        notices.clear()
        yield from self._crashes.arrived()

    def _replayable(self, job: str | None, event: events.AttemptBlocked) -> events.AttemptBlocked:
        """Return the event with a replay command for the copy of its input that the hub stores."""
        found = re.search(r"blocked/([0-9a-f]{12})\b", event.replay)
        path = self._hub.blocked / found[1] if found else None
        if job is None or path is None or not path.exists():
            return event._replace(replay="")
        return event._replace(replay=blocked.replay_command(path, job) + self._crashes.suffix)

    def _once(self, key: object, job: str | None, event: Event) -> _Merged:
        if key not in self._messages and len(self._messages) < MAX_MESSAGES:
            self._messages.add(key)
            yield job, event

    def _refuse(self, job: str, event: JobRefused) -> _Merged:
        is_known = event.exit_code in (FarmError.exit_code, MissingError.exit_code, BROKEN)
        code = event.exit_code if is_known else MissingError.exit_code
        self._jobs[job].refused = (event.message, code)
        yield job, event._replace(exit_code=code)

    def _progress(self, job: str) -> Progress:
        crashes = len(self._crashes.of_job.get(job, ()))
        return self._jobs[job].progress(self._hub.inputs.size(job), crashes)

    def _final_results(self) -> _Merged:
        last = {job: self._progress(job) for job in self._jobs}
        all_active_s = sum(progress.active_s for progress in last.values())
        for job, totals in self._jobs.items():
            refusals = [lane.refusal for lane in totals.lanes if lane.refusal]
            if refusals and not totals.refused and not totals.is_tested(self._options.budget_s):
                yield from self._refuse(job, max(refusals, key=lambda it: it.exit_code))
            yield from ((job, test) for test in together(totals.tests()))
            if totals.started and totals.refused is None:
                end = totals.finished(last[job], all_active_s)
                found = map(self._crashes.found.get, self._crashes.of_job.get(job, ()))
                new_crashes = sum(event is not None and event.new for event in found)
                yield job, totals.recorded(end, self._options.run, new_crashes)
            for lane in totals.lanes if any(lane.is_good for lane in totals.lanes) else ():
                if lane.problem and lane.problem.reason != "idle":  # it may have joined late
                    text = f"node {lane.node} did not test the subject: {lane.problem.text}"
                    yield from self._once((job, lane.problem.reason), job, Noticed(text))

    def _unhealthy(self) -> Iterator[tuple[str, JobNotTested]]:
        has_begun = any(totals.started for totals in self._jobs.values())
        for job, totals in self._jobs.items():
            if totals.is_tested(self._options.budget_s):
                continue
            if totals.refused is not None:
                if any(lane.problem for lane in totals.lanes):
                    yield job, totals.problem()
            # The account itself names a job whose turn did not come within the budget.
            elif totals.started or self._has_lost or not has_begun:
                yield job, totals.problem()

    def _envelope(self, merged: Iterable[tuple[str | None, Event]]) -> list[Envelope]:
        now_s = time.time()
        return [Envelope(self._options.run, now_s, job, event) for job, event in merged]
