"""Writes the script for a scheduler, which returns its runs or calls their callbacks."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.checks.due.judging import OwedRuns
from fuzzfarm.targets.scheduler.explaining.calls import StepWriter, name_in
from fuzzfarm.targets.scheduler.explaining.observing import Outcome
from fuzzfarm.targets.scheduler.interface import ADDING, Behavior
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Between, Holds, Omits, Owed
from fuzzfarm.targets.toolkit.scripts import Setting, Step, block

_JOB_ERROR: Final = 'class JobError(RuntimeError):\n    """The error of a job that fails."""'
_LIFE_CYCLE: Final = ("create", "reopen", "close")


class Ending(NamedTuple):
    """The failing call, for a session and for a test."""

    last: Step
    check: Sequence[str]
    """The statements that take the place of `last` in the test."""
    before: Sequence[Step] = ()
    """The statements that precede both."""


class RunsWriter:
    """The writer of the calls to a scheduler. It must get the steps in their order."""

    def __init__(
        self, parts: OwnParts, calls: StepWriter, setting: Setting, sampled: Sequence[Outcome]
    ) -> None:
        assert parts.shape is not None, "the subject is a scheduler"
        self._parts = parts
        self._shape = parts.shape
        self._calls = calls
        self._callbacks: dict[str, Behavior | None] = {}
        self._instance = sampled[0].instance
        self._may_have_run = False
        self._rejecting = setting
        self.setting = setting
        """The setting in which the error of a job that fails by now counts as a rejection too."""
        self.may_fail = False
        """Whether a correct scheduler may by now raise the error of a failing or invalid job."""
        self._has_removal = False
        _creation, _addition, *all_ticks = sampled
        returns_runs = not (self._shape.has_callbacks or parts.has_timers)
        ticks = all_ticks if returns_runs else []
        results = [tick.calls[0].value for tick in ticks]
        self._may_be_none = any(result is None for result in results)
        self._is_lazy = any(
            isinstance(tick.calls[0].value, Iterable) and not isinstance(tick.calls[0].value, list)
            for tick in all_ticks
            if tick.calls
        )
        self._run = next((run for tick in ticks for run in _returned(tick)), None)
        """An example of the objects that stand for the runs, or None if there are none."""

    def call(self, step: Action) -> str:
        """Return the statements for a step."""
        if step.name not in _LIFE_CYCLE:
            call = self._calls.call(step)
            return self._tick(call) if step.name == "run_due" else call
        life = self._shape.life
        lines = []
        if step.name != "create" and step.is_closed:
            lines += life.spelled_closing(self._instance, "scheduler")
        if step.name != "close":
            lines.append(f"scheduler = {self._calls.creation(step)}")
            lines += life.spelled_opening(self._instance, "scheduler")
        return "\n".join(lines)

    def _tick(self, call: str) -> str:
        if self._run is not None and self._may_be_none:
            call = f"({call} or [])"
        if self._run is not None and (name := name_in(self._run)):
            return f"[{name} for run in {call}]"
        return f"list({call})" if self._is_lazy else call

    def preparation(self, step: Action) -> list[Step]:
        """Return the statements that make the callback for a new job, if it needs one."""
        mock = "mock.AsyncMock" if self._shape.awaits_callbacks else "mock.Mock"
        if step.name == "create" and self._shape.constructor.takes("listener"):
            return [Step(f"jobs = collections.defaultdict({mock})")]
        if step.name not in ADDING:
            return []
        name = step.job
        is_known = name in self._callbacks
        behavior = self._callbacks.get(name)
        self._callbacks[name] = None
        if behavior is not None:
            return [Step(f"{self.callback(name)}.side_effect = None")]
        if is_known or not self._parts.calls[step.name].takes("callback"):
            return []
        return [Step(f"job_{name} = {mock}()")]

    def callback(self, name: str) -> str:
        """Return the expression for the mock that a job calls."""
        has_listener = self._shape.constructor.takes("listener")
        return f"jobs[{literal(name)}]" if has_listener else f"job_{name}"

    def steps(self, step: Action, outcome: Outcome) -> list[Step]:
        """Return a step that precedes the failure."""
        self._may_have_run |= step.name == "run_due" or bool(outcome.totals)
        self.may_fail |= not step.is_valid
        match step.name:
            case "look":
                return []
            case "recount":
                return [Step(f"{self.callback(step.job)}.reset_mock()")]
            case "behave":
                return self._behavior(step)
        call = self.call(step)
        if step.name in _LIFE_CYCLE:
            return [*map(Step, call.splitlines())]
        result = outcome.calls[0].value
        is_past = step.name == "add_once" and step.seconds <= 0
        is_rejected = step.name in ADDING and isinstance(result, Exception)
        if not step.is_valid or is_past or is_rejected:
            return [Step(writing.unless_rejected(self.setting, call))]
        if step.name == "restart" and isinstance(result, self._parts.code.function):
            return [Step(f"scheduler = {call}")]
        # A result that is not judged, for example a new job, would only distract.
        silent = Step(call if result is None else f"_ = {call}")
        if step.name != "run_due":
            return [silent]
        if self.may_fail:
            return [self._repeated(silent.code, step.ticks), *self._settling()]
        if not self._shape.has_callbacks:
            return [Step(call, repr([*outcome.runs]))]
        return [silent, *self._settling()]

    def _repeated(self, tick: str, count: int) -> Step:
        """Return a tick that a job's exception may end, as often as the check has made it."""
        attempt = writing.unless_rejected(self.setting, tick)
        return Step(block(f"for _ in range({count}):", attempt) if count > 1 else attempt)

    def _settling(self) -> list[Step]:
        """Return the wait for a callback that has a task or a thread of its own."""
        if self._parts.is_asynchronous:
            return [Step("await asyncio.sleep(0)")]
        is_parallel = self._parts.has_threads and not self._parts.has_timers
        return [Step("time.sleep(0.1)")] if is_parallel else []

    def _behavior(self, step: Action) -> list[Step]:
        self._callbacks[step.job] = step.behavior
        effect = f"{self.callback(step.job)}.side_effect"
        if step.behavior is Behavior.FAILS:
            self.may_fail = True
            rejecting = f"{self._rejecting.rejecting}, contextlib.suppress(JobError)"
            setting = self._rejecting.extended(definitions=[_JOB_ERROR])
            self.setting = dataclasses.replace(setting, rejecting=rejecting)
            return [Step(f"{effect} = JobError")]
        steps = [] if self._has_removal else [Step("removal_errors = []")]
        self._has_removal = True
        removal = self._calls.call(step._replace(name="remove"))
        keyword = "async def" if removal.startswith("await ") else "def"
        function = block(
            f"{keyword} remove_{step.job}(*_):",
            block("try:", removal),
            "except BaseException as error:  # the scheduler might swallow it",
            "    removal_errors.append(error)",
        )
        return [*steps, Step(function), Step(f"{effect} = remove_{step.job}")]

    def without_accidents(self, *, has_errors: bool) -> Iterator[str]:
        """Yield the statements that fail a test for an exception that no call of it has got.

        With `has_errors`, the list `errors` has those of timers, tasks and threads.
        """
        raising = writing.unless_rejected(self.setting, "raise error")
        if self._has_removal:
            yield block("for error in removal_errors:", raising)
        if has_errors and self.may_fail:
            yield block("for error in filter(None, errors):", raising)
        elif has_errors:
            yield "assert not any(errors)"

    def wrong_count(self, step: Action, outcome: Outcome, owed: OwedRuns) -> Ending:
        """Return the last tick or the runs so far, with the number that the model allows."""
        name = owed.job
        count = f"{self.callback(name)}.call_count"
        check = writing.check(self.setting, count, _bounds(count, owed))
        if step.name == "look":
            return Ending(Step(count, str(outcome.totals[name])), check)
        if self._shape.has_callbacks:
            before = []
            if self._may_have_run:
                before += self.steps(Action("recount", job=name), outcome)
            before += self.steps(step, outcome)
            return Ending(Step(count, str([*outcome.runs].count(name))), check, before)
        call = self.call(step)
        runs = repr([*outcome.runs])
        count = f"runs.count({literal(name)})"
        check = writing.check(self.setting, count, _bounds(count, owed))
        if owed.most == 0:
            check = writing.check(self.setting, "runs", Omits(name))
        if not self.may_fail:
            return Ending(Step(call, runs), [f"runs = {call}", *check])
        ticks = [Step("runs = []"), self._repeated(f"runs += {call}", step.ticks)]
        return Ending(Step("runs", runs), check, ticks)


def _bounds(count: str, owed: OwedRuns) -> Owed:
    if owed.most is None:
        return Holds(f"{count} >= {owed.fewest}")
    return Between(owed.fewest, owed.most)


def _returned(tick: Outcome) -> list[object]:
    """Return the objects that a tick has returned for its runs."""
    if not tick.runs or len(tick.calls) <= 1:
        return []
    items = tick.calls[1].value  # the second call has read the tick's result into a list
    return items if isinstance(items, list) else []
