"""Judges one stream by the specification, so that a failure can be reduced without its check."""

from __future__ import annotations

import enum
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.resp.checks import deviations, outcomes, rules, validity
from fuzzfarm.targets.resp.checks.differential import first_difference
from fuzzfarm.targets.resp.checks.normalizing import view
from fuzzfarm.targets.resp.checks.scan import scan
from fuzzfarm.targets.resp.checks.specification import NEGATIVE, Message
from fuzzfarm.targets.resp.explaining import classes
from fuzzfarm.targets.resp.inputs.flaws import Flaw
from fuzzfarm.targets.resp.inputs.frames import Frame
from fuzzfarm.targets.resp.interface import Implementation, ParseOutcome
from fuzzfarm.targets.resp.subjects import baselines
from fuzzfarm.targets.resp.subjects.reference import reference_resp3
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import Rule
from fuzzfarm.targets.toolkit.same_failure import error_of, is_same

_ON_VALID_FRAMES: Final = (rules.VALUES, rules.BYTES_USED, rules.WAITS, rules.DISTINCT)
_ON_MALFORMED_FRAMES: Final = (
    rules.NEGATIVE_LENGTHS,
    rules.NUMBERS,
    rules.STRICT,
    rules.REJECTS,
    rules.FAILS_FAST,
    rules.MALFORMED,
)


class Symptom(enum.StrEnum):
    """The ways in which a library departs from the specification."""

    CHANGES_DATA = "the parser changes or loses data without an error"
    MISREADS = "the parser misreads a valid frame"
    RETURNS_EARLY = "the parser returns a value for a part of a frame"
    WRONG_END = "the parser finds the wrong end of a frame"
    REJECTS = "the parser rejects a valid frame"
    WITHHOLDS = "the parser returns no value for a complete frame"
    ACCEPTS = "the parser returns a value for a malformed frame"
    WAITS = "the parser waits for the rest of a malformed frame"


def family(violation: Violation, subject: object) -> Rule | None:
    """Return the rule that stands for all symptoms of the mistake that a violation shows."""
    rule = violation.broken
    if rule in _ON_VALID_FRAMES:
        return rules.VALUES
    if rule in _ON_MALFORMED_FRAMES and isinstance(subject, Implementation) and subject.is_exact:
        return rules.MALFORMED
    return rule if isinstance(rule, Rule) else None


def is_in_family(found: Exception | None, error: BaseException, subject: Implementation) -> bool:
    """Return whether a failure may be another symptom of the mistake that an error shows."""
    if isinstance(found, Violation) and isinstance(error, Violation):
        return family(found, subject) is family(error, subject)
    return is_same(found, error)


def is_about_malformed_input(rule: object) -> bool:
    """Return whether only a malformed frame can break a rule."""
    return rule in _ON_MALFORMED_FRAMES


def failure_of(subject: Implementation, chunks: Sequence[bytes]) -> Exception | None:
    """Run a parser, and return its failure."""
    return error_of(_require, subject, chunks)


def _require(subject: Implementation, chunks: Sequence[bytes]) -> None:
    stream = b"".join(chunks)
    if subject.declines is not None and subject.declines.applies(stream):
        return
    outcome = subject.read(chunks)
    if not subject.is_exact:
        outcomes.require(stream, outcome, subject.features, subject.style)
    elif symptom := _symptom(subject, stream, outcome):
        rule = rules.MALFORMED if symptom in (Symptom.ACCEPTS, Symptom.WAITS) else rules.VALUES
        # Another symptom of one mistake often needs less. Corruption is the best one to show.
        key = symptom if symptom is Symptom.CHANGES_DATA else rule.name
        raise rule.broken(Violation(symptom, key=key))


def _symptom(subject: Implementation, stream: bytes, outcome: ParseOutcome) -> Symptom | None:
    """Return None if a library reads the valid frames, and rejects a malformed one."""
    frames = validity.frames_for(subject, stream)
    for index, frame in enumerate(frames):
        if not classes.is_valid_for(subject, frame):
            return _of_malformed(frame, outcome, index)
        if _is_excused(subject, frame):
            return None
        if index == len(outcome.frames):
            if outcome.error is not None:
                return Symptom.REJECTS
            return Symptom.WITHHOLDS if frame.is_complete else None
        if not frame.is_complete:
            return Symptom.RETURNS_EARLY
        if not _has_value(subject, frame, outcome.frames[index]):
            is_silent = len(outcome.frames) == len(frames) and frames[-1].is_complete
            is_silent &= not validity.may_reject(subject, frame)
            return Symptom.CHANGES_DATA if is_silent else Symptom.MISREADS
    has_surplus = len(outcome.frames) > len(frames) or outcome.error is not None
    return Symptom.WRONG_END if has_surplus else None


def _is_excused(subject: Implementation, frame: Message) -> bool:
    units = scan(frame.data, resp3=subject.resp3)[:1]
    known = (*deviations.USUAL, *baselines.paired(subject).deviations)
    return any(deviation.applies(unit) for deviation in known for unit in units)


def _has_value(subject: Implementation, frame: Message, value: Frame) -> bool:
    # On a valid frame, the reference has no quirk.
    specified = reference_resp3().read([frame.data]).frames
    seen = view([value], subject.merges)
    expected = view(specified, subject.merges)
    return first_difference(seen, expected, scan(frame.data, resp3=True)[0]) is None


def _of_malformed(frame: Message, outcome: ParseOutcome, index: int) -> Symptom | None:
    if frame.flaw is None or not frame.nodes[-1].has_header:
        return None  # parsers differ on it, or may read the line to its end
    # A parser may wait for both bytes after a payload before it looks at them.
    is_cut = frame.flaw is Flaw.MISSING_CRLF and not frame.data.endswith(b"\r\n")
    has_ended = (frame.is_complete or frame.is_unclear) and not is_cut
    if len(outcome.frames) > index:
        is_null = has_negative_length(frame) and ("null", 0) in view(outcome.frames[index:])
        return None if is_null else Symptom.ACCEPTS
    return Symptom.WAITS if outcome.error is None and has_ended else None


def has_negative_length(frame: Message) -> bool:
    """Return whether a frame has a length that the specification forbids, but may pass for null."""
    return any(node.form == NEGATIVE for node in frame.nodes)
