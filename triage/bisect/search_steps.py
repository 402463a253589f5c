"""Runs one bisection: tries versions until the search is complete or the time is up."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Mapping

from fuzzfarm.harness.revisions.attempts import OutOfTime, VersionAttempt, VersionVerdict
from fuzzfarm.triage.bisect.search import NEWER, OLDER, Edge, Try, VersionSearch, hunt


@dataclasses.dataclass(frozen=True, slots=True)
class BisectionState:
    """The state of one bisection: all version names, oldest first, and the verdicts so far.

    `start` is the position of the bad version where the search began, or None if none was found.
    """

    names: tuple[str, ...]
    start: int | None
    seen: Mapping[int, VersionAttempt]
    finished: bool

    @property
    def tries(self) -> list[Try]:
        """The position and verdict of each tried version, in the order of trying."""
        return [(at, attempt.verdict) for at, attempt in self.seen.items()]

    @property
    def older(self) -> Edge:
        """The boundary at which the bug appeared. Raises ValueError if no version is bad."""
        return self._search().edge(self.tries, OLDER)

    @property
    def newer(self) -> Edge:
        """The boundary at which the bug was fixed. Raises ValueError if no version is bad."""
        return self._search().edge(self.tries, NEWER)

    def _search(self) -> VersionSearch:
        if self.start is None:
            raise ValueError("no version is known to be bad")
        return VersionSearch(len(self.names), self.start)

    def named(self, verdict: VersionVerdict) -> list[str]:
        """Return the versions with this verdict, oldest first."""
        return [self.names[at] for at in sorted(self.seen) if self.seen[at].verdict is verdict]


def follow(
    names: tuple[str, ...],
    bad: str | None,
    good: str | None,
    look: Callable[[str], VersionAttempt],
) -> BisectionState:
    """Bisect `names` until the search is complete or `look` raises `OutOfTime`.

    The search starts at the version `bad`. If `bad` is None, it goes back from the newest version
    until one is bad. The version `good`, if given, is tried next.
    """
    seen: dict[int, VersionAttempt] = {}

    def verdict(at: int) -> VersionVerdict:
        if at not in seen:
            seen[at] = look(names[at])
        return seen[at].verdict

    def tries() -> list[Try]:
        return [(at, attempt.verdict) for at, attempt in seen.items()]

    start: int | None = None
    try:
        at: int | None = len(names) - 1 if bad is None else names.index(bad)
        newest = at or 0
        while at is not None and verdict(at) is not VersionVerdict.BAD:
            at = hunt(len(names), newest, tries()) if bad is None else None
        start = at
        if start is None:
            return BisectionState(names, None, seen, finished=True)
        if good is not None:
            verdict(names.index(good))
        search = VersionSearch(len(names), start)
        while (following := search.following(tries())) is not None:
            verdict(following)
    except OutOfTime:
        return BisectionState(names, start, seen, finished=False)
    return BisectionState(names, start, seen, finished=True)
