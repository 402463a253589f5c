"""The messages for the crash keys that the cluster checks pass around before raising them."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.oracles import Violation

_MESSAGES: Final = {
    "gossip: a key differs between members for good": "members never agree on the value of a key",
    "gossip: somebody takes part who does not know the secret": (
        "a node with the wrong secret is accepted as a member"
    ),
    "gossip: a member that is gone counts as there": "a stopped member is considered alive",
    "gossip: a member that is there counts as gone": "a running member is considered dead",
    "gossip: a member says goodbye, and stays": "a member keeps running after it has left",
    "gossip: who said goodbye counts as lost": (
        "a member that left gracefully is reported as failed"
    ),
    "gossip: a member ends by itself": "a member exits unexpectedly",
}


def violation(key: str, detail: str) -> Violation:
    """Return a violation with this crash key and its message, which by default is the key."""
    message = f"gossip: {_MESSAGES[key]}" if key in _MESSAGES else key
    return Violation(message, detail, key=key)
