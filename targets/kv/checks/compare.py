"""Compares two replies and names the kind of difference, without values, for use in crash keys."""

from __future__ import annotations

import dataclasses
import math
import re
from typing import Final

from fuzzfarm.targets.toolkit.wire.resp_client import Line, Refusal, Reply

DIGITS: Final = 1e-13
"""The relative tolerance within which two floats count as equal."""
NEAR_ZERO: Final = 1e-15
GIST_WORDS: Final = 9
_OWN_WORDS: Final = re.compile(
    rb"[A-Za-z ,-]*?(?i:(?:unsupported|unknown|unrecognized) \w+)|(?:[A-Za-z ,-]|\b't\b)*"
)
"""A pattern for the start of an error message, up to where it may quote the client's input."""


@dataclasses.dataclass(frozen=True, slots=True)
class Terms:
    """The rules for comparing the replies to one command."""

    unordered: bool = False
    pairs: bool = False
    """Whether a list holds alternating names and values, whose pairs may come in any order."""
    some: bool = False
    """Whether the server may choose which items it returns, so that only their number is
    compared."""
    slack: int = 0
    """The tolerance for non-negative integers that depend on elapsed time."""


PLAIN: Final = Terms()


def difference(mine: Reply, theirs: Reply, terms: Terms = PLAIN) -> str:
    """Name the difference between `mine` and the expected reply `theirs`, or return "" if none."""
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
    """Return the name that the type of a reply has in crash keys."""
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
    """Return the field names in a reply that describes an object, such as `entries-read` or
    `lag`."""
    if not isinstance(reply, list):
        return frozenset()
    own = {name for name in reply[::2] if isinstance(name, bytes)} if is_record(reply) else set()
    return frozenset(own).union(*map(named, reply))


def _of_errors(mine: Reply, theirs: Reply) -> str:
    if isinstance(mine, Refusal) and isinstance(theirs, Refusal):
        return "" if mine.kind == theirs.kind else f"the error {mine.kind} instead of {theirs.kind}"
    if isinstance(mine, Refusal):
        return f"an error that the judge has not: {_gist(mine)}"
    return f"no error where the judge has one: {_gist(theirs)}"


def _gist(error: Reply) -> str:
    """Return the first words of an error, so that each missing argument check is a separate
    crash."""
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
    record = is_record(theirs)
    for index, (one, other) in enumerate(zip(mine, theirs, strict=True)):
        found = difference(one, other, inner)
        before = theirs[index - 1]
        if found and record and index % 2 and isinstance(before, bytes):
            return f"{before.decode()} is {found}"
        if found:
            return found
    return ""


def _by_name(pairs: list[Reply]) -> list[Reply]:
    """Sort a flat list of names and values by name."""
    found = sorted(zip(pairs[::2], pairs[1::2], strict=False), key=repr)
    return [part for pair in found for part in pair]


def is_record(items: list[Reply]) -> bool:
    """Return whether a list looks like alternating field names and values."""
    return len(items) > 2 and all(
        isinstance(name, bytes) and len(name) > 2 and name.replace(b"-", b"").isalpha()
        for name in items[::2]
    )


def _same_number(mine: Reply, theirs: Reply) -> bool:
    """Return whether two strings are the same float, apart from rounding or the sign of zero."""
    if not isinstance(mine, bytes) or not isinstance(theirs, bytes):
        return False
    if b"." not in mine + theirs and {mine, theirs} != {b"0", b"-0"}:
        return False
    try:
        one, other = float(mine), float(theirs)
    except ValueError:
        return False
    return math.isclose(one, other, rel_tol=DIGITS, abs_tol=NEAR_ZERO)
