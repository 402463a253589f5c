"""Crashes that are probably one bug: two related errors of one function. Pure."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.harness.crashes.crash import SPLIT, Crash
from fuzzfarm.harness.failures.frames import Sieve, qualified_place
from fuzzfarm.harness.failures.origin import origin, resolved

NEAR: Final = 5
"""Lines between two statements of which one check could guard both, at most."""
_CAUSES: Final = {
    **dict.fromkeys(("IndexError", "KeyError", "StopIteration", "struct.error"), "a missing part"),
    **dict.fromkeys(("AttributeError", "TypeError"), "a value of another type"),
    **dict.fromkeys(("ValueError", "OverflowError", "ZeroDivisionError"), "a value out of range"),
}
"""Type of an error → what it mostly tells of."""


@dataclasses.dataclass(frozen=True, slots=True)
class Likeness:
    """The reason to take `crash` for the same bug as the older `into`."""

    crash: str
    into: str
    why: str


def likenesses(crashes: Iterable[Crash]) -> Iterator[Likeness]:
    """At most one for each crash. What a person has split is left alone."""
    firsts: dict[tuple[object, ...], tuple[str, str]] = {}
    for crash in sorted(crashes, key=lambda crash: (crash.first_s, crash.id)):
        if crash.kind != "exception" or SPLIT in crash.fingerprint:
            continue
        failure = resolved(crash.example.failure)
        sieve = Sieve(failure, crash.example.own)
        link = origin(failure, sieve)
        for call in sieve.names(link.frames)[-1:]:
            place, cause = qualified_place(call), _CAUSES.get(link.type)
            where = crash.target, crash.package, place
            own = [(*where, call.source or call.line), (*where, cause, call.line)]
            near = range(call.line - NEAR, call.line + NEAR + 1) if cause else ()
            keys = (own[0], *((*where, cause, line) for line in near))
            if key := next((key for key in keys if key in firsts), None):
                into, other = firsts[key]
                how = "one line" if key == own[0] else f"{cause}, within {NEAR} lines"
                yield Likeness(crash.id, into, f"{other} and {link.type} come of {how} of {place}")
            else:
                firsts |= dict.fromkeys(own, (crash.id, link.type))
