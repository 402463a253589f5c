"""The messages for the crash keys that the cluster checks pass around before raising them."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.oracles import Violation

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


def violation(key: str, detail: str) -> Violation:
    """Return a violation with this crash key and its message, which by default is the key."""
    message = f"gossip: {_MESSAGES[key]}" if key in _MESSAGES else key
    return Violation(message, detail, key=key)


def too_slow(goal: str, detail: str) -> Violation:
    """Return the violation for a goal of the suite `stress` that was not reached in time."""
    return Violation(
        f"gossip: {_GOALS[goal]} takes too long", detail, key=f"gossip: {goal} takes too long"
    )
