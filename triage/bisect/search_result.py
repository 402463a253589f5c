"""Formats the result of a bisection as text, as JSON, and as the record stored with the crash."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator
from typing import Any

from fuzzfarm.harness.crashes.crash import Bisection
from fuzzfarm.harness.revisions.attempts import VersionVerdict
from fuzzfarm.triage.bisect.search import Edge
from fuzzfarm.triage.bisect.search_steps import BisectionState

LISTED = 6
"""The most versions that are listed one by one; a longer range is shown by its first and last."""
REASONS = 5
"""The most distinct notes about versions that are printed."""
MAX_NOTE = 240
"""The maximum length of a note, in characters."""


@dataclasses.dataclass(frozen=True, slots=True)
class BisectionAnswer:
    """The result of a search that found a bad version. `written` formats a version's name."""

    course: BisectionState
    noun: str
    """A description of the searched versions, such as `versions of hiredis`."""
    written: Callable[[str], str] = str

    def line(self) -> str:
        """Return the summary, such as `first bad 3.0.0 (last good 2.4.0); not fixed in 3.2.0`."""
        return f"{self._introduced()}; {self._fixed()}"

    def lines(self) -> Iterator[str]:
        """Yield lines that list the tried versions and the notes about them."""
        seen = self.course.seen
        skipped = self.course.named(VersionVerdict.SKIP)
        yield (
            f"{len(seen)} of {len(self.course.names)} {self.noun} tried"
            + (f", {len(skipped)} of them skipped" if skipped else "")
        )
        for verdict in (VersionVerdict.BAD, VersionVerdict.GOOD):
            names = [self.written(name).partition(" ")[0] for name in self.course.named(verdict)]
            if names:
                yield f"{verdict}: {', '.join(names)}"
        notes = [(at, attempt.note) for at, attempt in sorted(seen.items()) if attempt.note]
        groups: dict[str, list[int]] = {}
        for at, note in notes:
            alike = note.replace(self.course.names[at], "")
            groups.setdefault(f"{seen[at].verdict} {alike}", []).append(at)
        for positions in list(groups.values())[-REASONS:]:
            last = seen[positions[-1]]
            skip = "skipped " if last.verdict is VersionVerdict.SKIP else ""
            yield f"{skip}{self._range(positions)}: {shortened(last.note)}"

    def fact(self, time_s: float) -> Bisection:
        """Return the record that is stored with the crash.

        If no older good version was found, the first bad version is known only if it is the oldest.
        """
        older, newer = self.course.older, self.course.newer
        name = self.course.names
        first_known = older.good is not None or older.bad == 0
        return Bisection(
            time_s=time_s,
            last_good=None if older.good is None else name[older.good],
            first_bad=name[older.bad] if first_known else None,
            last_bad=name[newer.bad],
            first_fixed=None if newer.good is None else name[newer.good],
            skipped=tuple(self.course.named(VersionVerdict.SKIP)),
        )

    def record(self, time_s: float) -> dict[str, Any]:
        """Return the result and all tried versions as plain values for JSON.

        `first_bad_one_of` and `first_fixed_one_of` list the candidates, of which there are several
        if versions in between are untestable.
        """
        names, older, newer = self.course.names, self.course.older, self.course.newer
        return {
            **dataclasses.asdict(self.fact(time_s)),
            "first_bad_one_of": _candidates(names, older, older.bad),
            "first_fixed_one_of": _candidates(names, newer, newer.good),
            "finished": self.course.finished,
            "versions": len(names),
            "tried": [
                {"version": names[at], "verdict": attempt.verdict.value, "note": attempt.note}
                for at, attempt in self.course.seen.items()
            ],
        }

    def _introduced(self) -> str:
        edge = self.course.older
        bad = self._name(edge.bad)
        if edge.good is None:
            if edge.bad == 0:
                return f"bad since {bad}, the oldest version"
            return f"bad at least since {bad}: {self._rest(edge, 'older')}"
        good = self._name(edge.good)
        if not edge.between:
            return f"first bad {bad} (last good {good})"
        if self._open(edge):
            return f"first bad after {good}, at {bad} at the latest"
        return f"first bad is one of {self._range([*edge.between, edge.bad])} (last good {good})"

    def _fixed(self) -> str:
        edge = self.course.newer
        bad = self._name(edge.bad)
        if edge.good is None:
            if edge.bad == len(self.course.names) - 1:
                return f"not fixed in {bad}, the newest version"
            return f"not fixed in {bad}: {self._rest(edge, 'newer')}"
        good = self._name(edge.good)
        if not edge.between:
            return f"fixed in {good} (last bad {bad})"
        if self._open(edge):
            return f"fixed after {bad}, in {good} at the latest"
        return f"fixed in one of {self._range([*edge.between, edge.good])} (last bad {bad})"

    def _open(self, edge: Edge) -> bool:
        """Return whether a version between the bad and the good one was never tried."""
        return any(at not in self.course.seen for at in edge.between)

    def _rest(self, edge: Edge, which: str) -> str:
        tried = any(at in self.course.seen for at in edge.between)
        return f"{which} versions {'cannot be' if tried else 'were not'} tested"

    def _range(self, positions: list[int]) -> str:
        positions = sorted(positions)
        if len(positions) <= LISTED:
            return ", ".join(self._name(at) for at in positions)
        ends = f"from {self._name(positions[0])} to {self._name(positions[-1])}"
        return f"{len(positions)} {self.noun} {ends}"

    def _name(self, at: int) -> str:
        return self.written(self.course.names[at])


def shortened(note: str) -> str:
    """Return the note, cut to `MAX_NOTE` characters."""
    return note if len(note) <= MAX_NOTE else f"{note[: MAX_NOTE - 1]}…"


def _candidates(names: tuple[str, ...], edge: Edge, end: int | None) -> list[str]:
    if edge.good is None or end is None:
        return []
    return [names[at] for at in sorted({*edge.between, end})]
