"""The rules for stores and servers."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import DECLARED, Rule, Severity

_COMMANDS: Final = "the Redis commands of the same names"
_REFERENCE: Final = "the reference of Redis commands"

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

REPLIES: Final = Rule("replies", "A command has the reply and the effect of Redis.", _REFERENCE)
ACCEPTS: Final = Rule("accepts", "A valid command gets no error.", _REFERENCE)
REJECTS: Final = Rule("rejects", "A command that cannot be applied gets an error.", _REFERENCE)
REJECTS_MALFORMED: Final = Rule(
    "rejects-malformed", "Invalid arguments get an error.", _REFERENCE, Severity.LENIENCY
)
ATOMIC: Final = Rule(
    "atomic", "Concurrent commands take effect one after another.", "linearizability"
)
OF_OTHERS: Final = (REPLIES, ACCEPTS, REJECTS, REJECTS_MALFORMED, ATOMIC)
"""The rules that do not apply to the user's function or class."""
