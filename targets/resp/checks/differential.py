"""The `differential` check: two parsers return the same frames and reject the same input."""

from __future__ import annotations

import functools
import re
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.resp.checks.differences import comparable, repeated_keys
from fuzzfarm.targets.resp.checks.scan import Unit, scan
from fuzzfarm.targets.resp.checks.views import view
from fuzzfarm.targets.resp.interface import Implementation, Outcome, modes, run
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

KINDS: Final = {
    **{43: "simple", 45: "error", 58: "integer", 36: "bulk", 42: "array", 95: "null", 44: "double"},
    **{35: "boolean", 40: "big number", 33: "bulk error", 61: "verbatim", 37: "map", 126: "set"},
    **{62: "push", 124: "attribute"},
}
_SUBJECT_DOES: Final = {"accepts": "accepts", "refuses": "rejects", "waits": "waits for more of"}
_BASELINE_DOES: Final = {**_SUBJECT_DOES, "waits": "considers incomplete"}


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if the subject disagrees with one of its baselines.

    Exceptions that the subject does not document propagate and count as crashes.
    """
    for left in modes(subject, data):
        partners = [right for right in map(partner, left.baselines) if right is not None]
        flags = {left.resp3 or right.resp3 for right in partners}
        units = {flag: scan(data, resp3=flag) for flag in flags}
        for right in partners:
            _compare(data, units[left.resp3 or right.resp3], left, right)


@functools.cache
def partner(adapter: Callable[[], Implementation]) -> Implementation | None:
    """Return a baseline parser, or None if it is not installed."""
    try:
        return adapter()
    except ImportError:
        return None


def _compare(data: bytes, units: list[Unit], left: Implementation, right: Implementation) -> None:
    count = comparable(units, left, right)
    if count == 0 or (right.declines is not None and right.declines.excuses(data)):
        return
    if count < len(units):
        data = data[: units[count].start]
        note(f"sent to {left.name} and {right.name}", data)
    ours = run(left, (data,))
    try:
        theirs = run(right, (data,))
    except Exception:  # a crash of the baseline is found when it is fuzzed as the subject
        return
    _require_equal(ours, theirs, units[:count], left, right)


def _require_equal(
    ours: Outcome, theirs: Outcome, units: list[Unit], left: Implementation, right: Implementation
) -> None:
    pair = f"differential: {left.name} against {right.name}"
    merges = left.merges | right.merges
    for number, frames in enumerate(zip(ours.frames, theirs.frames, strict=False)):
        seen, expected = (view((frame,), merges) for frame in frames)
        if seen == expected:
            continue
        at = next(at for at in range(len(seen)) if seen[at] != expected[at])
        repeated = number < len(units) and repeated_keys(units[number])
        kinds = "in a map of equal keys" if repeated else f"{seen[at][0]} for {expected[at][0]}"
        raise Violation(
            f"differential: {left.name} returns a different value than {right.name}"
            + (" for a map with duplicate keys" if repeated else ""),
            f"item {at} of frame {number}",
            key=f"{pair}: another value: {kinds}",
            expected=expected[at],
            actual=seen[at],
        )
    verdicts = (_verdict(ours, theirs), _verdict(theirs, ours))
    if verdicts[0] != verdicts[1]:
        unit = units[min(len(ours.frames), len(theirs.frames), len(units) - 1)]
        cause = _cause(unit, ours, theirs)
        raise Violation(
            f"differential: {left.name} {_SUBJECT_DOES[verdicts[0]]} a frame "
            f"that {right.name} {_BASELINE_DOES[verdicts[1]]}",
            unit.refusal or ours.error or theirs.error or f"the frame type is {cause}",
            key=f"{pair}: {verdicts[0]} where the other {verdicts[1]}: {cause}",
            expected=theirs,
            actual=ours,
        )


def _verdict(outcome: Outcome, other: Outcome) -> str:
    """Return whether a parser accepts, rejects or waits after the frames that both returned."""
    if len(outcome.frames) > len(other.frames):
        return "accepts"
    return "refuses" if outcome.error is not None else "waits"


def _cause(unit: Unit, ours: Outcome, theirs: Outcome) -> str:
    """Return a short cause of the disagreement for the crash key.

    It is the contract's reason to reject the frame, or else a parser's error, or else the frame
    type.
    """
    if unit.refusal:
        reason = unit.refusal.partition(":")[0]
        return f"{reason}, {KINDS.get(unit.tokens[-1].kind, 'no type')}"
    for outcome, other in ((ours, theirs), (theirs, ours)):
        if outcome.error is not None and len(outcome.frames) <= len(other.frames):
            return re.split(r"[:'\"\d]", outcome.error, maxsplit=1)[0].strip(" ,")
    return KINDS.get(unit.tokens[0].kind, "no type")
