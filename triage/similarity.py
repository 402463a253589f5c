"""Finds crashes that are probably one bug, because they are related errors in one function."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.harness.crashes.crash import SPLIT, Crash
from fuzzfarm.harness.failures.frames import Sieve, qualified_place
from fuzzfarm.harness.failures.origin import origin, resolved

NEAR: Final = 5
"""The maximum distance in lines between two statements that one missing check could explain."""
_CAUSES: Final = {
    **dict.fromkeys(
        ("IndexError", "KeyError", "StopIteration", "struct.error"), "a missing element"
    ),
    **dict.fromkeys(("AttributeError", "TypeError"), "a value of the wrong type"),
    **dict.fromkeys(("ValueError", "OverflowError", "ZeroDivisionError"), "a value out of range"),
}
"""The usual cause of each exception type."""


@dataclasses.dataclass(frozen=True, slots=True)
class Likeness:
    """A suggestion that `crash` is the same bug as the older crash `into`, with the reason."""

    crash: str
    into: str
    why: str


def likenesses(crashes: Iterable[Crash]) -> Iterator[Likeness]:
    """Yield at most one merge suggestion for each crash. Crashes from `triage split` get none."""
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
                hint = "" if key == own[0] else f", and both suggest {cause}"
                how = "the same line" if key == own[0] else f"within {NEAR} lines"
                yield Likeness(
                    crash.id, into, f"{other} and {link.type} come from {how} of {place}{hint}"
                )
            else:
                firsts |= dict.fromkeys(own, (crash.id, link.type))
