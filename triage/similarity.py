"""Finds crashes that are probably one bug, because they are related errors in one function."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Iterator

from fuzzfarm.harness.crashes.cause_groups.locations import NEAR, is_in_framework, site_of
from fuzzfarm.harness.crashes.crash import SPLIT, Crash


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
        if crash.kind != "exception" or crash.example.failure.tool or SPLIT in crash.fingerprint:
            continue
        if (site := site_of(crash)) and not is_in_framework(crash, site.frame):
            call, place, cause = site.frame, site.place, site.cause
            where = crash.target, crash.package, place
            own = [(*where, call.source or call.line), (*where, cause, call.line)]
            near = range(call.line - NEAR, call.line + NEAR + 1) if cause else ()
            keys = (own[0], *((*where, cause, line) for line in near))
            if key := next((key for key in keys if key in firsts), None):
                into, other = firsts[key]
                hint = "" if key == own[0] else f", and both suggest {cause}"
                how = "the same line" if key == own[0] else f"within {NEAR} lines"
                yield Likeness(
                    crash.id, into, f"{other} and {site.type} come from {how} of {place}{hint}"
                )
            else:
                firsts |= dict.fromkeys(own, (crash.id, site.type))
