"""Explains a race in the user's scheduler."""

from __future__ import annotations

from collections.abc import Sequence

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.races import explaining
from fuzzfarm.targets.kit.races.oracle import Race
from fuzzfarm.targets.kit.races.plans import WAIT, Operations
from fuzzfarm.targets.scheduler.actions import Action
from fuzzfarm.targets.scheduler.checks import concurrent
from fuzzfarm.targets.scheduler.explaining.runs import Ending
from fuzzfarm.targets.scheduler.explaining.writing import StoryWriter
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.toolkit.explanations import Explanation
from fuzzfarm.targets.toolkit.scripts import Script, Step
from fuzzfarm.targets.toolkit.source_lines import SourceLine


def explain(parts: OwnParts, race: Race) -> Explanation:
    """Return the two calls of a race, after those that prepare the scheduler."""
    if parts.has_threads:  # a script's virtual time for threads would also hold up its callers
        return explaining.explain(race, lambda _operations: None)
    return explaining.explain(race, lambda operations: _Scripting(parts, operations))


class _Scripting:
    """The writer of a plan's operations, which must be requested in their order."""

    def __init__(self, parts: OwnParts, operations: Operations) -> None:
        assert parts.shape is not None, "only a scheduler has races"
        self._parts = parts
        self._has_callbacks = parts.shape.has_callbacks
        now_s = concurrent.BEGIN_S
        story = [Action("create", now_s)]
        for operation in operations:
            if operation.name == WAIT:
                (seconds,) = operation.arguments
                now_s += seconds
            story.append(concurrent.action_of(operation, now_s))
        self._writer = StoryWriter(parts, story)
        self._waiting = iter(story[1:])
        assert self._writer.runs is not None, "only a scheduler has races"
        self._runs = self._writer.runs
        self._creation = [
            *map(Step, self._writer.clock.opening),
            *self._runs.preparation(story[0]),
            *self._runs.steps(story[0], self._writer.outcomes[0]),
        ]
        self._closing = self._runs.call(Action("close", now_s)).splitlines()

    def lines(self, operation: Operation) -> list[str]:
        step = next(self._waiting)
        if operation.name == WAIT:
            return self._writer.clock.advance(step.at_s)
        if operation.name == concurrent.RUNS:
            count = f"{self._runs.callback(concurrent.DUE_JOB)}.call_count"
            if self._parts.is_asynchronous:  # a callback may run in a task of its own
                return ["await asyncio.sleep(0)", count]
            return [count]
        call = self._runs.call(step)
        if operation.name == "run_due" and not self._has_callbacks:
            call = f"len({call})"
        return [*(line.code for line in self._runs.preparation(step)), *call.splitlines()]

    def closing(self) -> list[str]:
        return self._closing

    def script(
        self, steps: Sequence[Step], last: Step, check: Sequence[str], line: SourceLine | None
    ) -> Script | None:
        return self._writer.script([*self._creation, *steps], Ending(last, check), line)
