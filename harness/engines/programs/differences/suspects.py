"""The programs that have differed once, in the order in which they deserve a closer look."""

from __future__ import annotations

import collections
import difflib
import math
import re
from typing import Any, Final

from fuzzfarm.harness.engines.programs.differences.batches import Executed
from fuzzfarm.targets.frontends.pyfunction.oracles.values import common_length
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import DIRECTIONS, Difference

MOST_WAITING: Final = 1500
MOST_TRIES: Final = 60
"""The number of looks at one kind of difference of one callable, unless it runs other lines."""
NOVEL: Final = 6
"""The rank below which a program is looked at soon."""
_WORD: Final = re.compile(r"[^\W_]+")


class Suspects:
    """A queue that prefers what is unlike all that has been looked at.

    An intended change may alter every result, and must not hide a rare regression.
    """

    def __init__(self) -> None:
        self._waiting: dict[tuple[object, ...], Executed] = {}
        self._tries: collections.Counter[tuple[object, ...]] = collections.Counter()
        self._points: dict[tuple[str, str], set[int]] = collections.defaultdict(set)
        self._best, self._taken = math.inf, set[bytes]()
        self._urgent: collections.deque[Executed] = collections.deque()

    def __bool__(self) -> bool:
        return bool(self._waiting or self._urgent)

    def has_novel(self) -> bool:
        """Return whether a waiting program is of a kind that has had few looks."""
        return bool(self._urgent) or self._best < NOVEL

    def unexamined(self) -> int:
        """Return the number of waiting programs whose callable has had no look for their kind."""
        return len(self._urgent) + sum(not self._tries[key[:3]] for key in self._waiting)

    def take_unexamined(self) -> Executed:
        """Remove and return one of the programs that `unexamined` counts."""
        if self._urgent:
            return self._urgent.popleft()
        return self._take(
            min((key for key in self._waiting if not self._tries[key[:3]]), key=self._rank)
        )

    def add(self, executed: Executed, difference: Difference) -> None:
        """Keep a program, unless a smaller one that has differed alike is waiting."""
        kind = difference.direction, difference.message
        key = (*kind, executed.name, shape_of(difference))
        is_elsewhere = not self._points[kind].issuperset(executed.points or ())
        self._points[kind].update(executed.points or ())
        if executed.is_expected:
            self._tries[*key, "expected"] += 1
            is_elsewhere = self._tries[*key, "expected"] <= 2
        if is_elsewhere:
            self._urgent.append(executed)
        elif self._tries[key[:3]] < MOST_TRIES and executed.data not in self._taken:
            if len(self._waiting) >= MOST_WAITING and key not in self._waiting:
                for worst in sorted(self._waiting, key=self._rank)[MOST_WAITING // 2 :]:
                    del self._waiting[worst]
            rival = self._waiting.setdefault(key, executed)
            self._waiting[key] = min(rival, executed, key=lambda it: (len(it.data), it.data))
            self._best = min(self._best, self._rank(key))

    def take(self) -> Executed:
        """Remove and return the most promising program."""
        self._tries[()] += 1
        if self._urgent and (self._tries[()] % 2 or not self._waiting):
            return self._urgent.popleft()
        return self._take(min(self._waiting, key=self._rank))

    def _take(self, key: tuple[object, ...]) -> Executed:
        self._tries.update((key[:2], key[:3], key))
        executed = self._waiting.pop(key)
        self._taken.add(executed.data)
        self._best = min(map(self._rank, self._waiting), default=math.inf)
        return executed

    def distrust(self, name: str) -> None:
        """Note that a difference of a callable has not repeated, or had invalid arguments."""
        self._tries[(name,)] += 1

    def _rank(self, key: tuple[Any, ...]) -> float:
        tries = self._tries
        looks = tries[key[:2]] / 4 + tries[key[:3]] + 4 * tries[key] + tries[key[2:3]]
        return looks + DIRECTIONS.index(key[0]) / 20


def shape_of(difference: Difference) -> str:
    """Return the edit between two values, without their letters and digits."""
    if difference.mismatch is None:
        return ""
    _, one, other = difference.mismatch
    if type(one) is type(other) is int:
        return "more" if other > one else "less"
    if type(one) is type(other) is list:
        return "longer" if len(other) > len(one) else "shorter"
    if not (type(one) is type(other) and isinstance(one, str | bytes)):
        return " ".join(it[0] if type(it) is tuple else type(it).__name__ for it in (one, other))
    old, new = (it.decode("latin-1") if isinstance(it, bytes) else it for it in (one, other))
    start = common_length(old, new)
    end = common_length(old[start:][::-1], new[start:][::-1])
    old, new = old[start : len(old) - end][:60], new[start : len(new) - end][:60]
    edits = (
        _WORD.sub("a", f"{old[a:b]}>{new[c:d]}")[:12]
        for tag, a, b, c, d in difflib.SequenceMatcher(None, old, new).get_opcodes()
        if tag != "equal"
    )
    return " ".join(sorted(set(edits))[:3])
