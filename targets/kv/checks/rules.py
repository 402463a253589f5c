"""The rules for every store in this process."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import DECLARED, Rule, Severity

_COMMANDS: Final = "the Redis commands of the same names"

ANSWERS: Final = Rule(
    "answers", "Each call answers as a dictionary with deadlines would.", _COMMANDS
)
HAS_ROOM: Final = Rule(
    "has-room",
    "A write is not rejected if a new store takes twice as much data.",
    "the resource bounds of this target",
)
CAPACITY: Final = Rule(
    "capacity",
    "A store holds no more keys than its capacity.",
    DECLARED,
    Severity.RESOURCES,
    needs=("capacity",),
)
