"""The rules for every RESP parser, whatever classes it uses for its values.

It returns each small, valid frame with its data, waits for the rest of an incomplete one, and
returns nothing for one that is plainly malformed. Declared features add to these demands.
"""

from __future__ import annotations

import enum
import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.resp.checks import rules
from fuzzfarm.targets.resp.checks.deviations import not_a_command, repeated_keys
from fuzzfarm.targets.resp.checks.scan import (
    AGGREGATES3,
    PAYLOADS3,
    Token,
    Unit,
    is_broken,
    number,
    scan,
)
from fuzzfarm.targets.resp.interface import COMMANDS, Features, ParseOutcome, Read, Style, Trait
from fuzzfarm.targets.resp.reference.parser import Limits
from fuzzfarm.targets.toolkit.oracles import KEY_NOTE, Violation, shown
from fuzzfarm.targets.toolkit.results import cause_in
from fuzzfarm.targets.toolkit.rules import Rule, depends_on, watches
from fuzzfarm.targets.toolkit.values import scalars

MODEST: Final = Limits(bulk=4096, array=64, depth=3)
"""The sizes that a parser must accept if it declares no limits."""
MODEST_LINE_BYTES: Final = 128
_BOUNDARY: Final = "the parser finds the wrong end of a frame"
"""The one crash key for the several ways in which that shows."""
NULL: Final = "the parser misreads a null"
"""The one crash key for all failures that a wrong null explains."""
_NULLS: Final = ((ord("$"), b"-1"), (ord("*"), b"-1"))
_PART: Final = "a part of a frame"
_UNLIMITED: Final = Limits(bulk=1 << 63, array=1 << 63, depth=1 << 63)
_NUMBERED: Final = b":" + PAYLOADS3 + AGGREGATES3
_OF_RESP3: Final = b"_,#(!=%~"
_CANONICAL: Final = re.compile(rb"0|-?[1-9][0-9]*")
_BEGUN_NUMBER: Final = re.compile(rb"(?:0|[1-9][0-9]?)?|(?:0|[1-9][0-9]?)\r")
_LETTER: Final = re.compile(rb"[A-Za-z]")
_NAMES: Final = {
    ord("+"): "a simple string",
    ord(":"): "an integer",
    ord("$"): "a bulk string",
    ord(","): "a double",
    ord("("): "a big number",
}
"""The types whose data is looked for in a value."""


class Demand(enum.Enum):
    """The required reaction of a parser to one top-level frame."""

    RETURN = enum.auto()
    RETURN_OR_REJECT = enum.auto()
    WAIT = enum.auto()
    """The frame is incomplete, and valid so far."""
    NOT_RETURN = enum.auto()
    REJECT = enum.auto()
    NOTHING = enum.auto()
    """Correct parsers differ on the frame, and so on the rest of the stream."""


class FrameDemand(NamedTuple):
    """One top-level frame, and the demand on a parser."""

    demand: Demand
    data: bytes
    tokens: list[Token]
    flaw: str = ""
    """The kind of input that the frame is, if it must not be returned."""
    rule: Rule = rules.VALUES
    needs: tuple[str, ...] = ()
    """The features and traits without which the demand would be lower. A search omits them."""


def frames(data: bytes, features: Features, style: Style) -> list[FrameDemand]:
    """Return the demand for each top-level frame of a stream."""
    units = scan(data, resp3=features.resp3, limits=_UNLIMITED)
    found = [_demand_for(unit, data[unit.start : unit.end], features, style) for unit in units]
    if not watches:
        return found
    return [
        frame._replace(needs=tuple(_needs(unit, frame)))
        for unit, frame in zip(units, found, strict=True)
    ]


def _needs(unit: Unit, frame: FrameDemand) -> Iterator[str]:
    """Yield the features and traits that make a parser owe this frame."""
    if frame.data[:1] != b"*" or not_a_command(unit):
        yield from ("reads", Trait.REPLIES)
    if any(token.kind in _OF_RESP3 for token in unit.tokens):
        yield "resp3"
    if frame.demand not in (Demand.RETURN, Demand.WAIT):
        return
    for token in unit.tokens:
        if token.kind in AGGREGATES3 and token.depth >= MODEST.depth:
            yield "max-depth"
        if token.kind in AGGREGATES3 and _length(token) > MODEST.array:
            yield "max-elements"
        if token.kind in PAYLOADS3 and _length(token) > MODEST.bulk:
            yield "max-bulk-bytes"


def _demand_for(unit: Unit, data: bytes, features: Features, style: Style) -> FrameDemand:
    """Return the strongest demand that every correct parser with these features meets."""
    tokens = unit.tokens
    is_server = features.reads == COMMANDS
    if is_server and (data[:1] != b"*" or tokens[0].line in (b"0", b"-1")):
        return FrameDemand(
            Demand.NOTHING, data, tokens
        )  # an inline command, or one that is skipped
    if flaw := _flaw(unit, data):
        # Lenient parsers accept much malformed input, but none may read letters as a number.
        is_plain = flaw == "a line that is no number" and _LETTER.search(tokens[-1].line or b"")
        demand = Demand.NOT_RETURN if is_plain or features.strict else Demand.NOTHING
        return FrameDemand(demand, data, tokens, flaw, rules.NUMBERS if is_plain else rules.STRICT)
    if any(map(_is_unusual, tokens)) or (is_server and not_a_command(unit)):
        return FrameDemand(Demand.NOTHING, data, tokens)
    if excess := _excess(tokens, features):
        is_known = len(tokens) == 1  # the header alone shows it
        demand = Demand.REJECT if is_known else Demand.NOT_RETURN
        return FrameDemand(demand, data, tokens, f"a frame beyond {excess.name}", excess)
    is_optional = not all(_is_modest(token, features, style) for token in tokens)
    if not unit.complete:
        may_fail = is_optional or not _can_continue(tokens[-1])
        demand = Demand.NOT_RETURN if may_fail else Demand.WAIT
        return FrameDemand(demand, data, tokens, _PART, rules.WAITS)
    if style.hides_null and (tokens[0].line == b"-1" or data in (b"_\r\n", b"#f\r\n")):
        return FrameDemand(Demand.NOTHING, data, tokens)
    if repeated_keys(unit):
        return FrameDemand(Demand.NOTHING, data, tokens)
    return FrameDemand(Demand.RETURN_OR_REJECT if is_optional else Demand.RETURN, data, tokens)


def _flaw(unit: Unit, data: bytes) -> str:
    """Return the first way in which a frame breaks the specification, or ""."""
    start = 0
    for index, token in enumerate(unit.tokens):
        if is_broken(unit._replace(tokens=[token], refusal="")):
            return "a stray line break or a negative length"
        if unit.refusal and index == len(unit.tokens) - 1:
            is_number = token.kind in _NUMBERED and "integer" in unit.refusal
            return "a line that is no number" if is_number else "an invalid type or value"
        if token.line is None:
            break
        start += 1 + len(token.line) + 2  # the type byte, the line and CRLF
        if token.kind in PAYLOADS3 and (length := _length(token)) >= 0:
            start += length + 2
            # The stream may end before or inside the CRLF.
            if not b"\r\n".startswith(data[start - 2 : start]):
                return "a bulk string without its CRLF"
    return ""


def _length(token: Token) -> int:
    """Return the length or count in a header, or -1 if it has none."""
    if token.line is None or token.kind not in PAYLOADS3 + AGGREGATES3:
        return -1
    return number(token.line) or 0


def _is_unusual(token: Token) -> bool:
    """Return whether the specification allows a token that many parsers treat differently."""
    if token.kind in b"|>":  # attributes and pushes may go to a handler instead
        return True
    if token.line is None or token.kind not in _NUMBERED + b"(":
        return False
    is_odd_null = token.line == b"-1" and token.kind in b"!=%~"
    return is_odd_null or not _CANONICAL.fullmatch(token.line)


def _excess(tokens: list[Token], features: Features) -> Rule | None:
    """Return the rule of the declared limit that a frame exceeds, or None."""
    for token in tokens:
        if 0 < features.max_depth < token.depth:
            return rules.MAX_DEPTH
        if token.kind == ord("$") and 0 < features.max_bulk_bytes < _length(token):
            return rules.MAX_BULK_BYTES
        if token.kind == ord("*") and 0 < features.max_elements < _length(token):
            return rules.MAX_ELEMENTS
    return None


def _is_modest(token: Token, features: Features, style: Style) -> bool:
    """Return whether a parser with these features has no reason to reject a valid token."""
    if token.kind in b"-!":  # a client may raise an error reply
        return False
    if token.line == b"-1" and token.kind != ord(":") and features.resp3:
        return False  # RESP3 has a null of its own
    if token.kind in AGGREGATES3:
        is_hashable = not token.key and token.inside != ord("~")
        is_shallow = token.depth < (features.max_depth or MODEST.depth)
        is_short = _length(token) <= (features.max_elements or MODEST.array)
        return is_hashable and is_shallow and is_short
    if token.kind in PAYLOADS3 and token.line is not None:
        is_short = _length(token) <= (features.max_bulk_bytes or MODEST.bulk)
        may_decode = style.decodes or token.kind == ord("=")
        return is_short and (not may_decode or _is_text(token.payload))
    line = token.payload if token.line is None else token.line
    return len(line or b"") <= MODEST_LINE_BYTES and (line or b"").isascii()


def _is_text(payload: bytes | None) -> bool:
    return payload is not None and payload.decode("utf-8", "ignore").encode() == payload


def _can_continue(last: Token) -> bool:
    """Return whether an incomplete line is sure to be the beginning of a modest one."""
    if last.line is not None or last.kind == ord("+"):
        return True
    return last.kind in b":$*" and bool(_BEGUN_NUMBER.fullmatch(last.payload or b""))


def require(data: bytes, outcome: ParseOutcome, features: Features, style: Style) -> None:
    """Raise Violation if the outcome of a stream breaks the rules."""
    require_frames(frames(data, features, style), outcome, style)


def require_frames(expected: list[FrameDemand], outcome: ParseOutcome, style: Style) -> None:
    """Raise Violation if an outcome does not meet the demands."""
    try:
        _require_frames(expected, outcome, style)
    except Violation as violation:
        headers = {(token.kind, token.line) for frame in expected for token in frame.tokens}
        if not style.misreads_null or headers.isdisjoint(_NULLS):
            raise
        violation.oracle = NULL
        violation.__notes__ = [f"{KEY_NOTE}{NULL}"]
        raise


def misreads_null(read: Read, features: Features, style: Style) -> bool:
    """Return whether a parser gives a wrong answer for the simplest streams with a null."""
    for null in (b"$-1\r\n", b"*-1\r\n"):
        for stream in (null, b"*1\r\n" + null):
            try:
                require(stream, read([stream]), features, style)
            except Violation:
                return True
            except Exception:  # this is a crash, which the checks will find
                continue
    return False


def _require_frames(expected: list[FrameDemand], outcome: ParseOutcome, style: Style) -> None:
    values = outcome.frames
    for index, frame in enumerate(expected):
        if frame.demand is Demand.NOTHING:
            frame.rule.excuse("parsers-differ")
            return
        depends_on(*frame.needs)
        with frame.rule:
            if index == len(values):
                _require_reason(expected[index:], outcome.error)
                return
            if frame.demand in (Demand.RETURN, Demand.RETURN_OR_REJECT):
                _require_data(frame, values[index], style)
            elif isinstance(values[index], Exception) or type(values[index]) is style.error_class:
                return  # the parser returns its rejection instead of raising it
            else:
                raise Violation(
                    f"the parser returns a value for {frame.flaw}",
                    f"{shown(frame.data)} gives {shown(values[index])}",
                    key=_BOUNDARY if frame.flaw == _PART else None,
                )
    with rules.VALUES:
        _require_end(expected, outcome)


def _require_end(expected: list[FrameDemand], outcome: ParseOutcome) -> None:
    """Raise Violation if a value or an error follows the last frame."""
    values = outcome.frames
    if len(values) > len(expected):
        raise Violation(
            "the parser returns more values than the stream has frames",
            key=_BOUNDARY,
            expected=len(expected),
            actual=values,
        )
    _require_reason([], outcome.error)


def _require_reason(rest: list[FrameDemand], error: str | None) -> None:
    """Raise Violation unless the frames without a value explain why the parser has stopped."""
    demands = [frame.demand for frame in rest]
    if error is None and demands[:1] == [Demand.REJECT]:
        raise Violation(f"the parser waits for the rest of {rest[0].flaw}", shown(rest[0].data))
    # An error may take earlier values with it, and some parsers report it only in the next call.
    if not set(demands) <= {Demand.RETURN, Demand.WAIT}:
        return
    if error is not None:
        depends_on(*(need for frame in rest for need in frame.needs))
        unread = b"".join(frame.data for frame in rest)
        is_incomplete = demands[:1] == [Demand.WAIT]
        raise Violation(
            f"the parser rejects {'an incomplete frame' if is_incomplete else 'valid input'}",
            f"{error}, for {shown(unread)}" if unread else f"{error}, after the last frame",
            key=f"the parser rejects valid input: {cause_in(error)}",
        )
    if Demand.RETURN in demands:
        raise Violation(
            "the parser returns no value for a complete frame", shown(rest[0].data), key=_BOUNDARY
        )


def _require_data(frame: FrameDemand, value: object, style: Style) -> None:
    """Raise Violation unless the strings and numbers of a frame are in its value, in order."""
    if any(token.kind == ord("~") for token in frame.tokens):
        return  # a set has no order
    found = scalars(value)
    wanted = [token for token in frame.tokens if token.kind in _NAMES and not _is_null(token)]
    # Each search consumes this iterator up to its match, which enforces the order.
    remaining: Iterator[object] = iter(found)
    for token in wanted:
        if token.line == b"OK":  # clients turn this reply into True
            return
        if not any(_holds(scalar, token, style) for scalar in remaining):
            raise Violation(
                f"the parser changes or loses {_NAMES[token.kind]}",
                f"the frame is {shown(frame.data)}",
                expected=token.line if token.payload is None else token.payload,
                actual=value,
            )
    has_other_data = any(token.kind in b"-!=#" for token in frame.tokens)
    if style.is_plain and not has_other_data and len(found) > len(wanted):
        raise Violation(
            "the parser returns data that the frame does not have",
            f"{shown(frame.data)} gives {shown(value)}",
        )


def _is_null(token: Token) -> bool:
    return token.kind == ord("$") and token.line == b"-1"


def lossless_forms(data: bytes) -> tuple[object, ...]:
    """Return the representations of binary data from which a caller can restore it."""
    return (data, data.decode("latin-1"), data.decode("utf-8", "surrogateescape"))


def _holds(scalar: object, token: Token, style: Style) -> bool:
    """Return whether a scalar is one of the usual representations of a token's data."""
    data = token.payload if token.payload is not None else token.line or b""
    if isinstance(scalar, int | float):
        return token.kind == ord(",") or _equals_number(scalar, data)
    forms = (data, data.strip()) if token.kind == ord("+") else (data,)
    if isinstance(scalar, str):
        if style.keeps_bytes and token.kind == ord("$"):
            return scalar in lossless_forms(data)
        if not _is_text(data):
            return True  # any replacement of invalid UTF-8 will do
        return any(scalar in (form.decode(), form.decode("latin-1")) for form in forms)
    return scalar in forms


def _equals_number(scalar: float, data: bytes) -> bool:
    try:
        return scalar == (float(data) if isinstance(scalar, float) else int(data))
    except ValueError:
        return False
