"""Judges one stream by the specification, so that a failure can be reduced without its check."""

from __future__ import annotations

import dataclasses
import traceback
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.resp.checks import demands, deviations, outcomes, rules, validity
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

CHANGES_DATA: Final = "the parser changes or loses data without an error"
_ON_VALID_FRAMES: Final = (rules.VALUES, rules.BYTES_USED, rules.WAITS, rules.DISTINCT)
_ON_MALFORMED_FRAMES: Final = (
    rules.NEGATIVE_LENGTHS,
    rules.NUMBERS,
    rules.STRICT,
    rules.REJECTS,
    rules.FAILS_FAST,
    rules.MALFORMED,
)


def family(violation: Violation, subject: object) -> Rule | None:
    """Return the rule that stands for all symptoms of the mistake that a violation shows."""
    rule = violation.broken
    if rule in _ON_VALID_FRAMES:
        return rules.VALUES
    if rule in _ON_MALFORMED_FRAMES and isinstance(subject, Implementation) and subject.is_exact:
        return rules.MALFORMED
    return rule if isinstance(rule, Rule) else None


def is_about_malformed_input(rule: object) -> bool:
    """Return whether only a malformed frame can break a rule."""
    return rule in _ON_MALFORMED_FRAMES


@dataclasses.dataclass(frozen=True, slots=True)
class Failure:
    """An error, with the two levels of detail at which another stream may repeat it."""

    kind: object
    """The family of a violation's rule, or the class and the function of an exception."""
    symptom: str
    error: BaseException

    @classmethod
    def of(cls, error: BaseException, subject: Implementation) -> Failure:
        """Return the failure that an error shows."""
        if isinstance(error, Violation):
            return cls(family(error, subject), error.summary, error)
        if isinstance(error, RecursionError):  # the stack may run out at any line
            return cls((type(error), None), "", error)
        frame, line = [*traceback.walk_tb(error.__traceback__)][-1]
        return cls((type(error), (frame.f_code, line)), "", error)


def failure_of(subject: Implementation, chunks: Sequence[bytes]) -> Failure | None:
    """Run a parser, and return its failure."""
    stream = b"".join(chunks)
    try:
        if subject.declines is not None and subject.declines.applies(stream):
            return None
        outcome = subject.read(chunks)
        if subject.is_exact:
            _require_specified(subject, stream, outcome)
        else:
            expected = demands.frames(stream, subject.features, subject.style)
            outcomes.require_frames(expected, outcome, subject.features, subject.style)
    except Exception as error:  # any error is a failure of the parser
        return Failure.of(error, subject)
    return None


def _require_specified(subject: Implementation, stream: bytes, outcome: ParseOutcome) -> None:
    """Raise Violation unless a library reads the valid frames, and rejects a malformed one."""
    frames = validity.frames_for(subject, stream)
    for index, frame in enumerate(frames):
        if not classes.is_valid_for(subject, frame):
            with rules.MALFORMED:
                _require_rejection(frame, outcome, index)
            return
        if _is_excused(subject, frame):
            return
        with rules.VALUES:
            if index == len(outcome.frames):
                _require_waiting(frame, outcome)
                return
            if not frame.is_complete:
                raise Violation("the parser returns a value for a part of a frame")
            if not _is_same(subject, frame, outcome.frames[index]):
                is_silent = len(outcome.frames) == len(frames) and frames[-1].is_complete
                is_silent &= not validity.may_reject(subject, frame)
                if is_silent:
                    raise Violation(CHANGES_DATA)
                raise Violation("the parser misreads a valid frame")
    with rules.VALUES:
        if len(outcome.frames) > len(frames) or outcome.error is not None:
            raise Violation("the parser finds the wrong end of a frame")


def _is_excused(subject: Implementation, frame: Message) -> bool:
    units = scan(frame.data, resp3=subject.resp3)[:1]
    known = (*deviations.USUAL, *baselines.paired(subject).deviations)
    return any(deviation.applies(unit) for deviation in known for unit in units)


def _is_same(subject: Implementation, frame: Message, value: Frame) -> bool:
    # On a valid frame, the reference has no quirk.
    specified = reference_resp3().read([frame.data]).frames
    seen = view([value], subject.merges)
    expected = view(specified, subject.merges)
    return first_difference(seen, expected, scan(frame.data, resp3=True)[0]) is None


def _require_waiting(frame: Message, outcome: ParseOutcome) -> None:
    if outcome.error is not None:
        raise Violation("the parser rejects a valid frame")
    if frame.is_complete:
        raise Violation("the parser returns no value for a complete frame")


def _require_rejection(frame: Message, outcome: ParseOutcome, index: int) -> None:
    if frame.flaw is None or not frame.nodes[-1].has_header:
        return  # parsers differ on it, or may read the line to its end
    # A parser may wait for both bytes after a payload before it looks at them.
    is_cut = frame.flaw is Flaw.MISSING_CRLF and not frame.data.endswith(b"\r\n")
    has_ended = (frame.is_complete or frame.is_unclear) and not is_cut
    if len(outcome.frames) > index:
        if not (has_negative_length(frame) and ("null", 0) in view(outcome.frames[index:])):
            raise Violation("the parser returns a value for a malformed frame")
    elif outcome.error is None and has_ended:
        raise Violation("the parser waits for the rest of a malformed frame")


def has_negative_length(frame: Message) -> bool:
    """Return whether a frame has a length that the specification forbids, but may pass for null."""
    return any(node.form == NEGATIVE for node in frame.nodes)
