"""The check `concurrent`, in which two threads or tasks call the user's scheduler at once.

Only one job becomes due, because a correct tick may run several jobs one at a time.
"""

from __future__ import annotations

import dataclasses
import functools
import inspect
from collections.abc import Awaitable, Callable, Iterator
from typing import Final

from hypothesis import strategies as st

from fuzzfarm.targets.kit import life_cycle
from fuzzfarm.targets.kit.life_cycle import Instance
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.races import burst_check
from fuzzfarm.targets.kit.races import check as races
from fuzzfarm.targets.kit.races.plans import (
    REOPEN,
    WAIT,
    Contest,
    Operations,
    Plan,
    for_threads,
    plans,
)
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.interface import ADDING
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.scheduler.subjects.code_scheduler import OwnScheduler, Shape
from fuzzfarm.targets.support.errors import FarmError

BEGIN_S: Final = 1_709_294_430  # 2024-03-01 12:00:30
DUE_JOB = "a"
OTHER_JOB = "b"
DUE_S: Final = 30
RUNS: Final = "runs"
"""The operation that counts the calls of the due job's callback so far."""
_EXPRESSIONS: Final = {DUE_JOB: "* * * * *", OTHER_JOB: "0 0 2 3 *"}
_DELAYS_S: Final = {DUE_JOB: DUE_S, OTHER_JOB: 100_000}
"""The intervals and delays. As by its expression, the other job is not due within a plan."""
_TICK: Final = Operation("run_due")
_CLOSE: Final = Operation("close")
_ADD: Final = Operation("add", (DUE_JOB,))
_ADD_OTHER: Final = Operation("add", (OTHER_JOB,))
_REMOVE: Final = Operation("remove", (DUE_JOB,))
_REMOVE_OTHER: Final = Operation("remove", (OTHER_JOB,))
_PAUSE: Final = Operation("pause", (DUE_JOB,))
_RESUME: Final = Operation("resume", (DUE_JOB,))
_WAIT: Final = Operation(WAIT, (DUE_S,))
_DUE: Final = (_ADD, _WAIT)
_ESSENTIAL: Final = (
    Plan(_DUE, (_TICK,), (_TICK,)),
    Plan((), (_ADD,), (_ADD,)),
    Plan((), (_ADD,), (_ADD_OTHER,)),
    Plan((_ADD,), (_REMOVE,), (_REMOVE,)),
    Plan((_ADD,), (_REMOVE,), (_ADD,)),
    Plan((_ADD,), (_REMOVE,), (_ADD_OTHER,)),
    Plan((_ADD_OTHER,), (_ADD,), (_REMOVE_OTHER,)),
    Plan(_DUE, (_TICK,), (_REMOVE,)),
    Plan(_DUE, (_TICK,), (_ADD,)),
    Plan(_DUE, (_TICK,), (_ADD_OTHER,)),
    Plan(_DUE, (_TICK,), (_PAUSE,)),
    Plan((_ADD, _PAUSE, _WAIT), (_TICK,), (_RESUME,)),
)
"""The plans that real threads get most often."""


def strategy() -> st.SearchStrategy[Plan]:
    """Return the strategy for plans. It is the same for all schedulers."""
    states: list[Operations] = [_DUE, (), (_ADD,), (_ADD, _PAUSE, _WAIT)]
    states += [(_ADD_OTHER, *state) for state in states]
    calls = [_TICK, _ADD, _REMOVE, _TICK, _PAUSE, _RESUME, _ADD_OTHER, _REMOVE_OTHER, _CLOSE]
    return plans(st.sampled_from(states), st.sampled_from(calls))


def check(plan: Plan, subject: OwnParts) -> None:
    """Raise Violation if concurrent calls have an outcome that no serial order of them has."""
    if subject.shape is None:
        raise FarmError(
            f"{subject.code.name} only computes a time, so it has no jobs to race on: "
            "select a scheduler for the check concurrent"
        )
    contest = contest_of(subject, subject.shape)
    if subject.shape.is_program:
        chosen = for_threads(plan, _ESSENTIAL)
        burst_check.check_plan(contest, fitted(chosen, subject, subject.shape))
    else:
        races.check(contest, fitted(plan, subject, subject.shape))


def contest_of(parts: OwnParts, shape: Shape) -> Contest:
    """Return the scheduler as the subject of a race."""

    def spelled(operation: Operation) -> str:
        if operation.name == RUNS:
            return f"counting the runs of {DUE_JOB!r}"
        if operation == _CLOSE:
            return f"{shape.life.closing}()"
        name = parts.names[operation.name]
        return f"{name}({', '.join(map(repr, operation.arguments))})"

    return Contest(
        code=parts.code,
        is_asynchronous=parts.is_asynchronous,
        timeline=functools.partial(parts.timeline, BEGIN_S),
        open=functools.partial(_Scheduler, shape),
        compared=frozenset(("remove", RUNS if shape.has_callbacks else "run_due")),
        spelled=spelled,
    )


def fitted(plan: Plan, parts: OwnParts, shape: Shape) -> Plan:
    """Return a plan that has only the scheduler's operations, and that ends by counting runs."""
    adding = next(name for name in ADDING if name in parts.names)
    # Closing may have to wait for a thread's timer, and virtual time stands still in a race.
    # A program's glue drops the object that it closes.
    may_close = bool(shape.life.closing) and not (parts.has_threads or shape.is_program)

    def supported(operation: Operation) -> Iterator[Operation]:
        name, arguments = operation
        if name == WAIT or name in parts.names or (operation == _CLOSE and may_close):
            yield Operation(adding if name == "add" else name, arguments)
        elif name in ("pause", "close"):
            yield _REMOVE
        else:
            yield Operation(adding, arguments or (DUE_JOB,))

    if _CLOSE in plan.first:  # a scheduler has one owner, so only one caller closes it
        second = tuple(_TICK if call == _CLOSE else call for call in plan.second)
        plan = dataclasses.replace(plan, second=second)
    plan = plan.mapped(supported)
    counting = [_TICK] if "run_due" in parts.names else []
    if shape.has_callbacks:
        counting.append(Operation(RUNS))
    after = [*counting]
    if parts.features.persistent:
        after.append(Operation(REOPEN))
    after += [Operation(WAIT, (2 * DUE_S,)), *counting]
    if not shape.is_program:  # a program need not remove a job that it lacks
        after.append(_REMOVE_OTHER)
    if _CLOSE in (*plan.first, *plan.second):
        after = [operation for operation in counting if operation != _TICK]
    return dataclasses.replace(plan, after=tuple(after))


def action_of(operation: Operation, now_s: float) -> Action:
    """Return an operation of a plan as a step at this time."""
    if operation.name in (WAIT, RUNS):
        return Action("look", now_s)
    if not operation.arguments:
        return Action(operation.name, now_s)
    (job,) = operation.arguments
    return Action(operation.name, now_s, job, _EXPRESSIONS[job], seconds=_DELAYS_S[job])


class _Scheduler:
    """An open scheduler, which two callers share."""

    def __init__(self, shape: Shape, timeline: Timeline) -> None:
        self._timeline = timeline
        self._has_callbacks = shape.has_callbacks
        self._scheduler = OwnScheduler(shape, timeline)
        self._runs = 0

    @property
    def instance(self) -> Instance:
        return self._scheduler.instance

    def wait(self, seconds: float) -> None:
        self._scheduler.wait(seconds)

    def bound(self, operation: Operation) -> Callable[[], object]:
        if operation.name == RUNS:
            self.wait(0)  # a callback may run in a task of its own
            self._runs += sum(run.name == DUE_JOB for run in self._scheduler.take_runs())
            return lambda: self._runs
        if operation == _CLOSE:
            self.instance.is_open = False
            return life_cycle.bound(self.instance.value, self.instance.life.closing)
        call = self._scheduler.bound(action_of(operation, self._timeline.time()))
        if operation == _TICK:
            return functools.partial(self._tick, call)
        return call

    def _tick(self, run_due: Callable[[], object]) -> object:
        async def awaited(result: Awaitable[object]) -> object:
            return self._summary(await result)

        result = run_due()
        if inspect.isawaitable(result):
            return awaited(result)
        return self._summary(result)

    def _summary(self, result: object) -> object:
        """Return a tick's result, or the number of runs in it. A generator is run to its end."""
        if isinstance(result, Iterator):
            result = list(result)
        if self._has_callbacks:
            return result
        return len(self._scheduler.names_in(result))
