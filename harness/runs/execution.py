"""Executes a planned run in this process, for `fuzz run`, `fuzz gate` and `fuzzfarm.run`.

The process must belong to the run: signals stop the run, and the sandbox's temporary folder and
shared servers last until the process exits. Other programs use `api.run`, which starts one.
"""

from __future__ import annotations

import contextlib
import dataclasses
import math
import os
import pathlib
import shutil
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.jobs import strays
from fuzzfarm.harness.output.listeners import Listeners, Sink
from fuzzfarm.harness.planning.libfuzzer_arguments import write_back
from fuzzfarm.harness.planning.options import ENDLESS_S, Options, Stop, new_name
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.harness.support import locks, signals
from fuzzfarm.harness.workers.instrumentation import code_cache
from fuzzfarm.targets.support import progress, status_line
from fuzzfarm.targets.support.errors import FarmError

if TYPE_CHECKING:
    from fuzzfarm.harness.events.events import Envelope, Event
    from fuzzfarm.harness.runs.steering import Steering


def execute(
    plan: Plan,
    sinks: Sequence[Callable[[], Sink]],
    opening: Sequence[Event] = (),
    steering: Steering | None = None,
) -> int:
    """Run the jobs, send their events to the event log and the sinks, and return the exit code.

    The events in `opening` directly follow `RunStarted`. A steered mode needs `steering`.
    """
    prepared_s = status_line.elapsed_s()
    if prepared_s and not plan.options.mode.must_finish:  # a gate's limit covers its preparation
        plan = plan._replace(options=dataclasses.replace(plan.options, prepared_s=prepared_s))
    if plan.options.executions == 0:
        from fuzzfarm.harness.runs.corpus_replay import CorpusReplay

        replay = CorpusReplay(plan.home, plan.jobs, plan.options, plan.files)
        return execute_elsewhere(plan, replay.events, sinks, opening)
    plan = _with_surveys(plan)

    def supervise(stop: Stop) -> int:
        nonlocal plan
        plan = _with_scripts(plan)  # its logs go into the run's folder, which is locked by now
        slots = Slots(plan.home, plan.jobs, plan.options)
        # This import is slow, so it happens while the workers import their subjects.
        from fuzzfarm.harness.runs.supervisor import Supervisor

        _require_known(plan, slots.close)
        if plan.options.compare_with_base is None:
            supervisor = Supervisor(plan.home, slots, plan.options, stop, steering)
        else:
            from fuzzfarm.harness.runs.gate_supervisor import GateSupervisor

            supervisor = GateSupervisor(plan.home, slots, plan.options, stop)
        events = supervisor.events()
        if not plan.options.mode.is_steered:  # the coordinator groups the crashes of all nodes
            events = _with_groups(plan, events)
        with fuzzing_phase(slots, plan.options):
            return _publish(plan, events, stop, sinks, opening)

    return _as_run(plan, supervise)


def execute_elsewhere(
    plan: Plan,
    events: Callable[[Stop], Iterable[Envelope]],
    sinks: Sequence[Callable[[], Sink]],
    opening: Sequence[Event] = (),
) -> int:
    """Do the same as `execute` for a run without a supervisor, such as one on other machines."""
    plan = _with_surveys(plan)

    def relay(stop: Stop) -> int:
        _require_known(plan, lambda: None)
        with progress.phase("running the jobs"):
            return _publish(plan, _with_groups(plan, events(stop)), stop, sinks, opening)

    return _as_run(plan, relay)


def _with_surveys(plan: Plan) -> Plan:
    """Return the plan with the surveys of the user's subjects, if later runs learn from it."""
    options = plan.options
    is_remembered = options.mode.keeps_histories and options.executions != 0
    if not is_remembered or not any(job.has_contract for job in plan.jobs):
        return plan
    from fuzzfarm.harness.runs.contracts import after_run  # other runs start without its imports

    return after_run.attached(plan)


def _with_scripts(plan: Plan) -> Plan:
    """Return the plan with the check for stale scripts. The gate has its own, with its base."""
    mode = plan.options.mode
    is_plain = mode.keeps_histories and not mode.is_steered
    if not is_plain or not any(job.selected.command for job in plan.jobs):
        return plan
    from fuzzfarm.harness.runs.provenance import loaded_scripts  # other runs start without it

    return loaded_scripts.attached(plan)


def _as_run(plan: Plan, work: Callable[[Stop], int]) -> int:
    """Call `work` with the run's lock and a flag that signals set, and then clean up."""
    stop = Stop()
    signals.hold()
    signals.notify(stop.request)
    try:
        with in_use(plan.home.run(plan.options.run)):
            code = work(stop)
        strays.end()
        if plan.corpus_folder is not None:
            write_back(plan.home, plan.jobs[0], plan.corpus_folder)
        from fuzzfarm.targets.support import temporary_folders

        temporary_folders.sweep()  # at the end, so that it does not delay the start
        code_cache.prune()
    except KeyboardInterrupt:  # repeated signals abort the run without a summary
        return signals.INTERRUPTED
    return code


def _require_known(plan: Plan, abandon: Callable[[], None]) -> None:
    """Abandon the run and raise FarmError if the stored crashes cannot be used."""
    from fuzzfarm.harness.crashes.store import require_known

    try:
        require_known(plan.home)
    except FarmError:
        abandon()
        shutil.rmtree(plan.home.run(plan.options.run), ignore_errors=True)
        raise


def _with_groups(plan: Plan, events: Iterable[Envelope]) -> Iterator[Envelope]:
    """Yield the events of a run, with the groups of its crashes before the last one."""
    from fuzzfarm.harness.events.events import RunFinished

    for envelope in events:
        end = envelope.event
        if isinstance(end, RunFinished) and (
            len({*end.new_crashes, *end.known_crashes, *end.flaky_crashes}) > 1
        ):
            from fuzzfarm.harness.output.group_description import of_run

            yield from (envelope._replace(event=group) for group in of_run(plan.home, end))
        yield envelope


def _publish(
    plan: Plan,
    events: Iterable[Envelope],
    stop: Stop,
    sinks: Sequence[Callable[[], Sink]],
    opening: Sequence[Event],
) -> int:
    """Pass the events of a run to its event log and its sinks, and return the exit code."""
    from fuzzfarm.harness.events.event_log import Journal
    from fuzzfarm.harness.runs.account import settled
    from fuzzfarm.harness.runs.run_status import NOT_TESTED

    events = settled(plan, plan.on_events(events), forwards_evidence=plan.options.mode.is_steered)
    if plan.options.mode.must_finish:
        events = _with_true_end(events, plan.options, stop)
    code = NOT_TESTED
    opening = (*opening, *plan.notes)
    with Journal(plan.home.run(plan.options.run)) as journal:
        listeners = Listeners((make() for make in sinks), stop)
        for number, envelope in enumerate(events):
            due = [envelope]
            if number == 0:
                due += [envelope._replace(event=event) for event in opening]
            for published in due:
                journal.receive(published)
                listeners.receive(published)
            stop.error = journal.error
            code = getattr(envelope.event, "exit_code", code)  # `RunFinished` has the last word
    listeners.close()
    return code


def _with_true_end(events: Iterable[Envelope], options: Options, stop: Stop) -> Iterator[Envelope]:
    """Yield the events of a gate, whose account may have asked the base after the jobs ended."""
    from fuzzfarm.harness.events.events import RunFinished
    from fuzzfarm.harness.runs.account import exit_code
    from fuzzfarm.harness.runs.run_status import FAILED

    began_s = time.monotonic() - options.reserved_s
    for envelope in events:
        end = envelope.event
        if isinstance(end, RunFinished):
            end = end._replace(wall_s=round(time.monotonic() - began_s, 3))
            is_late = end.wall_s >= options.budget_s
            if (stop.requested or is_late) and not end.stop_reason.is_cut_short:
                reason = StopReason.INTERRUPTED if stop.requested else StopReason.TIME_LIMIT
                code = exit_code(reason, (), has_findings=end.exit_code == FAILED)
                end = end._replace(reason=reason.stored(), exit_code=code)
        yield envelope._replace(event=end)


def interrupted_events(
    selections: Sequence[str],
    command: str,
    wall_s: float,
    reason: StopReason = StopReason.INTERRUPTED,
) -> tuple[Envelope, Envelope]:
    """Return the first and the last event of a run that was cut short while it was planned."""
    from fuzzfarm.harness.events.events import Envelope, RunFinished, RunStarted
    from fuzzfarm.harness.runs.account import exit_code

    started = RunStarted(
        tuple(selections), jobs=(), budget_s=0.0, seed=0, parallel=0, command=command
    )
    code = exit_code(reason, (), has_findings=False)
    finished = RunFinished(reason.stored(), code, (), (), (), round(wall_s, 3))
    name = new_name()
    now_s = time.time()
    return Envelope(name, now_s, None, started), Envelope(name, now_s, None, finished)


@contextlib.contextmanager
def in_use(folder: pathlib.Path) -> Iterator[None]:
    """Create the folder and hold its lock. A suspended process keeps it; a killed one does not."""
    folder.mkdir(parents=True, exist_ok=True)
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        # No other process can hold the lock, because `fuzz clean` ignores new, empty folders.
        locks.acquire(descriptor, 0.0, shared=True)
        yield
    finally:
        os.close(descriptor)


def fuzzing_phase(slots: Slots, options: Options) -> contextlib.AbstractContextManager[None]:
    """Return the phase in which the workers run."""

    def count() -> tuple[int, int]:
        done = sum(running.totals.executions for running in slots.jobs)
        left = sum(map(_executions_left, slots.jobs))
        return done, done + left if left else 0

    if options.mode.is_deterministic:
        return progress.phase("fuzzing", math.inf, progress.PERCENT, GateCounter(slots))
    limit_s = options.budget_s - slots.passed_s() if options.budget_s < ENDLESS_S else math.inf
    return progress.phase("fuzzing", limit_s, "executions", count)


class GateCounter:
    """The used part of a gate's budget, whose total is fixed when the jobs begin.

    Stored inputs, restarts and extensions come on top of the budget, and only delay the counter.
    An execution of a costly engine counts several times, so the units are no executions.
    """

    def __init__(self, slots: Slots) -> None:
        self._slots = slots
        self._total = self._left()
        self._done = 0

    def __call__(self) -> tuple[int, int]:
        """Return the used and the total budget."""
        self._done = max(self._done, self._total - self._left())
        return self._done, self._total

    def _left(self) -> int:
        left = round(self._slots.shared.reserve) if self._slots.shared else 0
        for running in self._slots.jobs:
            left += running.job.usual_engine.capabilities.execution_cost * _executions_left(running)
        return left


def _executions_left(running: RunningJob) -> int:
    if running.over or running.refused is not None:
        return 0
    return max(running.limit.expected(running.restarts + 1) - running.totals.executions, 0)
