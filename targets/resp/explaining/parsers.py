"""Assesses and explains the failures of the checks that send a stream to a parser."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.resp.checks import rules, validity
from fuzzfarm.targets.resp.checks.differential import Disagreement, Symptom
from fuzzfarm.targets.resp.checks.resource_bounds import Excess
from fuzzfarm.targets.resp.checks.roundtrip import LookAlikes
from fuzzfarm.targets.resp.explaining import classes, costs, judging, needs
from fuzzfarm.targets.resp.explaining.edits import Stream
from fuzzfarm.targets.resp.explaining.libraries import LibraryScripts, library_of
from fuzzfarm.targets.resp.explaining.own_scripts import OwnScripts
from fuzzfarm.targets.resp.explaining.reducing import BUDGET, Reducer
from fuzzfarm.targets.resp.inputs.samples import SIZED
from fuzzfarm.targets.resp.interface import Implementation, Sent
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase, InputClass
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import Severity
from fuzzfarm.targets.toolkit.same_failure import can_repeat, is_same

_ON_VALID_FRAMES: Final = (rules.VALUES, rules.WAITS, rules.RETURNS)
"""The rules that a malformed frame later in the stream has no part in breaking."""
_WITH_FIXED_INPUT: Final = (rules.RETURNS, rules.ERROR_TEXTS)


def assess(failed: FailedCase) -> Assessment:
    """Classify the frames up to the one that has failed."""
    subject = failed.subject
    facts = failed.facts
    rule = None
    if failed.violation:
        rule = judging.family(failed.violation, subject)
    if rule is not None and rule.severity is Severity.RESOURCES:
        return Assessment(InputClass.EXTREME, rule)
    if judging.is_about_malformed_input(rule):
        return Assessment(InputClass.MALFORMED, rule)
    input_class = _class_of_input(failed)
    if rule is rules.VALUES and input_class is InputClass.MALFORMED:  # a wrong count of bytes
        frames = validity.frames_for(subject, failed.data)
        is_negative = any(map(judging.has_negative_length, frames))
        return Assessment(input_class, rules.NEGATIVE_LENGTHS if is_negative else None)
    if rule is rules.VALUES and subject.is_exact:
        # A library that fails loudly, or on a whole type, does less harm than one that corrupts.
        corrupts = isinstance(facts, Disagreement) and facts.symptom is Symptom.CHANGES_DATA
        return Assessment(input_class, rule, corrupts)
    return Assessment(input_class, rule)


def _class_of_input(failed: FailedCase) -> InputClass:
    subject: Implementation = failed.subject
    if failed.check == "roundtrip":  # the input only stands for valid frames
        is_sized = failed.data.decode("latin-1") in SIZED
        return InputClass.EXTREME if is_sized else InputClass.VALID
    data = failed.data
    if isinstance(failed.facts, Disagreement):
        data = data[failed.facts.place]
    found = []
    for mode in (subject, *subject.variants):
        frames = validity.frames_for(mode, data)
        if failed.violation and failed.violation.broken in _ON_VALID_FRAMES:
            frames = [frame for frame in frames if classes.is_valid_for(mode, frame)]
        found.append(classes.of_frames(mode, frames))
    return min(found, key=classes.rank)


def explain(failed: FailedCase) -> Explanation | None:
    """Reduce the stream that has failed, and write it as calls."""
    sent = failed.attempt
    owed = failed.owed
    if not isinstance(sent, Sent) or (writer := _writer(sent)) is None:
        return None
    if isinstance(owed, Excess):
        return costs.explain(sent, failed.data, owed, writer)
    if isinstance(owed, LookAlikes) and isinstance(writer, OwnScripts):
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
        writer = _writer(Sent(sent.subject, chunks)) or writer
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


def _writer(sent: Sent) -> OwnScripts | LibraryScripts | None:
    if sent.subject.reader is not None:
        return OwnScripts(sent.subject)
    frames = validity.frames_for(sent.subject, b"".join(sent.chunks))
    has_push = any(frame.data.startswith(b">") for frame in frames)
    library = library_of(sent.subject, has_push=has_push)
    if library is None:
        return None
    return LibraryScripts(sent.subject, library)


def _reducer(sent: Sent, error: BaseException) -> Reducer | None:
    """Return a reducer for the chunks, unless their failure cannot be judged again."""
    subject = sent.subject
    violation = error if isinstance(error, Violation) else None
    if not can_repeat(error) or (violation and violation.broken in _WITH_FIXED_INPUT):
        return None
    stream = b"".join(sent.chunks)
    # If splitting makes a difference, either of the two outcomes may be the wrong one.
    candidates = [sent.chunks, [stream]]
    if violation and isinstance(violation.facts, Disagreement):
        # An earlier frame may have a flaw that both parsers overlook.
        candidates.insert(0, [stream[violation.facts.place.start :]])
    for chunks in candidates:
        found = judging.failure_of(subject, chunks)
        # The check of a library compares it with another parser, and has other crash keys.
        is_related = subject.is_exact and judging.is_in_family(found, error, subject)
        if found is not None and (is_related or is_same(found, error)):
            return Reducer(subject, chunks, found)
    return None
