"""Runs one bisection: tries versions until the search is complete or the time is up."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Mapping

from fuzzfarm.harness.revisions.attempts import Attempt, OutOfTime, Verdict
from fuzzfarm.triage.bisect.search import NEWER, OLDER, Edge, Search, Try, hunt


@dataclasses.dataclass(frozen=True, slots=True)
class Course:
    """The state of one bisection: all version names, oldest first, and the verdicts so far.

    `start` is the position of the bad version where the search began, or None if none was found.
    """

    names: tuple[str, ...]
    start: int | None
    seen: Mapping[int, Attempt]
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

    def _search(self) -> Search:
        if self.start is None:
            raise ValueError("no version is known to be bad")
        return Search(len(self.names), self.start)

    def named(self, verdict: Verdict) -> list[str]:
        """Return the versions with this verdict, oldest first."""
        return [self.names[at] for at in sorted(self.seen) if self.seen[at].verdict is verdict]


def follow(
    names: tuple[str, ...],
    bad: str | None,
    good: str | None,
    look: Callable[[str], Attempt],
) -> Course:
    """Bisect `names` until the search is complete or `look` raises `OutOfTime`.

    The search starts at the version `bad`. If `bad` is None, it goes back from the newest version
    until one is bad. The version `good`, if given, is tried next.
    """
    seen: dict[int, Attempt] = {}

    def verdict(at: int) -> Verdict:
        if at not in seen:
            seen[at] = look(names[at])
        return seen[at].verdict

    def tries() -> list[Try]:
        return [(at, attempt.verdict) for at, attempt in seen.items()]

    start: int | None = None
    try:
        at: int | None = len(names) - 1 if bad is None else names.index(bad)
        newest = at or 0
        while at is not None and verdict(at) is not Verdict.BAD:
            at = hunt(len(names), newest, tries()) if bad is None else None
        start = at
        if start is None:
            return Course(names, None, seen, finished=True)
        if good is not None:
            verdict(names.index(good))
        search = Search(len(names), start)
        while (following := search.following(tries())) is not None:
            verdict(following)
    except OutOfTime:
        return Course(names, start, seen, finished=False)
    return Course(names, start, seen, finished=True)
