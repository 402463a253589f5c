"""The common form of all evidence: a clue is one fact that several crashes share."""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Callable, Hashable, Iterable, Iterator
from typing import TypeVar

from fuzzfarm.harness.crashes.crash import Crash

_Key = TypeVar("_Key", bound=Hashable)


@dataclasses.dataclass(frozen=True, slots=True)
class Clue:
    """A fact that holds for each of the crashes with these IDs, and suggests one cause."""

    crashes: frozenset[str]
    fact: str
    """The rest of a sentence whose subject is the crashes, such as "fail in one line of f"."""
    weight: float
    """The strength of the clue for each crash, compared with other clues. 0 joins no crashes."""
    least: int = 2
    """The number of crashes that must share the clue for it to mean anything."""


def sharing(
    crashes: Iterable[Crash], keys: Callable[[Crash], Iterable[_Key]]
) -> Iterator[tuple[_Key, list[Crash]]]:
    """Yield each key that several crashes have, with those crashes.

    Of the keys that exactly the same crashes have, only the first is yielded.
    """
    having: dict[_Key, list[Crash]] = collections.defaultdict(list)
    for crash in crashes:
        for key in dict.fromkeys(keys(crash)):
            having[key].append(crash)
    seen = set()
    for key, members in having.items():
        if len(members) > 1 and (names := ids(members)) not in seen:
            seen.add(names)
            yield key, members


def ids(crashes: Iterable[Crash]) -> frozenset[str]:
    """Return the IDs of crashes."""
    return frozenset(crash.id for crash in crashes)
