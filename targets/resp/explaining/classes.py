"""Classifies a stream as valid, extreme or malformed for one parser."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from fuzzfarm.targets.resp.checks import demands, validity
from fuzzfarm.targets.resp.checks.specification import AGGREGATES, ERRORS, PAYLOADS, Message, Node
from fuzzfarm.targets.resp.inputs.flaws import Flaw
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.toolkit.explanations import InputClass

MOST_DEPTH: Final = 16
MOST_ELEMENTS: Final = 1024
MOST_PAYLOAD_BYTES: Final = 64 * 1024
MOST_LINE_BYTES: Final = 1024
"""The sizes of ordinary traffic. A stream beyond any of them ranks as extreme."""
_NUMBER: Final = "a malformed number"
_NO_COMMAND: Final = "a frame that is no command"
_FLAWS: Final = {
    Flaw.UNKNOWN_TYPE: "an unknown type",
    Flaw.NEGATIVE_LENGTH: "a negative length",
    Flaw.NEGATIVE_COUNT: "a negative length",
    Flaw.INVALID_NUMBER: _NUMBER,
    Flaw.LOOSE_NUMBER: _NUMBER,
    Flaw.OVERFLOW: _NUMBER,
    Flaw.LINE_BREAK: "a stray line break",
    Flaw.MISSING_CRLF: "a string without its CRLF",
    Flaw.INVALID_NULL: "a malformed null",
    Flaw.INVALID_BOOLEAN: "a malformed boolean",
    Flaw.INVALID_VERBATIM: "a verbatim string without its format",
}


def rank(input_class: InputClass) -> int:
    """Return a number that is lower for the classes whose bugs matter more."""
    return [*InputClass].index(input_class)


def class_of(subject: Implementation, stream: bytes) -> InputClass:
    """Return the class of the worst frame in a stream."""
    return of_frames(subject, validity.frames_for(subject, stream))


def of_frames(subject: Implementation, frames: Iterable[Message]) -> InputClass:
    """Return the class of the worst frame."""
    found = InputClass.VALID
    for frame in frames:
        if not is_valid_for(subject, frame):
            return InputClass.MALFORMED
        if any(map(is_extreme, frame.nodes)):
            found = InputClass.EXTREME
    return found


def is_valid_for(subject: Implementation, frame: Message) -> bool:
    """Return whether a frame is valid so far, and a command if the parser reads only those."""
    return validity.is_valid(frame) and not (subject.commands and demands.flaw_as_command(frame))


def flaw_of(subject: Implementation, frame: Message) -> str:
    """Return the reason why a frame is not valid for a parser."""
    if frame.flaw in _FLAWS:
        return _FLAWS[frame.flaw]
    if subject.commands and demands.flaw_as_command(frame):
        return _NO_COMMAND
    if any(map(validity.is_odd_push, frame.nodes)):
        return "a push without its kind, or inside a frame"
    if frame.is_complete and any(node.form in ERRORS for node in frame.nodes):
        return "a redirect without its slot and address"
    return _NUMBER


def is_extreme(node: Node) -> bool:
    """Return whether a part of a frame is deeper or larger than in ordinary traffic."""
    if node.depth > MOST_DEPTH:
        return True
    if node.form in AGGREGATES:
        return node.size > MOST_ELEMENTS
    if node.form in PAYLOADS:
        return node.size > MOST_PAYLOAD_BYTES
    return len(node.data) > MOST_LINE_BYTES
