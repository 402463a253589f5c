"""An independent statement of the parser contract: which bytes are valid, invalid or incomplete.

The scanner reads a whole stream at once, builds no frames and shares no parsing code with the
reference parser. A bug therefore goes unnoticed only if both have it.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from fuzzfarm.targets.resp.reference.parser import CONTRACT, Limits

# The type bytes of RESP2 and RESP3, by what follows the first line: nothing, bytes or frames.
LINES2: Final = b"+-:"
LINES3: Final = b"+-:_,#("
PAYLOADS2: Final = b"$"
PAYLOADS3: Final = b"$!="
AGGREGATES2: Final = b"*"
AGGREGATES3: Final = b"*%~>|"
PAIRED: Final = b"%|"
"""The aggregates whose count is a number of pairs: maps and attributes."""
SIMPLE: Final = ord("+")
INTEGER: Final = ord(":")
BULK: Final = ord("$")
ARRAY: Final = ord("*")
NULL: Final = ord("_")
DOUBLE: Final = ord(",")
BOOLEAN: Final = ord("#")
BIG_NUMBER: Final = ord("(")
VERBATIM: Final = ord("=")
ATTRIBUTE: Final = ord("|")

_NULL_LENGTH: Final = -1
_INCOMPLETE: Final = -2
"""Stands for an offset or a length that is unknown, because the stream ends too early."""
NOT_A_NUMBER: Final = "invalid integer"
_DOUBLE_CHARACTERS: Final = frozenset(b"0123456789+-.eE")
_new: Final = tuple.__new__
"""A constructor for named tuples that is three times as fast as calling their class."""


class Token(NamedTuple):
    """The header line of one frame, and its payload if it has one."""

    kind: int
    line: bytes | None
    """The line after the type byte. None if its CRLF is missing; `payload` then holds the rest."""
    depth: int
    """The number of enclosing aggregates."""
    owner: int
    """The offset of the enclosing aggregate in the stream, or -1 at the top level."""
    key: bool
    """Whether the frame is a key of a map or an attribute."""
    inside: int
    """The type byte of the enclosing aggregate, or 0 at the top level."""
    payload: bytes | None


class Unit(NamedTuple):
    """One top-level frame, which may be incomplete or invalid."""

    start: int
    end: int
    complete: bool
    refusal: str
    """The start of the error message that the frame must cause, or empty if it is valid so far."""
    tokens: list[Token]


class Refused(Exception):
    """The contract requires a parser to reject this frame."""


def scan(
    data: bytes, *, resp3: bool = False, limits: Limits = CONTRACT, with_tokens: bool = True
) -> list[Unit]:
    """Return the top-level frames of `data`. Only the last one may be incomplete or invalid.

    Collecting tokens takes half of the time. Without `with_tokens`, each token list is empty.
    """
    units: list[Unit] = []
    at = 0
    while at < len(data):
        tokens: list[Token] = []
        try:
            end = _frame(data, at, tokens if with_tokens else None, resp3=resp3, limits=limits)
        except Refused as refused:
            units.append(_new(Unit, (at, len(data), False, str(refused), tokens)))
            break
        if end == _INCOMPLETE:
            units.append(_new(Unit, (at, len(data), False, "", tokens)))
            break
        units.append(_new(Unit, (at, end, True, "", tokens)))
        at = end
    return units


def _frame(data: bytes, at: int, tokens: list[Token] | None, *, resp3: bool, limits: Limits) -> int:
    """Return the end offset of the frame that starts at `at`, or `_INCOMPLETE`."""
    lines = LINES3 if resp3 else LINES2
    payloads = PAYLOADS3 if resp3 else PAYLOADS2
    aggregates = AGGREGATES3 if resp3 else AGGREGATES2
    # Three stacks describe the open aggregates: the number of frames that each still needs, its
    # type byte and its offset. Their first entries stand for the top level, which needs one frame.
    left = [1]
    kinds = [0]
    starts = [-1]
    while left:
        if not left[-1]:
            left.pop()
            kinds.pop()
            starts.pop()
            continue
        if at >= len(data):
            return _INCOMPLETE
        kind = data[at]
        end = data.find(b"\r\n", at + 1)
        line = data[at + 1 : end] if end >= 0 else None
        if tokens is not None:
            inside = kinds[-1]
            key = inside in PAIRED and _is_key(inside, left[-1])
            rest = None if line is not None else data[at + 1 :]
            tokens.append(_new(Token, (kind, line, len(left) - 1, starts[-1], key, inside, rest)))
        left[-1] -= 1
        begin, at = at, end + 2
        if kind in lines:
            if line is None:
                return _INCOMPLETE
            _require_line(kind, line)
        elif kind in payloads:
            at = _payload(data, at, kind, _length(kind, line, limits.bulk), tokens)
            if at == _INCOMPLETE:
                return _INCOMPLETE
        elif kind in aggregates:
            count = _count(kind, line, len(left) - 1, limits)
            if count == _INCOMPLETE:
                return _INCOMPLETE
            if count != _NULL_LENGTH:
                left.append(_frames_inside(kind, count))
                kinds.append(kind)
                starts.append(begin)
        else:
            raise Refused(f"unexpected type byte: 0x{kind:02x}")
    return at


def _frames_inside(kind: int, count: int) -> int:
    """Return the number of frames that follow the header of an aggregate."""
    if kind == ATTRIBUTE:
        return 2 * count + 1  # the pairs, and then the frame that they annotate
    return 2 * count if kind in PAIRED else count


def _is_key(aggregate: int, frames_left: int) -> bool:
    """Return whether the next frame of a map or an attribute is a key."""
    if aggregate == ATTRIBUTE:
        frames_left -= 1  # the annotated frame belongs to no pair
    return frames_left > 0 and frames_left % 2 == 0


def _payload(data: bytes, at: int, kind: int, length: int, tokens: list[Token] | None) -> int:
    """Store a payload in the last token and return its end offset, or `_INCOMPLETE`."""
    if length == _NULL_LENGTH:
        return at
    if length == _INCOMPLETE or at + length + 2 > len(data):
        return _INCOMPLETE
    payload = data[at : at + length]
    if tokens is not None:
        tokens[-1] = _new(Token, (*tokens[-1][:-1], payload))
    if kind == VERBATIM and payload[3:4] != b":":
        raise Refused("invalid verbatim string")
    return at + length + 2


def _count(kind: int, line: bytes | None, depth: int, limits: Limits) -> int:
    """Parse an aggregate's count like `_length`, after checking its nesting depth."""
    if depth >= limits.depth:
        raise Refused(f"array nesting deeper than {limits.depth} levels")
    return _length(kind, line, limits.array)


def _length(kind: int, line: bytes | None, limit: int) -> int:
    """Return a length or count, `_NULL_LENGTH` for any negative one, or `_INCOMPLETE`."""
    if line is None:
        return _INCOMPLETE
    value = number(line)
    if value is None:
        raise Refused("non-UTF-8 integer line" if not _is_utf8(line) else NOT_A_NUMBER)
    if value > limit:
        raise Refused("invalid bulk length" if kind in PAYLOADS3 else "invalid multibulk length")
    return max(value, _NULL_LENGTH)


def number(line: bytes) -> int | None:
    """Return the 64-bit integer in `line`, or None if the contract rejects it."""
    if len(line) < 19 and line.isdigit():  # the usual case, which cannot overflow
        return int(line)
    digits = _without_sign(line)
    if not digits.isdigit():
        return None
    digits = digits.lstrip(b"0") or b"0"
    if len(digits) > 19:
        return None
    value = int(digits) * (-1 if line[:1] == b"-" else 1)
    return value if -(2**63) <= value < 2**63 else None


def _without_sign(line: bytes) -> bytes:
    return line[1:] if line[:1] in (b"+", b"-") else line


def _is_utf8(line: bytes) -> bool:
    try:
        line.decode("utf-8")
    except UnicodeDecodeError:
        return False
    return True


def _require_line(kind: int, line: bytes) -> None:
    if kind == INTEGER and number(line) is None:
        raise Refused(NOT_A_NUMBER if _is_utf8(line) else "non-UTF-8 integer line")
    if kind == NULL and line:
        raise Refused("invalid null")
    if kind == BOOLEAN and line not in (b"t", b"f"):
        raise Refused("invalid boolean")
    if kind == BIG_NUMBER and not _without_sign(line).isdigit():
        raise Refused("invalid big number")
    if kind == DOUBLE and not _is_double(line):
        raise Refused("invalid double")


def _is_double(line: bytes) -> bool:
    if line in (b"inf", b"+inf", b"-inf", b"nan"):
        return True
    unsigned = _without_sign(line)
    if not unsigned[:1].isdigit() or not _DOUBLE_CHARACTERS.issuperset(line):
        return False
    try:
        float(line)
    except ValueError:
        return False
    return True


def is_broken(unit: Unit) -> bool:
    """Return whether the frame violates the RESP specification, which is stricter than `scan`."""
    for token in unit.tokens:
        # The last byte of an incomplete line may be the CR of its line end.
        line = token.line if token.line is not None else (token.payload or b"")[:-1]
        if b"\r" in line or b"\n" in line:
            return True
        if token.kind in b"$*!=%~>|" and line[:1] == b"-" and line not in (b"-", b"-1"):
            return True
    return bool(unit.refusal)
