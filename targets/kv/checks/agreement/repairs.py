"""Corrects the first difference in a reply, so that a comparison can find the next one."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.kv.checks.agreement.deviations import CHANGING
from fuzzfarm.targets.kv.checks.compare import PLAIN, Terms, difference, is_record
from fuzzfarm.targets.toolkit.wire.resp_client import Line, Refusal, Reply

_OF_TYPE: Final = re.compile(r"a (?:number|line|text) instead of a (?:number|line|text)$")


def is_of_type(what: str) -> bool:
    """Return whether a difference is only one between an integer and the two kinds of string."""
    return _OF_TYPE.search(what) is not None


def repaired(mine: Reply, theirs: Reply, terms: Terms = PLAIN) -> Reply:
    """Return `mine` without its first difference from `theirs`, but with those of other causes.

    A value of the wrong type is converted, and the fields of a record are corrected one at a time.
    Any other difference may have spread, as when an item is missing, so everything is corrected.
    """
    if isinstance(mine, list) and isinstance(theirs, list):
        if is_record(mine) and is_record(theirs) and not (len(mine) % 2 or len(theirs) % 2):
            return theirs if terms.pairs or terms.unordered else _record(mine, theirs)
        if len(mine) != len(theirs) or terms.unordered or terms.pairs:
            return theirs
        pairs = list(zip(mine, theirs, strict=True))
        first = next(filter(None, (difference(*pair) for pair in pairs)), "")
        if not is_of_type(first) and not _are_records(theirs):
            return theirs
        return [repaired(*pair) if difference(*pair) == first else pair[0] for pair in pairs]
    if isinstance(mine, Refusal) or isinstance(theirs, Refusal):
        return theirs
    if isinstance(mine, int) and isinstance(theirs, bytes):
        return type(theirs)(b"%d" % mine)
    if isinstance(mine, bytes) and isinstance(theirs, int):
        return int(mine) if re.fullmatch(rb"-?\d{1,20}", mine) else theirs
    if isinstance(mine, bytes) and isinstance(theirs, bytes):
        is_converted = isinstance(mine, Line) != isinstance(theirs, Line)
        return type(theirs)(mine) if is_converted else theirs
    return theirs


def _are_records(items: list[Reply]) -> bool:
    return all(isinstance(item, list) and is_record(item) for item in items)


def _record(mine: list[Reply], theirs: list[Reply]) -> list[Reply]:
    """Return a record with the expected fields. If it had them, correct the first wrong value."""
    given = {repr(name): value for name, value in zip(mine[::2], mine[1::2], strict=True)}
    is_due = mine[::2] == theirs[::2]
    found: list[Reply] = []
    for name, expected in zip(theirs[::2], theirs[1::2], strict=True):
        value = given.get(repr(name), expected)
        if is_due and difference(value, expected):
            value, is_due = repaired(value, expected), False
        found += [name, expected if name in CHANGING else value]
    return found
