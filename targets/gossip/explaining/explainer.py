"""Assesses and explains the failures of the user's node. Other subjects keep their reports."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.gossip.checks import rules
from fuzzfarm.targets.gossip.checks.wording import STRANGER_JOINS
from fuzzfarm.targets.gossip.explaining.reducing import LINK_FAILURES, reduced
from fuzzfarm.targets.gossip.explaining.replaying import incident_of
from fuzzfarm.targets.gossip.explaining.writing import is_about_map, written
from fuzzfarm.targets.gossip.subjects.code import OwnNodes
from fuzzfarm.targets.kit.operations import Log, Operation, can_replay
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.toolkit.explanations import Assessment, Explainer, Explanation, FailedCase
from fuzzfarm.targets.toolkit.oracles import Violation

_NEEDS: Final = {
    **dict.fromkeys(("kill", "forgets"), "a node that stops"),
    **dict.fromkeys(("leave", "notices_departure"), "a graceful leave"),
    **dict.fromkeys((*LINK_FAILURES, "partition", "pause"), "a node that is out of reach"),
    "duplicate": "a duplicated message",
    "refuse": "an error on sending",
    "pause_task": "a paused task",
    "restart": "a restart",
    "move_clock": "a clock that jumps",
    "start_stranger": "a stranger",
    "write_many": "many keys",
    "damage": "a damaged message",
    "delete": "a deletion",
}
"""The need that each kind of step stands for, if a reduced story still has it."""


def assess(failed: FailedCase) -> Assessment | None:
    """Return the assessment for the user's node, which gets only the messages of its own kind."""
    violation = failed.violation
    if not isinstance(failed.subject, OwnNodes):
        return None
    # The wait for agreement notices these two, but they break other rules.
    if violation is not None and violation.oracle == STRANGER_JOINS:
        return Assessment(rule=rules.KEEPS_OUT)
    if violation is not None and is_about_map(violation):
        return Assessment(rule=rules.REPLICATES)
    return Assessment()


def explain(failed: FailedCase) -> Explanation | None:
    """Return the few steps that the failure needs."""
    subject = failed.subject
    log = failed.attempt
    error = failed.error
    if not isinstance(subject, OwnNodes):
        return None
    function = Spelling.of(subject.code).function
    if not isinstance(log, Log):
        return Explanation(function=function)
    if not can_replay(error):
        expected, script = written(subject, log.operations, error)
        return Explanation(function=function, expected=expected, script=script)
    found = reduced(subject, log.operations, error)
    if found is None:
        return Explanation(function=function, needs=tuple(_needs(log.operations)))
    story, error = found
    expected, script = written(subject, story, error)
    summary = ""
    incident = incident_of(subject, story, error)
    if incident is not None and isinstance(error, Violation):
        summary = incident.summary
        expected = f"{expected}, but {incident}"
        if script is not None:
            script = dataclasses.replace(script, line=incident.line)
    elif incident is not None and incident.sender:
        is_damaged = story[-1].name == "damage"
        right = "a deliberate rejection" if is_damaged else "no exception"
        expected = f"{right}, but {incident}"
    return Explanation(
        function=function,
        summary=summary,
        expected=expected,
        needs=tuple(_needs(story)),
        script=script,
    )


def _needs(story: Sequence[Operation]) -> Iterator[str]:
    yield from (_NEEDS[step.name] for step in story if step.name in _NEEDS)
    writers = {step.arguments[0] for step in story if step.name == "write"}
    if len(writers) > 1:
        yield "a second writer"


EXPLAINER: Final = Explainer(assess, explain)
