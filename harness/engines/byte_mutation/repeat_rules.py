"""Learns which byte strings distinguish the inputs that repeat a failure from those that pass."""

from __future__ import annotations

import collections
import dataclasses
import heapq
from collections.abc import Sequence
from typing import Final

END_BYTES: Final = 128
"""The number of bytes at each end of an input that a rule looks at."""
MOST_PARTS: Final = 3
CANDIDATES: Final = 96
"""The number of byte strings that are tried for a rule."""
SUPPORT: Final = 3
"""The number of failing inputs that a rule must match."""
_LENGTHS: Final = (1, 2, 3, 5)


@dataclasses.dataclass(slots=True)
class RepeatRule:
    """Byte strings that together predict a known failure, and the record of that prediction."""

    parts: tuple[bytes, ...]
    tried: int = 0
    confirmed: int = 0

    def matches(self, text: bytes) -> bool:
        """Return whether a result of `outline` has all parts."""
        return self.parts[0] in text and all(part in text for part in self.parts[1:])

    @property
    def is_refuted(self) -> bool:
        """Whether so many matching inputs have passed that the rule hides working code."""
        return self.tried > 8 + 4 * self.confirmed


def outline(data: bytes) -> bytes:
    """Return the ends of an input between markers, so that a rule can refer to its first byte."""
    if len(data) > 2 * END_BYTES:
        data = data[:END_BYTES] + data[-END_BYTES:]
    return b"\xf5%b\xf6" % data


# A failure that depends on a count or on a number's value gets no rule.
def learn(failing: Sequence[bytes], passing: Sequence[bytes]) -> RepeatRule | None:
    """Return a rule that matches many failing outlines and hardly any passing one, or None.

    >>> learn([b"a{{b", b"{{", b"x{{{"], [b"{a}", b"b{", b"x"]).parts
    (b'{{',)
    """
    counts = collections.Counter(
        part
        for text in failing
        for part in {text[at : at + size] for size in _LENGTHS for at in range(len(text))}
    )
    # The order must not depend on that of a set, which differs between processes.
    common = [(count, part) for part, count in counts.items() if count >= SUPPORT]
    ranked = heapq.nlargest(CANDIDATES, common, key=lambda it: (it[0], -len(it[1]), it[1]))
    tolerated = len(passing) // 128
    parts: list[bytes] = []

    def merit(part: bytes) -> float:
        hits = sum(part in text for text in failing)
        misses = sum(part in text for text in passing)
        return hits * hits / (hits + misses + 1) if hits >= SUPPORT else 0.0

    while ranked and len(parts) < MOST_PARTS:
        # Of equally good parts, the longest hides the fewest other inputs.
        best = max((part for _, part in ranked), key=lambda part: (merit(part), len(part)))
        if best in parts or not merit(best):
            return None
        parts.append(best)
        failing = [text for text in failing if best in text]
        passing = [text for text in passing if best in text]
        if len(passing) <= tolerated:
            return RepeatRule(tuple(parts))
    return None
