"""Determines a statement's effect on data and session state, which decides where the statement
runs.

A statement that is not known to be harmless pins its session to one connection to the primary.
Stored functions and triggers are assumed not to change the session.
"""

from __future__ import annotations

import dataclasses
import re
from typing import Final

from fuzzfarm.targets.toolkit import faults

_COMMENT: Final = rb"/\*(?!M?!).*?(?:\*/|\Z)|(?:#|--(?![^\0- ]))[^\n]*"
_ESCAPED: Final = rb"""'(?:[^'\\]|\\.)*+'?|"(?:[^"\\]|\\.)*+"?"""
_ASIDE: Final = {
    escapes: re.compile(rb"(%s)|`[^`]*`?|%s" % (_COMMENT, texts), re.DOTALL)
    for escapes, texts in ((True, _ESCAPED), (False, rb"""'[^']*'?|"[^"]*"?"""))
}
"""The pattern for comments, quoted names and strings, keyed by whether backslash escapes are on."""
_FIRST: Final = re.compile(rb"[ (]*([A-Z]*)")
_READS: Final = frozenset(b"SELECT WITH SHOW EXPLAIN DESCRIBE DESC".split())
_WRITES: Final = frozenset(b"INSERT UPDATE DELETE REPLACE CREATE ALTER DROP TRUNCATE".split())
_CONTROLS: Final = frozenset(b"BEGIN START COMMIT ROLLBACK SAVEPOINT RELEASE DO".split())
_LOCKS: Final = re.compile(rb"\b(?:UPDATE|DELETE|FOR SHARE|LOCK IN|INTO|IS_(?:USED|FREE)_LOCK)\b")
_STATE: Final = re.compile(
    rb"(?<!@)@(?!@)|/\*|LAST_INSERT_ID ?\( ?+[^)]"
    rb"|\b(?:TEMPORARY|GET_LOCK|SQL_CALC_FOUND_ROWS|NEXTVAL|SETVAL|NEXT VALUE)\b"
)
_IN_BLOCKS: Final = re.compile(rb"\b(?:SET|START|CALL|PREPARE|EXECUTE)\b")
_ASSIGNMENT: Final = re.compile(
    rb"\s*+(?:(NAMES)\s++'?\w++'?(?:\s++COLLATE\s++'?\w++'?)?"
    rb"|SESSION\s++TRANSACTION\s++(ISOLATION)\s++LEVEL[a-z ]++$"
    rb"|(?:SESSION\s++|@@(?:SESSION\.)?)?(autocommit|time_zone|timestamp|sql_mode|lc_time_names"
    rb"|div_precision_increment|group_concat_max_len|character_set_results|foreign_key_checks)"
    rb"\s*+=\s*+(?:'[\w +:,./-]*+'|\d++|ON|OFF|DEFAULT|NULL))\s*+(?=,|$)",
    re.IGNORECASE,
)
_USE: Final = re.compile(rb"USE\s++(`?)(\w++)\1", re.IGNORECASE)
Setting = tuple[bytes, bytes]
"""A variable's name, and the text after SET that restores its value on another connection."""


@dataclasses.dataclass(frozen=True, slots=True)
class Effect:
    """The effect of a statement."""

    reads: bool = False
    """Whether the statement only reads, so that a replica may run it."""
    writes: bool = False
    pins: bool = False
    """Whether the statement creates state that cannot be moved to another connection."""
    several: bool = False
    settings: tuple[Setting, ...] = ()
    schema: bytes = b""
    """The schema that the statement selects, if any."""


READ, WRITE, CONTROL = Effect(reads=True), Effect(writes=True), Effect()
PIN: Final = Effect(writes=True, pins=True)


def effect_of(text: bytes, *, escapes: bool = True) -> Effect:
    """Return the effect of any SQL text.

    `escapes` is whether backslash escapes are on in the session.
    """
    bare = _ASIDE[escapes].sub(lambda found: b" " if found[1] else b"?", text)
    bare = b" ".join(bare.upper().split()).rstrip(b"; ")
    first = _FIRST.findall(bare[:80])[0]
    if bare.startswith(b"BEGIN NOT ATOMIC") and bare.find(b"END") == len(bare) - 3:
        return PIN if _STATE.search(bare) or _IN_BLOCKS.search(bare) else WRITE
    if b";" in bare:
        if first == b"SET" and faults.on("several-replayed"):
            return Effect(writes=True, settings=((text, text[3:]),))
        return dataclasses.replace(PIN, several=first not in (b"BEGIN", b"CREATE"))
    if _STATE.search(bare):
        return PIN
    if first in _READS:
        return WRITE if _LOCKS.search(bare) else READ
    if first in _WRITES:
        return WRITE
    if first in _CONTROLS or not bare:
        return CONTROL
    return _of_session(text.strip(b"; \t\r\n"))


def _of_session(text: bytes) -> Effect:
    """Return the effect of a simple USE or SET statement. Any other statement pins the session."""
    if used := _USE.fullmatch(text):
        return Effect(schema=used[2])
    if text[:4].upper() != b"SET ":
        return PIN
    settings, at = [], 3
    while at < len(text):
        found = _ASSIGNMENT.match(text, at + 1)
        if found is None:
            return PIN
        name, at = (found[1] or found[2] or found[3]).lower(), found.end()
        if name != b"autocommit":  # the status flags already track autocommit
            settings.append((name, found[0]))
    return Effect(settings=tuple(settings))
