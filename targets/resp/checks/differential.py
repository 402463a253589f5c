"""The `differential` check: two parsers return the same frames and reject the same input."""

from __future__ import annotations

import enum
import functools
import re
from collections.abc import Callable
from decimal import Decimal
from typing import Final, NamedTuple

from fuzzfarm.targets.resp.checks import rules, validity
from fuzzfarm.targets.resp.checks.deviations import comparable, is_negative, repeated_keys
from fuzzfarm.targets.resp.checks.normalizing import Item, view
from fuzzfarm.targets.resp.checks.scan import BIG_NUMBER, Unit, scan
from fuzzfarm.targets.resp.checks.scan import number as parsed
from fuzzfarm.targets.resp.checks.specification import Message, messages
from fuzzfarm.targets.resp.interface import Implementation, ParseOutcome, Sent, modes, run
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import Rule

KINDS: Final = {
    ord("+"): "simple",
    ord("-"): "error",
    ord(":"): "integer",
    ord("$"): "bulk",
    ord("*"): "array",
    ord("_"): "null",
    ord(","): "double",
    ord("#"): "boolean",
    ord("("): "big number",
    ord("!"): "bulk error",
    ord("="): "verbatim",
    ord("%"): "map",
    ord("~"): "set",
    ord(">"): "push",
    ord("|"): "attribute",
}


class _Verdict(enum.StrEnum):
    """The reactions of a parser to a frame, as crash keys name them."""

    ACCEPTS = "accepts"
    REJECTS = "refuses"
    WAITS = "waits"


_SUBJECT_DOES: Final = {
    _Verdict.ACCEPTS: "accepts",
    _Verdict.REJECTS: "rejects",
    _Verdict.WAITS: "waits for more of",
}
_BASELINE_DOES: Final = {**_SUBJECT_DOES, _Verdict.WAITS: "considers incomplete"}


class Symptom(enum.StrEnum):
    """The ways in which a parser is wrong, if the one that it differs from is right."""

    CHANGES_DATA = "the parser changes or loses data without an error"
    """Only the data differs, in a frame that every parser must read."""
    MISREADS = "the parser misreads a valid frame"
    RETURNS_EARLY = "the parser returns a value for a part of a frame"
    REJECTS = "the parser rejects a valid frame"
    WITHHOLDS = "the parser returns no value for a complete frame"
    TOLERATES = "the parser raises no error for a malformed frame"


_SYMPTOMS: Final = {
    _Verdict.ACCEPTS: Symptom.RETURNS_EARLY,
    _Verdict.REJECTS: Symptom.REJECTS,
    _Verdict.WAITS: Symptom.WITHHOLDS,
}


class Disagreement(NamedTuple):
    """The facts of a frame on which two parsers differ."""

    place: slice
    """The bytes of the input that make up the frame."""
    symptom: Symptom


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if the subject disagrees with one of its baselines.

    Exceptions that the subject does not document propagate and count as crashes.
    """
    for variant in modes(subject, data):
        partners = [
            baseline for baseline in map(partner, variant.baselines) if baseline is not None
        ]
        # A pair is scanned as RESP3 if either parser reads that, and pairs share their scans.
        protocols = {variant.resp3 or baseline.resp3 for baseline in partners}
        units = {is_resp3: scan(data, resp3=is_resp3) for is_resp3 in protocols}
        for baseline in partners:
            _compare(data, units[variant.resp3 or baseline.resp3], variant, baseline)


@functools.cache
def partner(adapter: Callable[[], Implementation]) -> Implementation | None:
    """Return a baseline parser, or None if it is not installed."""
    try:
        return adapter()
    except ImportError:
        return None


def _compare(
    data: bytes, units: list[Unit], subject: Implementation, baseline: Implementation
) -> None:
    count = comparable(units, subject, baseline)
    if count == 0 or (baseline.declines is not None and baseline.declines.excuses(data)):
        return
    if count < len(units):  # a known deviation applies to the next frame
        data = data[: units[count].start]
        note(f"sent to {subject.name} and {baseline.name}", data)
    ours = run(subject, (data,))
    try:
        theirs = baseline.read((data,))
    except Exception:  # a crash of the baseline is found when it is fuzzed as the subject
        return
    negative_at = next((at for at in range(count) if _has_negative_length(units[at])), None)
    if negative_at is None or baseline.limits is None:
        _require_equal(data, (ours, theirs), units[:count], subject, baseline)
        return
    # Only the reference owes a null for such a length. Another parser may as well reject it.
    if negative_at:
        _compare(data[: units[negative_at].start], units[:negative_at], subject, baseline)
        attempts.record(Sent(subject, (data,)))
    if ours.error is not None and len(ours.frames) <= negative_at:
        return
    try:
        _require_equal(data, (ours, theirs), units[:count], subject, baseline)
    except Violation as violation:
        merges = subject.merges | baseline.merges
        read, null = (
            view(each.frames[negative_at : negative_at + 1], merges) for each in (ours, theirs)
        )
        if read == null:
            raise
        misreading = Violation(
            f"differential: {subject.name} takes a negative length for a real one",
            "an error or a null is expected",
            key=violation.oracle,
            actual=ours,
        )
        raise rules.MALFORMED.broken(misreading) from None


def _has_negative_length(unit: Unit) -> bool:
    """Return whether a frame has a length or a count that is negative, and no null."""
    for token in unit.tokens:
        least = -1 if token.kind in b"$*" else 0  # only `$-1` and `*-1` are nulls
        if is_negative(token) and (parsed(token.line or b"") or 0) < least:
            return True
    return False


def _require_equal(
    data: bytes,
    outcomes: tuple[ParseOutcome, ParseOutcome],
    units: list[Unit],
    subject: Implementation,
    baseline: Implementation,
) -> None:
    ours, theirs = outcomes
    pair = f"differential: {subject.name} against {baseline.name}"
    merges = subject.merges | baseline.merges
    for number, frames in enumerate(zip(ours.frames, theirs.frames, strict=False)):
        seen, expected = (view((frame,), merges) for frame in frames)
        if seen == expected:
            continue
        unit = units[min(number, len(units) - 1)]
        at = _first_difference(seen, expected, unit)
        if at is None:
            continue
        repeated = number < len(units) and repeated_keys(units[number])
        summary = f"differential: {subject.name} returns a different value than {baseline.name}"
        kinds = f"{seen[at][0]} for {expected[at][0]}"
        if repeated:
            summary += " for a map with duplicate keys"
            kinds = "in a map of equal keys"
        frame = _frame_of(data, unit)
        has_all_frames = len(ours.frames) == len(theirs.frames)
        is_silent = has_all_frames and not validity.may_reject(subject, frame)
        symptom = Symptom.CHANGES_DATA if is_silent and units[-1].complete else Symptom.MISREADS
        violation = Violation(
            summary,
            f"item {at} of frame {number}",
            key=f"{pair}: another value: {kinds}",
            expected=expected[at],
            actual=seen[at],
            facts=Disagreement(slice(unit.start, unit.end), symptom),
        )
        raise _rule_for(frame).broken(violation)
    our_verdict = _verdict(ours, theirs)
    their_verdict = _verdict(theirs, ours)
    if our_verdict != their_verdict:
        # The parsers disagree on the first frame that one of them has not returned.
        unit = units[min(len(ours.frames), len(theirs.frames), len(units) - 1)]
        frame = _frame_of(data, unit)
        if our_verdict is _Verdict.REJECTS and validity.may_reject(subject, frame):
            return
        if their_verdict is _Verdict.REJECTS and not _must_reject(subject, frame):
            return
        cause = _cause(unit, ours, theirs)
        violation = Violation(
            f"differential: {subject.name} {_SUBJECT_DOES[our_verdict]} a frame "
            f"that {baseline.name} {_BASELINE_DOES[their_verdict]}",
            unit.refusal or ours.error or theirs.error or f"the frame type is {cause}",
            key=f"{pair}: {our_verdict} where the other {their_verdict}: {cause}",
            expected=theirs,
            actual=ours,
            facts=Disagreement(slice(unit.start, unit.end), _SYMPTOMS[our_verdict]),
        )
        raise _rule_for(frame).broken(violation)


def _first_difference(seen: list[Item], expected: list[Item], unit: Unit) -> int | None:
    """Return the index of the first item that differs, apart from the spelling of a big number."""
    spellings = {token.line for token in unit.tokens if token.kind == BIG_NUMBER}
    for at, (ours, theirs) in enumerate(zip(seen, expected, strict=False)):
        if ours != theirs and not _is_same_big_number(ours, theirs, spellings):
            return at
    return None


def _is_same_big_number(ours: Item, theirs: Item, spellings: set[bytes | None]) -> bool:
    texts = [str(item[1]) for item in (ours, theirs)]
    if ours[0] != theirs[0] or spellings.isdisjoint(text.encode() for text in texts):
        return False
    try:
        return Decimal(texts[0]) == Decimal(texts[1])
    except ArithmeticError:
        return False


def _frame_of(data: bytes, unit: Unit) -> Message:
    return next(messages(data[unit.start :], validity.ALL_FORMS))


def _rule_for(frame: Message) -> Rule:
    return rules.VALUES if validity.is_valid(frame) else rules.MALFORMED


def _must_reject(subject: Implementation, frame: Message) -> bool:
    """Return whether it is a finding that a parser does not reject what another one rejects."""
    if not validity.may_reject(subject, frame):
        return True  # one of the two is wrong
    last = frame.nodes[-1]
    is_streamed = last.data == b"?" and last.form in "$*%~"
    # A parser may read a whole line before it looks at it. The reference follows its contract.
    is_evident = frame.flaw is not None and last.has_header and not is_streamed
    return is_evident and subject.limits is None


def _verdict(outcome: ParseOutcome, other: ParseOutcome) -> _Verdict:
    """Return whether a parser accepts, rejects or waits after the frames that both returned."""
    if len(outcome.frames) > len(other.frames):
        return _Verdict.ACCEPTS
    return _Verdict.REJECTS if outcome.error is not None else _Verdict.WAITS


def _cause(unit: Unit, ours: ParseOutcome, theirs: ParseOutcome) -> str:
    """Return a short cause of the disagreement for the crash key.

    It is the contract's reason to reject the frame, or else a parser's error, or else the frame
    type.
    """
    if unit.refusal:
        reason = unit.refusal.partition(":")[0]
        return f"{reason}, {KINDS.get(unit.tokens[-1].kind, 'no type')}"
    for outcome, other in ((ours, theirs), (theirs, ours)):
        if outcome.error is not None and len(outcome.frames) <= len(other.frames):
            # The rest of the message quotes the input, and would give each input its own crash.
            return re.split(r"[:'\"\d]", outcome.error, maxsplit=1)[0].strip(" ,")
    return KINDS.get(unit.tokens[0].kind, "no type")
