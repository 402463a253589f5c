"""Writes the script for a scheduler, which returns its runs or calls their callbacks."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.operations import Operation
from fuzzfarm.targets.scheduler.checks.due.crash_keys import Verdict
from fuzzfarm.targets.scheduler.explaining.calls import CallWriter
from fuzzfarm.targets.scheduler.explaining.endings import Ending
from fuzzfarm.targets.scheduler.explaining.observing import Outcome
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of
from fuzzfarm.targets.scheduler.subjects.code import SAMPLE, SAMPLE_S, OwnParts
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.scripts import Step

_RUNS: Final = {0: "no run", 1: "one run"}


class RunsWriter:
    """The writer of the calls to a scheduler."""

    def __init__(self, parts: OwnParts, calls: CallWriter, sampled: Sequence[Outcome]) -> None:
        self._parts, self._calls = parts, calls
        self._callbacks: set[str] = set()
        ticks = sampled[2:]
        results = [tick.calls[0].value for tick in ticks]
        self._may_be_none = any(result is None for result in results)
        self._is_lazy = any(isinstance(it, Iterable) and not isinstance(it, list) for it in results)
        self._run = next((run for tick in ticks for run in _returned(tick)), None)
        """An example of the objects that stand for the runs, or None if there are none."""

    @staticmethod
    def sample() -> list[Operation]:
        """Return a story that shows how the scheduler reports no run, and a run."""
        ticks = (Operation("run_due", (SAMPLE_S + it,)) for it in (0, 30, 31, 60, 90, 91, 691))
        return [
            Operation("create", (SAMPLE_S,)),
            Operation("add", (SAMPLE_S, "a", SAMPLE, "UTC")),
            *ticks,
        ]

    def call(self, operation: Operation) -> str:
        """Return the statement for an operation."""
        at_s, *rest = operation.arguments
        values = dict(zip(("name", "expression", "zone"), rest, strict=False), now=moment_of(at_s))
        if operation.name == "create":
            return f"scheduler = {self._calls.creation(values)}"
        call = self._calls.method(operation.name, values)
        if operation.name != "run_due":
            return call
        if self._run is not None and self._may_be_none:
            call = f"({call} or [])"
        if self._run is not None and (name := _name_in(self._run)):
            return f"[{name} for run in {call}]"
        return f"list({call})" if self._is_lazy else call

    @property
    def _uses_callbacks(self) -> bool:
        return self._run is None

    def preparation(self, operation: Operation) -> list[Step]:
        """Return the statement that makes the callback for a new job, if it needs one."""
        if operation.name != "add" or not self._parts.calls["add"].takes("callback"):
            return []
        name = operation.arguments[1]
        if name in self._callbacks:
            return []
        self._callbacks.add(name)
        return [Step(f"job_{name} = mock.{'Async' * self._parts.is_asynchronous}Mock()")]

    def steps(self, operation: Operation, outcome: Outcome) -> list[Step]:
        """Return a call that precedes the failure."""
        call, result = self.call(operation), outcome.calls[0].value
        if operation.name == "restart" and isinstance(result, self._parts.code.function):
            return [Step(f"scheduler = {call}")]
        if operation.name == "run_due" and not self._uses_callbacks:
            return [Step(call, repr([*outcome.runs]))]
        # The result of any other call, such as a new job, would only distract.
        step = Step(call if result is None or operation.name == "create" else f"_ = {call}")
        if operation.name == "run_due" and self._parts.is_asynchronous:
            return [step, Step("await asyncio.sleep(0)")]  # a callback may have a task of its own
        return [step]

    def wrong_answer(self, story: Sequence[Operation], outcome: Outcome, facts: object) -> Ending:
        """Return the last tick, with the number of runs that the model allows."""
        assert isinstance(facts, Verdict)
        name, fewest, most, _ = facts
        words = _RUNS.get(most, f"{most} runs")
        if fewest < most:
            words = "a run" if fewest else f"at most {words}"
        expected, call = f"{words} of {name!r}", self.call(story[-1])
        if not self._uses_callbacks:
            count = _within(f"runs.count({literal(name)})", fewest, most)
            check = count if most else f"{literal(name)} not in runs"
            return Ending(
                expected, Step(call, repr([*outcome.runs])), [f"runs = {call}", f"assert {check}"]
            )
        count, before = f"job_{name}.call_count", self.steps(story[-1], outcome)
        if any(operation.name == "run_due" for operation in story[:-1]):
            before.insert(0, Step(f"job_{name}.reset_mock()"))
        last = Step(count, str([*outcome.runs].count(name)))
        return Ending(expected, last, [f"assert {_within(count, fewest, most)}"], before)


def _returned(tick: Outcome) -> list[object]:
    """Return the objects that a tick has returned for its runs, unless it has called back."""
    items = tick.calls[-1].value if len(tick.calls) > 1 else []
    return items if isinstance(items, list) and tick.runs and not tick.has_called else []


def _name_in(run: object) -> str:
    """Return the expression for the name in a variable `run`, or "" if that is the name."""
    if isinstance(run, str):
        return ""
    if isinstance(run, tuple):
        return next(f"run[{index}]" for index, it in enumerate(run) if isinstance(it, str))
    return "run.name" if isinstance(getattr(run, "name", None), str) else "run.id"


def _within(count: str, fewest: int, most: int) -> str:
    if fewest == most:
        return f"{count} == {most}"
    return f"{fewest} <= {count} <= {most}" if fewest else f"{count} <= {most}"
