"""The known deviations between parsers. Each has a name and a reason, and its uses are counted.

A comparison stops before the first top-level frame to which a deviation applies. A deviation marked
`defect` is a known bug: it is excused when the affected parser is the baseline of a comparison, and
reported when that parser is the subject.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.resp.checks.scan import Token, Unit
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.toolkit.deviations import Exemption, declare

REDIS2: Final = frozenset({"redis-py", "redis-py-async"})
REDIS3: Final = frozenset({"redis-py-resp3", "redis-py-async-resp3"})
REDIS: Final = REDIS2 | REDIS3
WRAPPED: Final = frozenset({"redis-py-hiredis", "redis-py-hiredis-async"})
HIREDIS: Final = frozenset({"hiredis"}) | WRAPPED
FAKEREDIS: Final = frozenset({"fakeredis"})
REAL: Final = REDIS | HIREDIS | FAKEREDIS

_CANONICAL = re.compile(rb"0|-?[1-9][0-9]{0,18}")
_CANONICAL_BIG = re.compile(rb"0|-?[1-9][0-9]*")
_PLAIN_DOUBLE = re.compile(rb"-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]{1,2})?|-?inf|nan")
_RAISED = re.compile(
    rb"(LOADING|NOAUTH|WRONGPASS)( .*)?|ERR ("
    rb"max number of clients reached|invalid password|problem with LDAP service"
    rb"|wrong number of arguments for '(auth|AUTH)' command"
    rb"|Client sent AUTH, but no password is set|AUTH <password> called without any password.*)",
    re.DOTALL,
)
_MAINTENANCE: Final = (
    *(b"MOVING", b"MIGRATING", b"MIGRATED", b"FAILING_OVER", b"FAILED_OVER"),
    *(b"SMIGRATING", b"SMIGRATED"),
)


@dataclasses.dataclass(frozen=True, slots=True)
class Difference(Exemption):
    """A known deviation of the parsers named in `of`. Its predicate receives a `Unit`."""

    of: frozenset[str] = frozenset()
    defect: bool = False
    when: Callable[[Implementation, Implementation], bool] | None = None
    """A predicate that selects the pairs of parsers to which this applies, instead of `of`."""


def _any(test: Callable[[Token], bool]) -> Callable[[Unit], bool]:
    return lambda unit: any(test(token) for token in unit.tokens)


def _text(token: Token) -> bytes:
    """Return the token's line, or the received part of it if the line is incomplete."""
    return token.line if token.line is not None else token.payload or b""


def _is_length(token: Token) -> bool:
    return token.kind in b"$!=*%~>|"


def _is_negative(token: Token) -> bool:
    return _is_length(token) and _text(token)[:1] == b"-"


def _odd_number(token: Token) -> bool:
    return (
        token.line is not None
        and (token.kind == 58 or _is_length(token))
        and not _CANONICAL.fullmatch(token.line)
    )


def _beyond_limits(unit: Unit) -> bool:
    return unit.refusal.startswith(
        ("array nesting", "invalid bulk length", "invalid multibulk length")
    )


def _unfinished_bad_kind(unit: Unit) -> bool:
    return unit.refusal.startswith("unexpected type byte") and unit.tokens[-1].line is None


def not_a_command(unit: Unit) -> bool:
    """Return whether the frame is anything but an array of non-null bulk strings (a command)."""
    first = unit.tokens[0]
    if first.kind != 42 or first.inside:
        return True
    return any(_is_negative(token) or token.kind != 36 for token in unit.tokens[1:]) or (
        _is_negative(first)
    )


def _raised_error(token: Token) -> bool:
    text = token.payload if token.kind == 33 else token.line
    return token.kind in b"-!" and text is not None and bool(_RAISED.fullmatch(text))


def repeated_keys(unit: Unit) -> bool:
    """Return whether a map in the frame has keys that may be equal as Python dictionary keys."""
    seen: set[tuple[int, object]] = set()
    for token in unit.tokens:
        if not token.key:
            continue
        for value in _key_values(token):
            if (token.owner, value) in seen:
                return True
            seen.add((token.owner, value))
    return False


def _key_values(token: Token) -> set[object]:
    """Return all Python values to which a map key might be converted, erring towards too many."""
    if token.kind == 95 or _is_negative(token):
        return {None}
    text = token.payload if token.payload is not None else token.line
    if text is None or token.kind in b"*%~>|-!":
        return set()
    if token.kind == 35:
        return {float(text == b"t")}
    values: set[object] = set()
    if token.kind in b":(,":
        try:
            values.add(float(text))
        except ValueError:
            values.add("not a number")
    if token.kind not in b":,":
        body = text[4:] if token.kind == 61 else text
        values.add(body.decode("utf-8", "replace"))
    return values


def _replaced_key(token: Token) -> bool:
    return (
        token.key
        and token.kind == 43
        and "\ufffd" in (token.line or b"").decode("utf-8", "replace")
    )


def _unhashable_key(token: Token) -> bool:
    return token.key and token.kind in b"*%~>|" and not _is_negative(token)


DIFFERENCES: Final = (
    Difference(
        "types of RESP3",
        "one of the two parsers reads only RESP2",
        _any(lambda token: token.kind not in b"+-:$*"),
        when=lambda left, right: left.resp3 != right.resp3,
    ),
    Difference(
        "beyond the contract",
        "neither parser follows the contract exactly, so they may differ on input that it rejects",
        lambda unit: bool(unit.refusal),
        when=lambda left, right: left.limits is None and right.limits is None,
    ),
    Difference(
        "limits",
        "each parser has its own limits for counts, lengths and nesting depth",
        _beyond_limits,
        of=REAL,
    ),
    Difference(
        "CR or LF inside a line",
        "the RESP specification forbids CR and LF inside a line, but the contract accepts them",
        _any(
            lambda token: (
                b"\n" in (text := _text(token))
                or b"\r" in text[: None if token.line is not None else -1]
            )
        ),
        of=REAL,
    ),
    Difference(
        "line read before its type",
        "redis-py reads the whole line before it checks the type byte",
        _unfinished_bad_kind,
        of=REDIS,
    ),
    Difference(
        "errors of the connection are raised",
        "redis-py's source documents that it raises connection errors instead of returning them",
        _any(_raised_error),
        of=REDIS | WRAPPED,
    ),
    Difference(
        "strict numbers",
        "hiredis documents that string2ll rejects a plus sign and leading zeros",
        _any(_odd_number),
        of=HIREDIS,
    ),
    Difference(
        "negative lengths",
        "RESP defines only -1, but the contract reads any negative length as null",
        _any(lambda token: _is_negative(token) and token.line != b"-1"),
        of=HIREDIS,
    ),
    Difference(
        "negative lengths, read with and without asyncio",
        "the RESP specification defines only -1, and redis-py does not document other values",
        _any(lambda token: _is_negative(token) and token.line != b"-1"),
        when=lambda left, right: {left.name, right.name} <= REDIS,
    ),
    Difference(
        "doubles as strtod reads them",
        "hiredis uses strtod and a 326-byte buffer, which affects signs, bare fractions, "
        "overflow and length",
        _any(
            lambda token: (
                token.kind == 44
                and token.line is not None
                and not (_PLAIN_DOUBLE.fullmatch(token.line) and len(token.line) < 200)
            )
        ),
        of=HIREDIS,
    ),
    Difference(
        "keys whose text was replaced",
        "the contract replaces invalid UTF-8 in a line, so two different keys may become equal",
        lambda unit: repeated_keys(unit) and any(map(_replaced_key, unit.tokens)),
        of=HIREDIS | REDIS3,
    ),
    Difference(
        "repeated keys lose their values",
        "for equal keys such as 1, 1.0 and true, hiredis may assign the last value to another key",
        repeated_keys,
        defect=True,
        of=HIREDIS,
    ),
    Difference(
        "commands only",
        "a server reads only arrays of bulk strings from its clients",
        not_a_command,
        of=FAKEREDIS,
    ),
    Difference(
        "no attributes",
        "a server sends attributes only on request, and redis-py never requests them",
        _any(lambda token: token.kind == 124),
        of=REDIS3,
    ),
    Difference(
        "push inside another frame",
        "the RESP3 specification allows push frames between replies only",
        _any(lambda token: token.kind == 62 and token.depth > 0),
        of=REDIS3,
    ),
    Difference(
        "push messages for the client itself",
        "redis-py handles maintenance notices internally and does not return them",
        lambda unit: (
            unit.tokens[0].kind == 62
            and len(unit.tokens) > 1
            and any(
                word in ((unit.tokens[1].payload or b""), unit.tokens[1].line)
                for word in _MAINTENANCE
            )
        ),
        of=REDIS3 | WRAPPED,
    ),
    Difference(
        "no bulk errors",
        "hiredis rejects bulk errors, the type `!`",
        _any(lambda token: token.kind == 33),
        defect=True,
        of=HIREDIS,
    ),
    Difference(
        "attributes are replies",
        "hiredis returns an attribute as a separate element",
        _any(lambda token: token.kind == 124),
        defect=True,
        of=HIREDIS,
    ),
    Difference(
        "big numbers are not checked",
        "hiredis accepts an empty big number, rejects a plus sign and keeps leading zeros",
        _any(
            lambda token: (
                token.kind == 40
                and token.line is not None
                and not _CANONICAL_BIG.fullmatch(token.line)
            )
        ),
        defect=True,
        of=HIREDIS,
    ),
    Difference(
        "other booleans",
        "hiredis accepts `#T`, `#F` and a NUL byte as booleans",
        _any(lambda token: token.kind == 35 and token.line in (b"T", b"F", b"\0")),
        defect=True,
        of=HIREDIS,
    ),
    Difference(
        "keys that a dictionary cannot hold",
        "hiredis raises TypeError on purpose, which fixed a segmentation fault in 3.1.1",
        _any(_unhashable_key),
        of=HIREDIS,
    ),
    Difference(
        "null lengths of RESP2",
        "redis-py's RESP3 parser reads `$-1` and `*-1` as lengths and gets out of sync",
        _any(_is_negative),
        defect=True,
        of=REDIS3,
    ),
)


def comparable(units: list[Unit], left: Implementation, right: Implementation) -> int:
    """Return the number of leading frames on which both parsers must agree.

    Count one use of the known deviation that ends the comparison, if there is one.
    """
    active = [each for each in DIFFERENCES if _holds(each, left, right)]
    declare(active)
    for index, unit in enumerate(units):
        if any(difference.excuses(unit) for difference in active):
            return index
    return len(units)


def _holds(difference: Difference, left: Implementation, right: Implementation) -> bool:
    if difference.when is not None:
        return difference.when(left, right)
    if right.name in difference.of:
        return True
    return left.name in difference.of and not difference.defect


_CLAIM: Final = re.compile(rb"[*~>%|]\+?0*([0-9]{7,})\r\n")
_MOST_CLAIMED: Final = 1 << 20


def _claims_too_many(data: bytes) -> bool:
    return any(int(found[1][:20]) > _MOST_CLAIMED for found in _CLAIM.finditer(data))


CLAIMS: Final = Exemption(
    "claimed counts that only memory refuses",
    "hiredis reserves memory for all elements that a header announces. Within the contract's "
    "limit, the resource oracle reports that. Above it, the result depends on the machine's "
    "memory: MemoryError, SystemError, or a null pointer dereference in 3.2.0",
    _claims_too_many,
)
