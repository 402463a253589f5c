"""Decides what a parser owes for each frame of a stream, given its features and traits."""

from __future__ import annotations

import dataclasses
import enum
import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.resp.checks import rules
from fuzzfarm.targets.resp.checks.representation import has_equal_keys, is_text
from fuzzfarm.targets.resp.checks.specification import (
    AGGREGATES,
    ERRORS,
    NEGATIVE,
    NULLS,
    PAYLOADS,
    RESP2_FORMS,
    RESP3_FORMS,
    Message,
    Node,
    messages,
)
from fuzzfarm.targets.resp.checks.validity import is_odd_push
from fuzzfarm.targets.resp.inputs.flaws import NO_COMMANDS, Flaw
from fuzzfarm.targets.resp.inputs.samples import INLINE, SAMPLES
from fuzzfarm.targets.resp.interface import COMMANDS, Features, Style, Trait
from fuzzfarm.targets.resp.reference.parser import Limits
from fuzzfarm.targets.toolkit.owed import Owed
from fuzzfarm.targets.toolkit.rules import Rule, watches

MODEST: Final = Limits(bulk=4096, array=64, depth=3)
"""The sizes that a parser must accept if it declares no limits."""
MODEST_LINE_BYTES: Final = 128
_USUAL_NUMBER: Final = re.compile(rb"0|-?[1-9][0-9]*")
_USUAL_DOUBLE: Final = re.compile(rb"-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-2]?[0-9]{1,2})?|-?inf|nan")
_BEGUN_NUMBER: Final = re.compile(rb"(?:0|[1-9][0-9]?)?|(?:0|[1-9][0-9]?)\r")
_LETTER: Final = re.compile(rb"[A-Za-z]")
_NEGATIVES: Final = (Flaw.NEGATIVE_LENGTH, Flaw.NEGATIVE_COUNT)
_NUMBERS: Final = (Flaw.INVALID_NUMBER, Flaw.LOOSE_NUMBER, Flaw.OVERFLOW)


class Demand(enum.Enum):
    """The required reaction of a parser to one top-level frame."""

    RETURN = enum.auto()
    RETURN_OR_RAISE = enum.auto()
    """The frame has an error reply, which a client may raise."""
    RETURN_OR_REJECT = enum.auto()
    WAIT = enum.auto()
    """The frame is incomplete, and valid so far."""
    NO_DATA = enum.auto()
    """The frame has a negative length, which may pass for a null or an empty value."""
    NOT_RETURN = enum.auto()
    REJECT = enum.auto()
    NOTHING = enum.auto()
    """Correct parsers differ on the frame, and so on the rest of the stream."""


VALID: Final = (Demand.RETURN, Demand.RETURN_OR_RAISE, Demand.RETURN_OR_REJECT)


class FrameDemand(NamedTuple):
    """One top-level frame, and the demand on a parser."""

    demand: Demand
    message: Message
    rule: Rule = rules.VALUES
    description: str = ""
    """The kind of input that the frame is, if it must not be returned. Crash keys contain it."""
    needs: tuple[str, ...] = ()
    """The features and traits without which the demand would be lower. A search omits most."""


@dataclasses.dataclass(frozen=True)
class MeetsDemands(Owed):
    """The demanded reaction to each frame of a stream."""

    frames: Sequence[FrameDemand]

    @classmethod
    def of(cls, frames: Sequence[FrameDemand]) -> MeetsDemands:
        """Return the outcome that some frames are owed."""
        is_required = all(frame.demand in (Demand.RETURN, Demand.WAIT) for frame in frames)
        return cls(frames, may_reject=not is_required)


def frames(data: bytes, features: Features, style: Style) -> list[FrameDemand]:
    """Return the demand for each top-level frame of a stream."""
    forms = RESP2_FORMS | style.forms
    if features.resp3:
        forms |= RESP3_FORMS
    if style.separates_attributes:
        forms |= {"|"}
    found = [_demand_for(message, features, style) for message in messages(data, forms)]
    if not watches:
        return found
    return [frame._replace(needs=(*frame.needs, *_needs(frame))) for frame in found]


def _needs(frame: FrameDemand) -> Iterator[str]:
    """Yield the features and traits that make a parser owe this frame."""
    if flaw_as_command(frame.message):
        yield from ("reads", Trait.REPLIES)
    for node in frame.message.nodes:
        if node.form in RESP3_FORMS:
            yield "resp3"
        if node.form in SAMPLES and (trait := SAMPLES[node.form].trait):
            yield trait
        if frame.demand not in (Demand.RETURN, Demand.WAIT):
            continue
        if node.form in AGGREGATES and node.depth >= MODEST.depth:
            yield "max-depth"
        if node.form in AGGREGATES and node.size > MODEST.array:
            yield "max-elements"
        if node.form in PAYLOADS and node.size > MODEST.bulk:
            yield "max-bulk-bytes"


def _demand_for(message: Message, features: Features, style: Style) -> FrameDemand:
    """Return the strongest demand that every correct parser with these features meets."""
    nodes = message.nodes
    if style.separates_attributes and any(node.form == "|" for node in nodes):
        return _demand_with_attribute(message)
    if malformed := _demand_for_flaw(message, features, style):
        return malformed
    if message.is_unclear or any(map(is_odd_push, nodes)):
        return FrameDemand(Demand.NOTHING, message)
    if excess := _excess(nodes, features):
        description = f"a frame beyond {excess.name}"
        if excess is rules.MAX_DEPTH:
            return FrameDemand(Demand.NOT_RETURN, message, excess, description)
        return FrameDemand(Demand.REJECT, message, excess, description)
    is_optional = not all(_is_modest(node, features, style) for node in nodes)
    has_error = any(node.form in ERRORS for node in nodes)
    if not message.is_complete:
        may_fail = is_optional or has_error or not _can_continue(nodes[-1])
        demand = Demand.NOT_RETURN if may_fail else Demand.WAIT
        return FrameDemand(demand, message, rules.WAITS, "a part of a frame")
    if style.hides_null and _looks_like_nothing(nodes[0]):
        return FrameDemand(Demand.NOTHING, message)
    if is_optional:
        return FrameDemand(Demand.RETURN_OR_REJECT, message)
    if has_error:
        return FrameDemand(Demand.RETURN_OR_RAISE, message)
    return FrameDemand(Demand.RETURN, message)


def _demand_with_attribute(message: Message) -> FrameDemand:
    """Return the demand on a parser that returns an attribute as a value of its own.

    Its caller can skip such a value between two frames, but not inside an aggregate.
    """
    is_valid = message.is_complete and message.flaw is None
    if not is_valid or message.nodes[0].form == "|" or any(map(is_odd_push, message.nodes)):
        return FrameDemand(Demand.NOTHING, message)
    return FrameDemand(Demand.RETURN_OR_REJECT, message, rules.ATTRIBUTES)


def flaw_as_command(message: Message) -> Flaw | None:
    """Return the reason why a frame is no command, or None."""
    first, *arguments = message.nodes
    if first.form != INLINE and not message.data.startswith(b"*"):
        return Flaw.NO_ARRAY
    if message.data.startswith((b"*0\r\n", b"*-1\r\n")):
        return Flaw.EMPTY_COMMAND
    for node in arguments:
        if node.form == "$-1":
            return Flaw.NULL_ARGUMENT
        if node.form not in ("$", NEGATIVE):
            return Flaw.TYPED_ARGUMENT
    return None


def _demand_for_flaw(message: Message, features: Features, style: Style) -> FrameDemand | None:
    """Return the demand for a frame that is malformed or no command, and None for any other."""
    flaw = message.flaw
    last = message.nodes[-1]
    if features.reads == COMMANDS:
        as_command = flaw_as_command(message)
        if flaw is None or as_command is Flaw.NO_ARRAY:
            flaw = as_command
    if flaw is None:
        return None
    if flaw is Flaw.UNKNOWN_TYPE:
        may_be_inline = INLINE in style.forms and not last.depth
        # `resp3` leaves pushes and attributes open, so the parser may know them.
        if may_be_inline or (last.form in ">|" and features.resp3):
            return FrameDemand(Demand.NOTHING, message)
    description = _described(flaw, last)
    # Lenient parsers accept much malformed input, but none may read letters as a number.
    if flaw in _NUMBERS and last.form not in ",(" and _LETTER.search(last.data):
        return FrameDemand(Demand.NOT_RETURN, message, rules.NUMBERS, description)
    if features.strict and flaw not in NO_COMMANDS:
        return FrameDemand(Demand.NOT_RETURN, message, rules.STRICT, description)
    if flaw in features.rejects and not _is_borderline(flaw, message):
        needs = (f"rejects:{flaw}",)
        return FrameDemand(Demand.NOT_RETURN, message, rules.REJECTS, description, needs)
    if flaw is Flaw.NEGATIVE_LENGTH and not message.is_unclear:
        return FrameDemand(Demand.NO_DATA, message, rules.NEGATIVE_LENGTHS)
    return FrameDemand(Demand.NOTHING, message)


def _is_borderline(flaw: Flaw, message: Message) -> bool:
    """Return whether a parser that tests for a flaw may still see none, as in the length `-0`."""
    last = message.nodes[-1]
    if flaw in _NEGATIVES:
        return last.form == NEGATIVE and last.size >= -1
    if flaw is Flaw.UNKNOWN_TYPE:
        return last.form in SAMPLES
    return flaw is Flaw.INVALID_NUMBER and last.data == b"?"


def _described(flaw: Flaw, last: Node) -> str:
    if flaw in NO_COMMANDS:
        return "a frame that is no command"
    if flaw is Flaw.MISSING_CRLF:
        return "a bulk string without its CRLF"
    if flaw in (Flaw.LINE_BREAK, *_NEGATIVES):
        return "a stray line break or a negative length"
    if flaw in _NUMBERS and last.form not in ",(":
        return "a line that is no number"
    return "an invalid type or value"


def _looks_like_nothing(node: Node) -> bool:
    """Return whether a frame's value is None or False, which may also stand for no frame."""
    while node.form == "|":
        node = node.children[-1]
    return node.form in NULLS or (node.form, node.data) == ("#", b"f")


def _excess(nodes: list[Node], features: Features) -> Rule | None:
    """Return the rule of the declared limit that a frame exceeds, or None."""
    for node in nodes:
        if node.form == "|":  # parsers differ on whether the annotated frame is one level deeper
            break
        if 0 < features.max_depth < node.depth:
            return rules.MAX_DEPTH
        if node.form == "$" and 0 < features.max_bulk_bytes < node.size:
            return rules.MAX_BULK_BYTES
        if node.form == "*" and 0 < features.max_elements < node.size:
            return rules.MAX_ELEMENTS
    return None


def _is_modest(node: Node, features: Features, style: Style) -> bool:
    """Return whether a parser with these features has no reason to reject a valid node."""
    is_replaced = features.resp3 and node.form in ("$-1", "*-1")  # RESP3 has a null of its own
    if (is_replaced or node.form in ERRORS) and node.form not in style.forms:
        return False
    if node.form in AGGREGATES or node.form == "*-1":
        is_hashable = not any(key.form in AGGREGATES for key in node.keys)
        is_unique = node.form[0] == "~" or not has_equal_keys(node)
        is_shallow = node.depth < (features.max_depth or MODEST.depth)
        size = len(node.children) if node.form.endswith("?") else node.size
        is_short = size <= (features.max_elements or MODEST.array)
        return is_hashable and is_unique and is_shallow and is_short
    if node.form in PAYLOADS:
        is_short = node.size <= (features.max_bulk_bytes or MODEST.bulk)
        may_decode = style.decodes or node.form[0] != "$"
        has_format = node.form != "=" or node.data.startswith((b"txt", b"mkd"))
        return is_short and has_format and (not may_decode or is_text(node.data))
    if node.has_header and node.form in ":(,":
        usual = _USUAL_DOUBLE if node.form == "," else _USUAL_NUMBER
        if not usual.fullmatch(node.data):
            return False
    return len(node.data) <= MODEST_LINE_BYTES and node.data.isascii()


def _can_continue(last: Node) -> bool:
    """Return whether an incomplete line is sure to be the beginning of a modest one."""
    if last.has_header:
        return last.form != "="
    return last.form == "+" or (last.form in ":$*" and bool(_BEGUN_NUMBER.fullmatch(last.data)))
