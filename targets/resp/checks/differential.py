"""The `differential` check: two parsers return the same frames and reject the same input."""

from __future__ import annotations

import functools
import re
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.resp.checks.deviations import comparable, is_negative, repeated_keys
from fuzzfarm.targets.resp.checks.normalizing import view
from fuzzfarm.targets.resp.checks.scan import Unit, scan
from fuzzfarm.targets.resp.checks.scan import number as parsed
from fuzzfarm.targets.resp.interface import Implementation, ParseOutcome, modes, run
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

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
_SUBJECT_DOES: Final = {"accepts": "accepts", "refuses": "rejects", "waits": "waits for more of"}
_BASELINE_DOES: Final = {**_SUBJECT_DOES, "waits": "considers incomplete"}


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
        theirs = run(baseline, (data,))
    except Exception:  # a crash of the baseline is found when it is fuzzed as the subject
        return
    odd = next((at for at in range(count) if _has_negative_length(units[at])), None)
    if odd is None or baseline.limits is None:
        _require_equal(ours, theirs, units[:count], subject, baseline)
        return
    # Only the reference owes a null for such a length. Another parser may as well reject it.
    if odd:
        _compare(data[: units[odd].start], units[:odd], subject, baseline)
    if ours.error is not None and len(ours.frames) <= odd:
        return
    try:
        _require_equal(ours, theirs, units[:count], subject, baseline)
    except Violation as violation:
        merges = subject.merges | baseline.merges
        read, null = (view(each.frames[odd : odd + 1], merges) for each in (ours, theirs))
        if read == null:
            raise
        raise Violation(
            f"differential: {subject.name} takes a negative length for a real one",
            "an error or a null is expected",
            key=violation.oracle,
            actual=ours,
        ) from None


def _has_negative_length(unit: Unit) -> bool:
    """Return whether a frame has a length or a count below -1."""
    return any(
        is_negative(token) and (parsed(token.line or b"") or 0) < -1 for token in unit.tokens
    )


def _require_equal(
    ours: ParseOutcome,
    theirs: ParseOutcome,
    units: list[Unit],
    subject: Implementation,
    baseline: Implementation,
) -> None:
    pair = f"differential: {subject.name} against {baseline.name}"
    merges = subject.merges | baseline.merges
    for number, frames in enumerate(zip(ours.frames, theirs.frames, strict=False)):
        seen, expected = (view((frame,), merges) for frame in frames)
        if seen == expected:
            continue
        at = next(at for at in range(len(seen)) if seen[at] != expected[at])
        repeated = number < len(units) and repeated_keys(units[number])
        kinds = "in a map of equal keys" if repeated else f"{seen[at][0]} for {expected[at][0]}"
        raise Violation(
            f"differential: {subject.name} returns a different value than {baseline.name}"
            + (" for a map with duplicate keys" if repeated else ""),
            f"item {at} of frame {number}",
            key=f"{pair}: another value: {kinds}",
            expected=expected[at],
            actual=seen[at],
        )
    our_verdict, their_verdict = _verdict(ours, theirs), _verdict(theirs, ours)
    if our_verdict != their_verdict:
        # The parsers disagree on the first frame that one of them has not returned.
        unit = units[min(len(ours.frames), len(theirs.frames), len(units) - 1)]
        cause = _cause(unit, ours, theirs)
        raise Violation(
            f"differential: {subject.name} {_SUBJECT_DOES[our_verdict]} a frame "
            f"that {baseline.name} {_BASELINE_DOES[their_verdict]}",
            unit.refusal or ours.error or theirs.error or f"the frame type is {cause}",
            key=f"{pair}: {our_verdict} where the other {their_verdict}: {cause}",
            expected=theirs,
            actual=ours,
        )


def _verdict(outcome: ParseOutcome, other: ParseOutcome) -> str:
    """Return whether a parser accepts, rejects or waits after the frames that both returned."""
    if len(outcome.frames) > len(other.frames):
        return "accepts"
    return "refuses" if outcome.error is not None else "waits"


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
