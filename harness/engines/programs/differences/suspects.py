"""The programs that have differed once, in the order in which they deserve a closer look."""

from __future__ import annotations

import collections
import difflib
import math
import re
from typing import Any, Final

from fuzzfarm.harness.engines.programs.differences.batches import Executed
from fuzzfarm.targets.frontends.pyfunction.oracles.values import SHOWN, common_length
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import DIRECTIONS, Difference

MOST_WAITING: Final = 1500
MOST_TRIES: Final = 60
"""The number of looks at one kind of difference of one callable, unless it runs other lines."""
MOST_EXPECTED: Final = 6
"""The number of alike calls of edited tests that are looked at first. Some may be unchecked."""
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
            is_elsewhere = self._tries[*key, "expected"] <= MOST_EXPECTED
        if is_elsewhere:
            self._urgent.append(executed)
        elif self._tries[key[:3]] < MOST_TRIES and executed.data not in self._taken:
            if len(self._waiting) >= MOST_WAITING and key not in self._waiting:
                for worst in sorted(self._waiting, key=self._rank)[MOST_WAITING // 2 :]:
                    del self._waiting[worst]
            earlier = self._waiting.setdefault(key, executed)
            self._waiting[key] = min(
                earlier, executed, key=lambda suspect: (len(suspect.data), suspect.data)
            )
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
    _, old, new = difference.mismatch
    if type(old) is type(new):
        if type(old) is list:
            return "longer" if len(new) > len(old) else "shorter"
        if type(old) is str:
            return _of_texts(old, new)
        if type(old) is bytes:
            return _of_texts(old.decode("latin-1"), new.decode("latin-1"))
        if type(old) is int:
            return _of_numbers(old, new)
        if type(old) is tuple and old[0] == new[0] == SHOWN:  # floats or booleans
            return _of_numbers(_number(old[1]), _number(new[1]))
    return " ".join(node[0] if type(node) is tuple else type(node).__name__ for node in (old, new))


def _number(text: str) -> float:
    return float({"False": "0", "True": "1"}.get(text, text))


def _of_numbers(old: float, new: float) -> str:
    shape = "more" if new > old else "less"
    if (old > 0, old < 0) != (new > 0, new < 0):
        return f"{shape} sign"
    return shape


def _of_texts(old: str, new: str) -> str:
    start = common_length(old, new)
    end = common_length(old[start:][::-1], new[start:][::-1])
    # Matching takes quadratic time, so only the beginning of a long edit counts.
    old, new = old[start : len(old) - end][:60], new[start : len(new) - end][:60]
    edits, matcher = set(), difflib.SequenceMatcher(None, old, new)
    for tag, old_start, old_end, new_start, new_end in matcher.get_opcodes():
        if tag != "equal":
            edits.add(_WORD.sub("a", f"{old[old_start:old_end]}>{new[new_start:new_end]}")[:12])
    return " ".join(sorted(edits)[:3])
