"""Compares the versions that fixed crashes, as bisections and replays have recorded them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from packaging.version import Version

from fuzzfarm.harness.crashes.cause_groups.clues import Basis, Clue, ids, sharing
from fuzzfarm.harness.crashes.cause_groups.locations import site_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.lifecycle import is_local, version_key

_RELEASES: Final = "package "
"""The start of the name of a bisection of released versions."""


class Fix(NamedTuple):
    """The known facts about the fix of a crash."""

    last_bad: Version | None
    first_good: Version | None
    """The first release after `last_bad` in which the input is known to pass."""
    exact: tuple[tuple[str, str], ...]
    """The fixing version or commit in each history that a bisection has searched."""


def fix_of(crash: Crash) -> Fix:
    """Return the facts about the fix of a crash."""
    trials = [it for it in crash.trials.values() if it.version and not is_local(it.source)]
    releases = [it for name, it in crash.bisections.items() if name.startswith(_RELEASES)]
    bad = [*crash.versions, *(it.version for it in trials if it.failed)]
    bad += [it.last_bad for it in releases]
    last_bad = max(map(version_key, filter(None, bad)), default=None)
    good = [it.first_fixed for it in releases]
    if crash.state == "fixed":
        good += [it.version for it in trials if not it.failed]
    later = [it for it in map(version_key, filter(None, good)) if last_bad and it > last_bad]
    exact = tuple(
        (history, it.first_fixed)
        for history, it in crash.bisections.items()
        if it.first_fixed and not it.skipped
    )
    return Fix(last_bad, min(later, default=None), exact)


def contradict(one: Fix, other: Fix) -> bool:
    """Return whether two crashes had different fixes, so that they cannot have one cause."""
    for early, late in ((one, other), (other, one)):
        if early.first_good and late.last_bad and early.first_good <= late.last_bad:
            return True
    theirs = dict(other.exact)
    return any(theirs.get(history, fixed) != fixed for history, fixed in one.exact)


def same_fix(crashes: Sequence[Crash]) -> Iterator[Clue]:
    """Yield the clues from fixing versions.

    One release fixes many bugs, so it joins only crashes of one function. A commit needs no more.
    """
    bisected = [crash for crash in crashes if crash.bisections]
    for fact, members in sharing(bisected, _specific_facts):
        yield Clue(ids(members), fact, Basis.FIX)
    for version, members in sharing(bisected, _releases):
        yield Clue(ids(members), f"were fixed in version {version}", Basis.RELEASE)


def _releases(crash: Crash) -> list[str]:
    return [fixed for history, fixed in fix_of(crash).exact if history.startswith(_RELEASES)]


def _specific_facts(crash: Crash) -> Iterator[str]:
    for history, fixed in fix_of(crash).exact:
        if not history.startswith(_RELEASES):
            yield f"were fixed by commit {fixed[:12]}"
        elif site := site_of(crash):
            yield f"begin in {site.place}, and were fixed in version {fixed}"
