"""Writes the script for a scheduler, which returns its runs or calls their callbacks."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.scheduler.checks.due.crash_keys import Verdict
from fuzzfarm.targets.scheduler.explaining.calls import CallWriter, name_in
from fuzzfarm.targets.scheduler.explaining.endings import Ending
from fuzzfarm.targets.scheduler.explaining.observing import Outcome, values_of
from fuzzfarm.targets.scheduler.interface import ADDING, Behavior
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.scheduler.subjects.code_samples import (
    SAMPLE,
    SAMPLE_DELAY_S,
    SAMPLE_S,
    TICKS_S,
)
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.scripts import Step, indented

_RUNS: Final = {0: "no run", 1: "one run"}
ADDING_STEPS: Final = (*ADDING, "add_invalid")
_MOST_LOOKS: Final = 5
"""The number of waits in the sample of a scheduler with timers, which has run a job by then."""
_SAMPLE_TIMING: Final[dict[str, tuple[Any, ...]]] = {
    "add": (SAMPLE, "UTC"),
    "add_interval": (SAMPLE_DELAY_S,),
    "add_once": (SAMPLE_DELAY_S, "UTC"),
}


class RunsWriter:
    """The writer of the calls to a scheduler."""

    def __init__(self, parts: OwnParts, calls: CallWriter, sampled: Sequence[Outcome]) -> None:
        assert parts.shape is not None, "the subject is a scheduler"
        self._parts = parts
        self._shape = parts.shape
        self._calls = calls
        self._callbacks: dict[str, Behavior | None] = {}
        self._instance = sampled[0].instance
        self._may_have_run = False
        self.collects_errors = False
        """Whether a job that removes itself adds the exception of that call to `errors`."""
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

    @staticmethod
    def sample(parts: OwnParts) -> list[Operation]:
        """Return a story that shows how the scheduler reports no run, and a run."""
        kind = next(operation for operation in ADDING if operation in parts.names)
        step = "run_due" if "run_due" in parts.names else "look"
        ticks_s = TICKS_S[kind]
        if parts.has_timers:
            ticks_s = ticks_s[:_MOST_LOOKS]
        delays_s = (0, *ticks_s)
        return [
            Operation("create", (SAMPLE_S,)),
            Operation(kind, (SAMPLE_S, "a", *_SAMPLE_TIMING[kind])),
            *(Operation(step, (SAMPLE_S + delay_s,)) for delay_s in delays_s),
        ]

    def call(self, operation: Operation) -> str:
        """Return the statements for an operation."""
        life = self._shape.life
        values = values_of(operation)
        closing = life.spelled_closing(self._instance, "scheduler")
        match operation:
            case ("create", _):
                return "\n".join(self._creation(values))
            case ("reopen", (_, is_closed)):
                creation = self._creation(values)
                return "\n".join([*closing, *creation] if is_closed else creation)
            case ("close", _):
                return "\n".join(closing)
            case ("add_invalid", _):
                return self._calls.method("add", values)
            case ("run_due", _):
                return self._tick(self._calls.method("run_due", values))
        return self._calls.method(operation.name, values)

    def _creation(self, values: Mapping[str, Any]) -> list[str]:
        opening = self._shape.life.spelled_opening(self._instance, "scheduler")
        return [f"scheduler = {self._calls.creation(values)}", *opening]

    def _tick(self, call: str) -> str:
        if self._run is not None and self._may_be_none:
            call = f"({call} or [])"
        if self._run is not None and (name := name_in(self._run)):
            return f"[{name} for run in {call}]"
        return f"list({call})" if self._is_lazy else call

    def preparation(self, operation: Operation) -> list[Step]:
        """Return the statements that make the callback for a new job, if it needs one."""
        mock = "mock.AsyncMock" if self._shape.awaits_callbacks else "mock.Mock"
        if operation.name == "create" and self._shape.constructor.takes("listener"):
            return [Step(f"jobs = collections.defaultdict({mock})")]
        if operation.name not in ADDING_STEPS:
            return []
        _, name, *_ = operation.arguments
        method = operation.name.removesuffix("_invalid")
        is_known = name in self._callbacks
        behavior = self._callbacks.get(name)
        self._callbacks[name] = None
        if behavior is not None:
            return [Step(f"{self.callback(name)}.side_effect = None")]
        if is_known or not self._parts.calls[method].takes("callback"):
            return []
        return [Step(f"job_{name} = {mock}()")]

    def callback(self, name: str) -> str:
        """Return the expression for the mock that a job calls."""
        has_listener = self._shape.constructor.takes("listener")
        return f"jobs[{literal(name)}]" if has_listener else f"job_{name}"

    def steps(self, operation: Operation, outcome: Outcome) -> list[Step]:
        """Return an operation that precedes the failure."""
        self._may_have_run |= operation.name == "run_due" or bool(outcome.totals)
        if operation.name == "look":
            return []
        if operation.name == "behave":
            return self._behavior(operation)
        call = self.call(operation)
        if operation.name in ("create", "reopen", "close"):
            return [*map(Step, call.splitlines())]
        is_past = operation.name == "add_once" and values_of(operation)["delay_s"] <= 0
        is_rejected = operation.name in ADDING and isinstance(outcome.calls[0].value, Exception)
        if operation.name == "add_invalid" or is_past or is_rejected:
            return [Step(_suppressing(call))]
        result = outcome.calls[0].value
        if operation.name == "restart" and isinstance(result, self._parts.code.function):
            return [Step(f"scheduler = {call}")]
        if operation.name != "run_due":
            # The result of such a call, for example a new job, would only distract.
            return [Step(call if result is None else f"_ = {call}")]
        if outcome.ticks > 1:
            return [Step(_repeated(call, outcome.ticks)), *self._settling()]
        if not self._shape.has_callbacks:
            return [Step(call, repr([*outcome.runs]))]
        return [Step(call if result is None else f"_ = {call}"), *self._settling()]

    def _settling(self) -> list[Step]:
        """Return the wait for a callback that has a task or a thread of its own."""
        if self._parts.is_asynchronous:
            return [Step("await asyncio.sleep(0)")]
        is_parallel = self._parts.has_threads and not self._parts.has_timers
        return [Step("time.sleep(0.1)")] if is_parallel else []

    def _behavior(self, operation: Operation) -> list[Step]:
        _, name, behavior = operation.arguments
        self._callbacks[name] = behavior
        effect = f"{self.callback(name)}.side_effect"
        if behavior is Behavior.FAILS:
            return [Step(f'{effect} = RuntimeError("the job fails")')]
        removal = self._calls.method("remove", values_of(operation))
        keyword = "async def" if removal.startswith("await") else "def"
        if self.collects_errors:  # the scheduler may swallow the exceptions of its jobs
            removal = f"try:\n    {removal}\nexcept Exception as error:\n    errors.append(error)"
        elif keyword == "def":
            return [Step(f"{effect} = lambda *_: {removal}")]
        return [
            Step("\n".join([f"{keyword} remove_{name}(*_):", *indented([removal])])),
            Step(f"{effect} = remove_{name}"),
        ]

    def wrong_answer(self, story: Sequence[Operation], outcome: Outcome, facts: object) -> Ending:
        """Return the last tick or the runs so far, with the number that the model allows."""
        assert isinstance(facts, Verdict)
        name, fewest, most, _ = facts
        expected = f"{_words(fewest, most)} of {name!r}"
        count = f"{self.callback(name)}.call_count"
        check = [f"assert {_within(count, fewest, most)}"]
        if story[-1].name == "look":
            return Ending(f"{expected} by then", Step(count, str(outcome.totals[name])), check)
        if self._shape.has_callbacks:
            before = []
            if self._may_have_run:
                before.append(Step(f"{self.callback(name)}.reset_mock()"))
            before += self.steps(story[-1], outcome)
            return Ending(expected, Step(count, str([*outcome.runs].count(name))), check, before)
        call = self.call(story[-1])
        runs = repr([*outcome.runs])
        condition = f"{literal(name)} not in runs"
        if most:
            condition = _within(f"runs.count({literal(name)})", fewest, most)
        assertion = f"assert {condition}"
        if outcome.ticks == 1:
            return Ending(expected, Step(call, runs), [f"runs = {call}", assertion])
        ticks = [Step("runs = []"), Step(_repeated(f"runs += {call}", outcome.ticks))]
        return Ending(expected, Step("runs", runs), [assertion], ticks)


def _suppressing(statement: str) -> str:
    return "\n".join(["with contextlib.suppress(Exception):", *indented([statement])])


def _repeated(tick: str, count: int) -> str:
    """Return the loop for a tick that an exception may end."""
    return "\n".join([f"for _ in range({count}):", *indented([_suppressing(tick)])])


def _returned(tick: Outcome) -> list[object]:
    """Return the objects that a tick has returned for its runs."""
    if not tick.runs or len(tick.calls) <= 1:
        return []
    items = tick.calls[1].value  # the second call has read the tick's result into a list
    return items if isinstance(items, list) else []


def _words(fewest: int, most: int | None) -> str:
    if most is None or 0 < fewest < most:
        return "a run" if fewest == 1 else f"at least {fewest} runs"
    words = _RUNS.get(most, f"{most} runs")
    return words if fewest == most else f"at most {words}"


def _within(count: str, fewest: int, most: int | None) -> str:
    if most is None:
        return f"{count} >= {fewest}"
    if fewest == most:
        return f"{count} == {most}"
    if fewest == 0:
        return f"{count} <= {most}"
    return f"{fewest} <= {count} <= {most}"
