"""Decides on which frames two parsers must agree, from the known deviations that they list.

A comparison stops before the first top-level frame to which a deviation applies.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.resp.checks.scan import (
    ARRAY,
    BOOLEAN,
    BULK,
    NULL,
    SIMPLE,
    VERBATIM,
    Token,
    Unit,
)
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.toolkit.deviations import Exemption, declare


def any_token(test: Callable[[Token], bool]) -> Callable[[Unit], bool]:
    """Return a predicate for the frames in which some token passes a test."""
    return lambda unit: any(test(token) for token in unit.tokens)


def _text(token: Token) -> bytes:
    """Return the token's line, or the received part of it if the line is incomplete."""
    return token.line if token.line is not None else token.payload or b""


def is_length(token: Token) -> bool:
    """Return whether the line of a token is a length or a count."""
    return token.kind in b"$!=*%~>|"


def is_negative(token: Token) -> bool:
    """Return whether a token has a negative length or count."""
    return is_length(token) and _text(token)[:1] == b"-"


def _beyond_limits(unit: Unit) -> bool:
    return unit.refusal.startswith(
        ("array nesting", "invalid bulk length", "invalid multibulk length")
    )


def not_a_command(unit: Unit) -> bool:
    """Return whether the frame is anything but an array of non-null bulk strings (a command)."""
    first = unit.tokens[0]
    if first.kind != ARRAY or first.inside or is_negative(first):
        return True
    return any(is_negative(token) or token.kind != BULK for token in unit.tokens[1:])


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
    if token.kind == NULL or is_negative(token):
        return {None}
    text = token.payload if token.payload is not None else token.line
    if text is None or token.kind in b"*%~>|-!":
        return set()
    if token.kind == BOOLEAN:
        return {float(text == b"t")}  # True, 1 and 1.0 are the same key
    values: set[object] = set()
    if token.kind in b":(,":
        try:
            values.add(float(text))
        except ValueError:
            values.add("not a number")
    if token.kind not in b":,":
        body = text[len("txt:") :] if token.kind == VERBATIM else text
        values.add(body.decode("utf-8", "replace"))
    return values


def _has_line_break(token: Token) -> bool:
    text = _text(token)
    if token.line is None:
        text = text.removesuffix(b"\r")  # this may be the start of the line end
    return b"\r" in text or b"\n" in text


def _replaced_key(token: Token) -> bool:
    return (
        token.key
        and token.kind == SIMPLE
        and "\ufffd" in (token.line or b"").decode("utf-8", "replace")
    )


_TYPES: Final = Exemption(
    "types of RESP3",
    "one of the two parsers reads only RESP2",
    any_token(lambda token: token.kind not in b"+-:$*"),
)
_BEYOND_CONTRACT: Final = Exemption(
    "beyond the contract",
    "neither parser follows the contract exactly, so they may differ on input that it rejects",
    lambda unit: bool(unit.refusal),
)
USUAL: Final = (
    Exemption(
        "limits",
        "each parser has its own limits for counts, lengths and nesting depth",
        _beyond_limits,
    ),
    Exemption(
        "CR or LF inside a line",
        "the RESP specification forbids CR and LF inside a line, but the contract accepts them",
        any_token(_has_line_break),
    ),
)
"""The deviations of every parser that does not follow the contract exactly."""
REPLACED_KEYS: Final = Exemption(
    "keys whose text was replaced",
    "the contract replaces invalid UTF-8 in a line, so two different keys may become equal",
    lambda unit: repeated_keys(unit) and any(map(_replaced_key, unit.tokens)),
)


def comparable(units: list[Unit], subject: Implementation, baseline: Implementation) -> int:
    """Return the number of leading frames on which both parsers must agree.

    Count one use of the known deviation that ends the comparison, if there is one.
    """
    active = []
    if subject.resp3 != baseline.resp3:
        active.append(_TYPES)
    if subject.limits is None and baseline.limits is None:
        active.append(_BEYOND_CONTRACT)
    active += (*subject.deviations, *baseline.deviations)
    active += (
        shared for shared in subject.shared_deviations if shared in baseline.shared_deviations
    )
    active += baseline.defects
    declare(active)
    for index, unit in enumerate(units):
        if any(deviation.excuses(unit) for deviation in active):
            return index
    return len(units)
