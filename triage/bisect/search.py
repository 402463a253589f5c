"""The bisection algorithm: chooses the next version to try and derives the result. It does no I/O.

Versions are list positions, oldest first. From a bad version, the search moves outwards in doubling
steps until it finds a good version on each side, and then bisects the range between them. A version
that cannot be tested is skipped, as with `git bisect skip`, and its neighbours are tried instead.
"""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Sequence
from typing import Literal

from fuzzfarm.harness.revisions.attempts import VersionVerdict

PATIENCE = 8
"""The number of skipped versions beyond a bad one after which the search gives up on that side."""
Side = Literal[-1, 1]
OLDER: Side = -1
NEWER: Side = 1

Try = tuple[int, VersionVerdict]
"""A version's position and its verdict."""


@dataclasses.dataclass(frozen=True, slots=True)
class Edge:
    """The result of the search on one side of a bad version, as positions.

    `good` is the nearest good version, or None if none is known. `bad` is the outermost bad version
    before it. `between` holds the skipped or untried versions beyond `bad` and before `good`.
    """

    bad: int
    good: int | None
    between: tuple[int, ...]


@dataclasses.dataclass(frozen=True, slots=True)
class VersionSearch:
    """A search over `count` versions, of which the one at position `start` is bad."""

    count: int
    start: int
    patience: int = PATIENCE

    def following(self, tries: Sequence[Try]) -> int | None:
        """Return the position to try after `tries`, or None if the search is complete.

        The newest version is tried first, then the rest of the newer side, then the older side.
        """
        sides: tuple[Side, Side] = (NEWER, OLDER)
        for side in sides:
            lane = self._lane(tries, side)
            distance = lane.following()
            if distance is not None:
                return self.start + side * distance
        return None

    def edge(self, tries: Sequence[Try], side: Side) -> Edge:
        """Return what `tries` prove about one side, `OLDER` or `NEWER`."""
        lane = self._lane(tries, side)
        end = lane.length + 1 if lane.good is None else lane.good
        between = (self.start + side * distance for distance in range(lane.bad + 1, end))
        good = None if lane.good is None else self.start + side * lane.good
        return Edge(self.start + side * lane.bad, good, tuple(between))

    def _lane(self, tries: Sequence[Try], side: Side) -> _Lane:
        length = self.start if side == OLDER else self.count - 1 - self.start
        mine = [(side * (at - self.start), verdict) for at, verdict in tries]
        seen = {distance: verdict for distance, verdict in mine if 0 < distance <= length}
        goods = [distance for distance, verdict in seen.items() if verdict is VersionVerdict.GOOD]
        good = min(goods, default=None)
        bads = [
            distance
            for distance, verdict in seen.items()
            if verdict is VersionVerdict.BAD and (good is None or distance < good)
        ]
        return _Lane(length, seen, max(bads, default=0), good, self.patience, side == NEWER)


@dataclasses.dataclass(frozen=True, slots=True)
class _Lane:
    """One side of the search. Versions are given as distances from the bad start, which is 0.

    With `ends_first`, the far end is tried before the rest, to see whether the bug is fixed at all.
    """

    length: int
    seen: dict[int, VersionVerdict]
    bad: int
    good: int | None
    patience: int
    ends_first: bool

    def following(self) -> int | None:
        end = self.length if self.good is None else self.good - 1
        rest = [at for at in range(self.bad + 1, end + 1) if at not in self.seen]
        if not rest:
            return None
        if self.good is None:
            return self._outwards(rest)
        reach = max(1, 2 * self.bad)
        skips = self._skips_in_a_row()
        if skips == 0:
            wanted = min(reach, rest[(len(rest) - 1) // 2])
            return max((at for at in rest if at <= wanted), default=rest[0])
        return _spread([at for at in rest if at <= reach << skips] or rest, skips)

    def _outwards(self, rest: list[int]) -> int | None:
        """Return the next distance to try while no good version is known on this side."""
        beyond = [at for at, verdict in self.seen.items() if verdict is VersionVerdict.SKIP]
        beyond = [at for at in beyond if at > self.bad]
        if self.ends_first:
            last = next(
                (
                    at
                    for at in range(self.length, 0, -1)
                    if self.seen.get(at) is not VersionVerdict.SKIP
                ),
                0,
            )
            if last == self.bad:
                return None
            if len(beyond) < self.patience:
                return last
        reach = max(1, 2 * self.bad)
        # Usually all versions before a certain one are untestable, so look for that boundary.
        wall = min(beyond, default=None)
        if wall is None:
            return max((at for at in rest if at <= reach), default=rest[0])
        near = [at for at in rest if at < wall]
        if near:
            return near[(len(near) - 1) // 2]
        if len(beyond) >= self.patience:
            return None
        skips = self._skips_in_a_row()
        return next((at for at in rest if at >= self.bad + (1 << skips)), _spread(rest, skips))

    def _skips_in_a_row(self) -> int:
        """Return how many of the latest tries between the bad and the good version were skips."""
        count = 0
        for at, verdict in reversed(self.seen.items()):
            if verdict is not VersionVerdict.SKIP:
                break
            count += at > self.bad and (self.good is None or at < self.good)
        return count


def _spread(positions: list[int], number: int) -> int:
    """Return the element at the `number`-th fraction of 1/2, 1/4, 3/4, 1/8 and so on.

    Tries are spread like this because untestable versions come in clusters.
    """
    fraction, weight = 0.0, 0.5
    while number:
        fraction += weight * (number & 1)
        number >>= 1
        weight /= 2
    return positions[int(fraction * len(positions))]


def hunt(count: int, start: int, tries: Sequence[Try]) -> int | None:
    """Return the next position to try while no version is known to be bad, or None to give up.

    The search goes back from `start` in doubling steps and then tries the middle of the widest
    gaps. It makes O(log count) tries in total.
    """
    tried = {at for at, _ in tries}
    step = 1
    while start - step > 0:
        if start - step not in tried:
            return start - step
        step *= 2
    if start > 0 and 0 not in tried:
        return 0
    if len(tried) > 3 * count.bit_length():
        return None
    positions = sorted(tried | {start})
    gaps = [(b - a, -a) for a, b in itertools.pairwise(positions) if b - a > 1]
    if not gaps:
        return None
    width, before = max(gaps)
    return -before + width // 2
