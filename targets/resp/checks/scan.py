"""An independent statement of the parser contract: which bytes are valid, invalid or incomplete.

The scanner reads a whole stream at once, builds no frames and shares no parsing code with the
reference parser. A bug therefore goes unnoticed only if both have it.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from fuzzfarm.targets.resp.reference.parser import CONTRACT, Limits

LINES2: Final = b"+-:"
LINES3: Final = b"+-:_,#("
PAYLOADS2: Final = b"$"
PAYLOADS3: Final = b"$!="
AGGREGATES2: Final = b"*"
AGGREGATES3: Final = b"*%~>|"
PAIRED: Final = b"%|"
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
        if end < 0:
            units.append(_new(Unit, (at, len(data), False, "", tokens)))
            break
        units.append(_new(Unit, (at, end, True, "", tokens)))
        at = end
    return units


def _frame(data: bytes, at: int, tokens: list[Token] | None, *, resp3: bool, limits: Limits) -> int:
    """Return the end offset of the frame that starts at `at`, or -1 if it is incomplete."""
    lines = LINES3 if resp3 else LINES2
    payloads = PAYLOADS3 if resp3 else PAYLOADS2
    aggregates = AGGREGATES3 if resp3 else AGGREGATES2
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
            return -1
        kind = data[at]
        end = data.find(b"\r\n", at + 1)
        line = data[at + 1 : end] if end >= 0 else None
        if tokens is not None:
            inside = kinds[-1]
            key = inside in PAIRED and left[-1] % 2 == (inside == 124) and left[-1] > 1
            rest = None if line is not None else data[at + 1 :]
            tokens.append(_new(Token, (kind, line, len(left) - 1, starts[-1], key, inside, rest)))
        left[-1] -= 1
        begin, at = at, end + 2
        if kind in lines:
            if line is None:
                return -1
            _require_line(kind, line)
        elif kind in payloads:
            at = _payload(data, at, kind, _length(kind, line, limits.bulk), tokens)
            if at < 0:
                return -1
        elif kind in aggregates:
            count = _count(kind, line, len(left) - 1, limits)
            if count == -2:
                return -1
            if count >= 0:
                need = count if kind not in PAIRED else 2 * count + (kind == 124)
                left.append(need)
                kinds.append(kind)
                starts.append(begin)
        else:
            raise Refused(f"unexpected type byte: 0x{kind:02x}")
    return at


def _payload(data: bytes, at: int, kind: int, length: int, tokens: list[Token] | None) -> int:
    """Store a payload in the last token and return its end offset, or -1 if it is incomplete."""
    if length == -1:
        return at
    if length == -2 or at + length + 2 > len(data):
        return -1
    payload = data[at : at + length]
    if tokens is not None:
        tokens[-1] = _new(Token, (*tokens[-1][:-1], payload))
    if kind == 61 and payload[3:4] != b":":
        raise Refused("invalid verbatim string")
    return at + length + 2


def _count(kind: int, line: bytes | None, depth: int, limits: Limits) -> int:
    """Parse an aggregate's count like `_length`, after checking its nesting depth."""
    if depth >= limits.depth:
        raise Refused(f"array nesting deeper than {limits.depth} levels")
    return _length(kind, line, limits.array)


def _length(kind: int, line: bytes | None, limit: int) -> int:
    """Parse a length or count. Return -1 for null, and -2 if the line is incomplete."""
    if line is None:
        return -2
    value = number(line)
    if value is None:
        raise Refused("non-UTF-8 integer line" if not _is_utf8(line) else NOT_A_NUMBER)
    if value > limit:
        raise Refused("invalid bulk length" if kind in PAYLOADS3 else "invalid multibulk length")
    return max(value, -1)


def number(line: bytes) -> int | None:
    """Return the 64-bit integer in `line`, or None if the contract rejects it."""
    if len(line) < 19 and line.isdigit():  # the usual case, which cannot overflow
        return int(line)
    digits = line[1:] if line[:1] in (b"+", b"-") else line
    if not digits.isdigit():
        return None
    digits = digits.lstrip(b"0") or b"0"
    if len(digits) > 19:
        return None
    value = int(digits) * (-1 if line[:1] == b"-" else 1)
    return value if -(2**63) <= value < 2**63 else None


def _is_utf8(line: bytes) -> bool:
    try:
        line.decode("utf-8")
    except UnicodeDecodeError:
        return False
    return True


def _require_line(kind: int, line: bytes) -> None:
    if kind == 58 and number(line) is None:
        raise Refused(NOT_A_NUMBER if _is_utf8(line) else "non-UTF-8 integer line")
    if kind == 95 and line:
        raise Refused("invalid null")
    if kind == 35 and line not in (b"t", b"f"):
        raise Refused("invalid boolean")
    if kind == 40 and not line[line[:1] in (b"+", b"-") :].isdigit():
        raise Refused("invalid big number")
    if kind == 44 and not _is_double(line):
        raise Refused("invalid double")


def _is_double(line: bytes) -> bool:
    if line in (b"inf", b"+inf", b"-inf", b"nan"):
        return True
    unsigned = line[line[:1] in (b"+", b"-") :]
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
        line = token.line if token.line is not None else (token.payload or b"")[:-1]
        if b"\r" in line or b"\n" in line:
            return True
        if token.kind in b"$*!=%~>|" and line[:1] == b"-" and line not in (b"-", b"-1"):
            return True
    return bool(unit.refusal)
