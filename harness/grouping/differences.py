"""Finds violations that show the same difference between the expected and the actual value."""

from __future__ import annotations

import collections
import re
from collections.abc import Sequence

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.grouping.clues import Clue

_VALUES = re.compile(r"\n  expected: (.*)\n  actual:   (.*)")
_ERROR = re.compile(r"\w*(?:Error|Exception)\(b?(['\"])(.*)\1\)")


def is_wording(failure: Failure) -> bool:
    """Return whether the subject and the oracle both report an error, in different words."""
    found = _VALUES.search(failure.message) if failure.kind == "oracle" else None
    return found is not None and all(map(_ERROR.fullmatch, found.groups()))


def same_difference(crashes: Sequence[Crash]) -> list[Clue]:
    """Return a clue for each difference that violations show."""
    sharing = collections.defaultdict(set)
    for crash in crashes:
        found = _VALUES.search(crash.example.failure.message)
        if found and any(map(_ERROR.fullmatch, found.groups())):
            sides = (it if _ERROR.fullmatch(it) else "a value" for it in found.groups())
            sharing[tuple(sides)].add(crash.id)
    return [
        Clue(frozenset(ids), f"give {actual} instead of {expected}")
        for (expected, actual), ids in sharing.items()
    ]
