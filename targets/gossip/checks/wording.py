"""The violations of the cluster checks, with their messages and the outcomes that they owe."""

from __future__ import annotations

import dataclasses
import functools
from typing import Final

from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Owed


@dataclasses.dataclass(frozen=True)
class SameViews(Owed):
    """The running members, and no others, in the view of every node."""


@dataclasses.dataclass(frozen=True)
class NoStranger(SameViews):
    """Views without the node that has the wrong secret."""


@dataclasses.dataclass(frozen=True)
class SameValues(Owed):
    """One of the latest writes of each key on every node."""


problem: Final = functools.partial(Violation, check="gossip", owed=Owed())
wrong_view: Final = functools.partial(problem, owed=SameViews())
wrong_value: Final = functools.partial(problem, owed=SameValues())

ENTRIES_STAY: Final = "gossip: entries of a member that is gone stay"
KEY_DIFFERS: Final = "gossip: a key differs between members for good"
STRANGER_JOINS: Final = "gossip: somebody takes part who does not know the secret"
_MESSAGES: Final = {
    ENTRIES_STAY: "the entries of a dead member are still readable",
    KEY_DIFFERS: "members never agree on the value of a key",
    STRANGER_JOINS: "a node with the wrong secret is accepted as a member",
    "gossip: a member that is gone counts as there": "a stopped member is considered alive",
    "gossip: a member that is there counts as gone": "a running member is considered dead",
    "gossip: a member says goodbye, and stays": "a member keeps running after it has left",
    "gossip: who said goodbye counts as lost": (
        "a member that left gracefully is reported as failed"
    ),
    "gossip: a member ends by itself": "a member exits unexpectedly",
}
_GOALS: Final = {
    "agreeing who is there": "agreeing on the membership",
    "telling an entry": "replicating an entry",
    "noticing a death": "detecting a crashed node",
    "agreeing behind churn": "agreeing on the membership after churn",
    "telling entries": "replicating entries",
    "telling many entries": "replicating many entries",
}
"""The message text for each goal that a scenario waits for, by its text in crash keys."""


def violation(key: str, detail: str, owed: Owed | None = None) -> Violation:
    """Return a violation with this crash key and its message, which by default is the key."""
    if key not in _MESSAGES:
        return Violation(key, detail, owed=owed)
    return Violation(_MESSAGES[key], detail, check="gossip", key=key, owed=owed)


def description_of(error: Violation) -> str:
    """Return the text of a violation without the name of the check."""
    return f"{error.symptom}: {error.detail}" if error.detail else error.symptom


def too_slow(goal: str, detail: str) -> Violation:
    """Return the violation for a goal of the suite `stress` that was not reached in time."""
    return Violation(
        f"gossip: {_GOALS[goal]} takes too long", detail, key=f"gossip: {goal} takes too long"
    )
