"""Difference between two replies, in words that name its kind and no value."""

from __future__ import annotations

import dataclasses
import math
import re
from typing import Final

from fuzzfarm.targets.kv.talk import Line, Refusal, Reply

DIGITS: Final = 1e-13
"""Difference of two floats, as a part of them, that is a matter of their last digits."""
NEAR_ZERO: Final = 1e-15
GIST_WORDS: Final = 9
_OWN_WORDS: Final = re.compile(
    rb"[A-Za-z ,-]*?(?i:(?:unsupported|unknown|unrecognized) \w+)|(?:[A-Za-z ,-]|\b't\b)*"
)
"""Beginning of an error's text, before it quotes anything that the client said."""


@dataclasses.dataclass(frozen=True, slots=True)
class Terms:
    """Terms on which the replies of a command are compared."""

    unordered: bool = False
    pairs: bool = False
    """Whether a list holds names and values, whose pairs may come in any order."""
    some: bool = False
    """Whether the server may choose which items it tells: then only their number counts."""
    slack: int = 0
    """Difference of two numbers above 0 that passing time may make."""


PLAIN: Final = Terms()


def difference(mine: Reply, theirs: Reply, terms: Terms = PLAIN) -> str:
    """Name of the difference between `mine` and the right reply `theirs`; empty: none."""
    if isinstance(mine, Refusal) or isinstance(theirs, Refusal):
        return _of_errors(mine, theirs)
    if isinstance(mine, list) and isinstance(theirs, list):
        return _of_lists(mine, theirs, terms)
    if isinstance(mine, int) and isinstance(theirs, int):
        near = min(mine, theirs) >= 0 and abs(mine - theirs) <= terms.slack
        return "" if mine == theirs or near else "another number"
    if mine == theirs and mine is not None:
        return ""
    if kind(mine) != kind(theirs):
        return f"{kind(mine)} instead of {kind(theirs)}"
    return "" if mine == theirs or _same_number(mine, theirs) else "another text"


def kind(reply: Reply) -> str:
    """Kind of a reply, in words."""
    match reply:
        case None:
            return "nothing"
        case int():
            return "a number"
        case list():
            return "a list"
        case Refusal():
            return "an error"
        case Line():
            return "a line"
    return "a text"


def named(reply: Reply) -> frozenset[bytes]:
    """The server's own names in a reply that describes something: `entries-read`, `lag`."""
    if not isinstance(reply, list):
        return frozenset()
    own = {name for name in reply[::2] if isinstance(name, bytes)} if _is_record(reply) else set()
    return frozenset(own).union(*map(named, reply))


def _of_errors(mine: Reply, theirs: Reply) -> str:
    if isinstance(mine, Refusal) and isinstance(theirs, Refusal):
        return "" if mine.kind == theirs.kind else f"the error {mine.kind} instead of {theirs.kind}"
    if isinstance(mine, Refusal):
        return f"an error that the judge has not: {_gist(mine)}"
    return f"no error where the judge has one: {_gist(theirs)}"


def _gist(error: Reply) -> str:
    """First words of an error: each test of arguments that a command lacks is a bug of its own."""
    own = _OWN_WORDS.match(error.removeprefix(b"ERR ")) if isinstance(error, bytes) else None
    return " ".join(own[0].decode().split()[:GIST_WORDS]).rstrip(",- ") if own else ""


def _of_lists(mine: list[Reply], theirs: list[Reply], terms: Terms) -> str:
    if mine == theirs:
        return ""
    if len(mine) != len(theirs):
        return "fewer items" if len(mine) < len(theirs) else "more items"
    if terms.some:
        return ""
    if terms.pairs:
        mine, theirs = _by_name(mine), _by_name(theirs)
    elif terms.unordered:
        mine, theirs = sorted(mine, key=repr), sorted(theirs, key=repr)
    inner = dataclasses.replace(terms, unordered=False, pairs=False)
    record = _is_record(theirs)
    for place, (one, other) in enumerate(zip(mine, theirs, strict=True)):
        found = difference(one, other, inner)
        before = theirs[place - 1]
        if found and record and place % 2 and isinstance(before, bytes):
            return f"{before.decode()} is {found}"
        if found:
            return found
    return ""


def _by_name(pairs: list[Reply]) -> list[Reply]:
    """Names and values, sorted by name."""
    found = sorted(zip(pairs[::2], pairs[1::2], strict=False), key=repr)
    return [part for pair in found for part in pair]


def _is_record(items: list[Reply]) -> bool:
    """Whether a list is one of the server's own names with their values."""
    return len(items) > 2 and all(
        isinstance(name, bytes) and len(name) > 2 and name.replace(b"-", b"").isalpha()
        for name in items[::2]
    )


def _same_number(mine: Reply, theirs: Reply) -> bool:
    """Whether two texts are one number but for its last digits, or the sign of zero."""
    if not isinstance(mine, bytes) or not isinstance(theirs, bytes):
        return False
    if b"." not in mine + theirs and {mine, theirs} != {b"0", b"-0"}:
        return False
    try:
        one, other = float(mine), float(theirs)
    except ValueError:
        return False
    return math.isclose(one, other, rel_tol=DIGITS, abs_tol=NEAR_ZERO)
