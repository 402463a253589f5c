"""Assesses and explains the failures of a scheduler, a matcher or a function."""

from __future__ import annotations

import functools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.operations import Operation, StepLog
from fuzzfarm.targets.kit.races import burst_check, explaining
from fuzzfarm.targets.kit.races.burst_oracle import Tally
from fuzzfarm.targets.kit.races.oracle import Race
from fuzzfarm.targets.kit.races.plans import WAIT, Operations
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.scheduler.checks import concurrent, expressions, rules
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.checks.due.crash_keys import Culprit, kind_of
from fuzzfarm.targets.scheduler.checks.operation_table import TABLE
from fuzzfarm.targets.scheduler.explaining import writing
from fuzzfarm.targets.scheduler.explaining.observing import observe
from fuzzfarm.targets.scheduler.explaining.reducing import (
    DUE_START_S,
    HOURLY,
    jobs_of,
    reduced,
    reduced_probe,
)
from fuzzfarm.targets.scheduler.explaining.runs import Ending
from fuzzfarm.targets.scheduler.explaining.writing import StoryWriter
from fuzzfarm.targets.scheduler.inputs.portable_expressions import RANGES
from fuzzfarm.targets.scheduler.inputs.probes import PLAIN_START_S, decode
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.toolkit import same_failure
from fuzzfarm.targets.toolkit.explanations import Assessment, Explainer, Explanation, FailedCase
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.scripts import Script, Step
from fuzzfarm.targets.toolkit.source_lines import SourceLine


def assess(failed: FailedCase) -> Assessment:
    """Return the assessment of a failure."""
    parts: OwnParts = failed.subject
    violation = failed.violation
    if violation is None:
        return Assessment()
    # A misread field shows at punctual and at late ticks alike, as does any bug without a policy.
    lacks_policy = violation.rule == rules.LATE_TICKS.name and not parts.features.missed
    if isinstance(failed.facts, Culprit) or lacks_policy or not violation.rule:
        if parts.matches is not None:
            return Assessment(rule=rules.MATCHES)
        return Assessment(rule=rules.RUNS if parts.next_time is None else rules.NEXT_TIME)
    return Assessment()


def explain(failed: FailedCase) -> Explanation:
    """Return the few calls that the failure needs."""
    parts: OwnParts = failed.subject
    log = failed.attempt
    error = failed.error
    if isinstance(failed.facts, Race):
        return _explain_race(parts, failed.facts)
    if isinstance(failed.facts, Tally):
        return burst_check.explain(failed.facts)
    function = Spelling(parts.code).function
    if not isinstance(log, StepLog) or not log.operations:
        return Explanation(function=function)
    needs: tuple[str, ...] = ()
    probe = decode(failed.data) if failed.check == "expressions" else None
    if probe is not None:
        probe, parts = expressions.fitted(probe, parts)
    story = tuple(log.operations)
    if same_failure.can_repeat(error):
        if probe is None or (expressions.is_portable(probe, parts.features) and not probe.only):
            story, error = reduced(parts, story, error)
        else:
            probe, story, error = reduced_probe(probe, parts, story, error)
            if parts.matches is not None:  # the answers at the other chosen times were right
                story = story[-1:]
            is_valid = isinstance(error, Violation) or expressions.is_portable(
                probe, parts.features
            )
            if is_valid and expressions.meanings_of(probe, parts.features):  # rejecting is no fix
                story = tuple(step._replace(is_valid=True) for step in story)
        needs = tuple(dict.fromkeys(_needs(story)))
        if isinstance(failed.facts, Culprit):
            needs = (failed.facts.words,)
    elif parts.scheduler is None:
        story = story[-1:]
    expected, script = writing.written(parts, story, error)
    timed = [step for step in story if step.name != "wait"]
    return Explanation(
        function=function,
        summary=error.symptom if isinstance(error, Violation) else "",
        expected=expected,
        needs=needs,
        script=script,
        replay=functools.partial(observe, parts, timed),
    )


def _needs(story: Sequence[Action]) -> Iterator[str]:
    """Yield all that a reduced story has, beyond one tick of one job that is due every minute."""
    yield from filter(None, map(_phrase_of, story))
    if len(jobs_of(story)) > 1:
        yield "a second job"
    if sum(step.name == "run_due" or step.is_question for step in story) > 1:
        yield "several calls that ask what is due"
    jobs = [step for step in story if step.expression and step.is_valid]
    if any(step.zone != "UTC" for step in jobs):
        yield "a time zone"
        return  # any field and any date may lead to a clock change
    for step in jobs:
        if step.expression != HOURLY:
            yield from _needs_of_expression(step.expression)
    for step in story:
        if step.name in ("create", "next_time") and step.is_valid and step.at_s != PLAIN_START_S:
            yield "a start at a due time" if step.at_s == DUE_START_S else "a particular date"
        elif step.name == "matches" and step.at_s % 60 and step.at_s != PLAIN_START_S:
            yield "a time with seconds"
        elif step.anchor != "now" and step.seconds % 60 == 0:
            yield "a call exactly at a due time"


def _phrase_of(step: Action) -> str:
    if not step.is_valid:
        return "an invalid expression"
    match step.name:
        case "behave":
            return f"a job that {step.behavior}"
        case "reopen":
            return "reopening" if step.is_closed else "reopening without closing"
        case "close":
            return "closing"
    return TABLE[step.name].phrase if step.name in TABLE else ""


def _needs_of_expression(expression: str) -> Iterator[str]:
    if len(expression.split()) != len(RANGES):
        yield "a macro" if expression.startswith("@") else "further fields"
        return
    for field, text in zip(RANGES, expression.split(), strict=True):
        if "," in text:
            yield "a list"
        elif text != "*":
            yield kind_of(text) or f"the {field} field"


def _explain_race(parts: OwnParts, race: Race) -> Explanation:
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


EXPLAINER: Final = Explainer(assess, explain)
