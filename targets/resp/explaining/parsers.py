"""Assesses and explains the failures of the checks that send a stream to a parser."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.resp.checks import rules, validity
from fuzzfarm.targets.resp.checks.resource_bounds import Excess
from fuzzfarm.targets.resp.checks.roundtrip import LookAlikes
from fuzzfarm.targets.resp.checks.specification import OLD_NULLS
from fuzzfarm.targets.resp.explaining import classes, costs, judging, needs
from fuzzfarm.targets.resp.explaining.edits import Stream
from fuzzfarm.targets.resp.explaining.own_scripts import OwnScripts
from fuzzfarm.targets.resp.explaining.reducing import BUDGET, Reducer
from fuzzfarm.targets.resp.inputs.samples import SIZED
from fuzzfarm.targets.resp.interface import Implementation, Sent
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase, InputClass
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import Severity
from fuzzfarm.targets.toolkit.same_failure import can_repeat, is_same

_ON_VALID_FRAMES: Final = (
    rules.VALUES,
    rules.REPEATED_KEYS,
    rules.ATTRIBUTES,
    rules.WAITS,
    rules.RETURNS,
)
"""The rules that a malformed frame later in the stream has no part in breaking."""


def assess(failed: FailedCase) -> Assessment:
    """Classify the frames up to the one that has failed."""
    subject = failed.subject
    rule = None
    if failed.violation:
        rule = judging.family(failed.violation)
    if rule is not None and rule.severity is Severity.RESOURCES:
        return Assessment(InputClass.EXTREME, rule)
    if judging.is_about_malformed_input(rule):
        return Assessment(InputClass.MALFORMED, rule)
    input_class = _class_of_input(failed)
    if rule is rules.VALUES and input_class is InputClass.MALFORMED:  # a wrong count of bytes
        frames = validity.frames_for(subject, failed.data)
        is_negative = any(map(judging.has_negative_length, frames))
        return Assessment(input_class, rules.NEGATIVE_LENGTHS if is_negative else None)
    return Assessment(input_class, rule, is_convincing=not _has_foreign_null(failed))


def _has_foreign_null(failed: FailedCase) -> bool:
    """Return whether a parser of RESP3 alone got a null of RESP2, which its peers never send."""
    subject: Implementation = failed.subject
    unread = OLD_NULLS - subject.style.forms
    if not (subject.resp3 and unread):
        return False
    stream = failed.owed.first if isinstance(failed.owed, LookAlikes) else failed.data
    frames = validity.frames_for(subject, stream)
    return any(node.form in unread for frame in frames for node in frame.nodes)


def _class_of_input(failed: FailedCase) -> InputClass:
    subject: Implementation = failed.subject
    if failed.check == "roundtrip":  # the input only stands for valid frames
        is_sized = failed.data.decode("latin-1") in SIZED
        return InputClass.EXTREME if is_sized else InputClass.VALID
    frames = validity.frames_for(subject, failed.data)
    if failed.violation and failed.violation.broken in _ON_VALID_FRAMES:
        frames = [frame for frame in frames if classes.is_valid_for(subject, frame)]
    return classes.of_frames(subject, frames)


def explain(failed: FailedCase) -> Explanation | None:
    """Reduce the stream that has failed, and write it as calls."""
    sent = failed.attempt
    owed = failed.owed
    if not isinstance(sent, Sent):
        return None
    writer = OwnScripts(sent.subject)
    if isinstance(owed, Excess):
        return costs.explain(sent, failed.data, owed, writer)
    if isinstance(owed, LookAlikes):
        return Explanation(
            function=writer.function,
            expected=owed.words,
            needs=(needs.NULL if b"-1" in owed.first else needs.NESTING,),
            script=writer.for_look_alikes(owed),
        )
    reducer = _reducer(sent, failed.error)
    if reducer is None:
        chunks = sent.chunks
        error = failed.error
        stream = Stream(validity.frames_for(sent.subject, b"".join(chunks)))
        found = needs.evident_needs(sent.subject, stream)
        if failed.violation and failed.violation.broken is rules.RETURNS:
            is_wrapped = len(stream.nodes) == 2  # some samples are the only element of an array
            found = (needs.type_name(stream.nodes[-1 if is_wrapped else 0]),)
    else:
        reducer.reduce()
        found = needs.needs_of(reducer)
        # A function without a state has gone wrong in one call, and other parsers in one chunk.
        chunks = reducer.chunks
        if len(chunks) > 1:
            shorter = [(buffer,) for buffer in writer.buffers(chunks)]
            reducer.search.budget = BUDGET
            reducer.search.accepts_any(shorter or [chunks[:-1]])
        chunks = reducer.chunks
        error = reducer.error
        writer = OwnScripts(sent.subject)
    expected, script = writer.for_stream(chunks, error)
    summary = ""
    if reducer and isinstance(error, Violation):  # reducing may have changed the symptom
        summary = str(error.symptom)
    return Explanation(
        function=writer.function,
        summary=summary,
        expected=expected,
        needs=found,
        script=script,
    )


def _reducer(sent: Sent, error: BaseException) -> Reducer | None:
    """Return a reducer for the chunks, unless their failure cannot be judged again."""
    subject = sent.subject
    violation = error if isinstance(error, Violation) else None
    if not can_repeat(error) or (violation and violation.broken is rules.RETURNS):
        return None
    # If splitting makes a difference, either of the two outcomes may be the wrong one.
    for chunks in (sent.chunks, [b"".join(sent.chunks)]):
        found = judging.failure_of(subject, chunks)
        if found is not None and is_same(found, error):
            return Reducer(subject, chunks, found)
    return None
