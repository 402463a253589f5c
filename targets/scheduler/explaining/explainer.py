"""Assesses and explains the failures of the user's code. The cron libraries keep their reports."""

from __future__ import annotations

import functools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.operations import Log, Operation, can_replay
from fuzzfarm.targets.kit.races.oracle import Race
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.scheduler.checks import expressions, rules
from fuzzfarm.targets.scheduler.checks.due.crash_keys import Verdict, kind_of
from fuzzfarm.targets.scheduler.explaining import races, writing
from fuzzfarm.targets.scheduler.explaining.observing import observe
from fuzzfarm.targets.scheduler.explaining.reducing import (
    DUE_START_S,
    HOURLY,
    MOST_REPLAYS,
    job_of,
    reduced,
)
from fuzzfarm.targets.scheduler.inputs.portable_expressions import RANGES
from fuzzfarm.targets.scheduler.inputs.probes import PLAIN_START_S, Probe, decode, simpler
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.toolkit import same_failure
from fuzzfarm.targets.toolkit.explanations import Assessment, Explainer, Explanation, FailedCase
from fuzzfarm.targets.toolkit.oracles import Violation

_CALLS: Final = {
    "remove": "a removed job",
    "pause": "a paused job",
    "resume": "a resumed job",
    "restart": "a restart",
    "add_interval": "an interval",
    "add_once": "a one-off job",
    "add_invalid": "an invalid expression",
    "next_invalid": "an invalid expression",
    "close": "closing",
}
_VALID: Final = {"next_invalid": "next_time", "add_invalid": "add"}


def assess(failed: FailedCase) -> Assessment | None:
    """Return the assessment for the user's code."""
    parts = failed.subject
    violation = failed.violation
    if not isinstance(parts, OwnParts):
        return None
    if violation is None:
        return Assessment()
    # A misread field shows at punctual and at late ticks alike, as does any bug without a policy.
    lacks_policy = violation.rule == rules.LATE_TICKS.name and not parts.features.missed
    if _culprit(failed) or lacks_policy or not violation.rule:
        return Assessment(rule=rules.RUNS if parts.next_time is None else rules.NEXT_TIME)
    return Assessment()


def _culprit(failed: FailedCase) -> str:
    facts = failed.facts
    return facts.culprit if isinstance(facts, Verdict) else ""


def explain(failed: FailedCase) -> Explanation | None:
    """Return the few calls that the failure needs."""
    parts = failed.subject
    log = failed.attempt
    error = failed.error
    if not isinstance(parts, OwnParts):
        return None
    if isinstance(failed.facts, Race):
        return races.explain(parts, failed.facts)
    function = Spelling.of(parts.code).function
    if not isinstance(log, Log) or not log.operations:
        return Explanation(function=function)
    needs: tuple[str, ...] = ()
    probe = decode(failed.data) if failed.check == "expressions" else None
    if probe is not None:
        probe, parts = expressions.fitted(probe, parts)
    if can_replay(error):
        if probe is None or (expressions.is_portable(probe, parts.features) and not probe.only):
            story, error = reduced(parts, log.operations, error)
        else:
            story, error = _reduced_probe(probe, parts, log.operations, error)
        culprit = _culprit(failed)
        needs = (culprit,) if culprit else tuple(dict.fromkeys(_needs(story)))
    elif parts.next_time is None:
        story = log.operations
    else:
        story = log.operations[-1:]
    expected, script = writing.written(parts, story, error)
    timed = [operation for operation in story if operation.name != "wait"]
    return Explanation(
        function=function,
        expected=expected,
        needs=needs,
        script=script,
        replay=functools.partial(observe, parts, timed),
    )


def _reduced_probe(
    probe: Probe, parts: OwnParts, story: list[Operation], error: BaseException
) -> tuple[list[Operation], BaseException]:
    """Return the story of the simplest probe with the same failure, and its error."""
    candidates = simpler(probe)
    for _ in range(MOST_REPLAYS):
        if (candidate := next(candidates, None)) is None:
            break
        log = Log()
        log.is_kept = True
        raised = same_failure.error_of(functools.partial(expressions.judge, candidate, parts, log))
        if raised is not None and same_failure.is_same(raised, error):
            probe, story, error = candidate, log.operations, raised
            candidates = simpler(probe)
    is_valid = isinstance(error, Violation) or expressions.is_portable(probe, parts.features)
    if is_valid and expressions.meanings_of(probe, parts.features):  # a rejection is no fix then
        story = [each._replace(name=_VALID.get(each.name, each.name)) for each in story]
    return story, error


def _needs(story: Sequence[Operation]) -> Iterator[str]:
    """Yield all that a reduced story has, beyond one tick of one job that is due every minute."""
    names = [operation.name for operation in story]
    yield from (_CALLS[name] for name in names if name in _CALLS)
    for name, arguments in story:
        if name == "behave":
            yield f"a job that {arguments[-1]}"
        elif name == "reopen":
            yield "reopening" if arguments[-1] else "reopening without closing"
    if len(set(filter(None, map(job_of, story)))) > 1:
        yield "a second job"
    if names.count("run_due") > 1 or names.count("next_time") > 1:
        yield "an earlier call"
    jobs = [arguments[-2:] for name, arguments in story if name in ("add", "next_time")]
    if any(zone != "UTC" for _, zone in jobs):
        yield "a time zone"
        return  # any field and any date may lead to a clock change
    for expression, _ in jobs:
        if expression != HOURLY:
            yield from _needs_of_expression(expression)
    yield from _needs_of_times(story)


def _needs_of_times(story: Sequence[Operation]) -> Iterator[str]:
    for operation in story:
        match operation:
            case ("create" | "next_time", (at_s, *_)) if at_s != PLAIN_START_S:
                yield "a start at a due time" if at_s == DUE_START_S else "a particular date"
            case ("wait", (anchor, delay_s)) if anchor != "now" and delay_s % 60 == 0:
                yield "a call exactly at a due time"


def _needs_of_expression(expression: str) -> Iterator[str]:
    if len(expression.split()) != len(RANGES):
        yield "a macro" if expression.startswith("@") else "further fields"
        return
    for field, text in zip(RANGES, expression.split(), strict=True):
        if "," in text:
            yield "a list"
        elif text != "*":
            yield kind_of(text) or f"the {field} field"


EXPLAINER: Final = Explainer(assess, explain)
