"""The operations through which a program offers its nodes. One process has all of a cluster."""

from __future__ import annotations

import random
from typing import Final

from fuzzfarm.targets.toolkit.program.operations import NEW, Interface, Kind, Operation
from fuzzfarm.targets.toolkit.program.stand_ins import RemoteObject

_KEY: Final = {"key": Kind.TEXT}
NODE: Final = (
    Operation(
        "node.new",
        {
            "name": Kind.TEXT,
            "generation": Kind.NUMBER,
            "seed": Kind.NUMBER,
            "secret": Kind.BYTES,
            "peers": Kind.TEXTS,
        },
        "Make a node that knows the names of some peers. The generation grows with each restart. "
        "Take all random numbers from the seed, so that a failure repeats. The secret matters only "
        "to a node that authenticates its messages.",
    ),
    Operation(
        "node.tick",
        {},
        "Do one second's work. Return a list of messages, each a list of its receiver's name and "
        "its bytes.",
    ),
    Operation(
        "node.receive",
        {"sender": Kind.TEXT, "data": Kind.BYTES},
        "Handle a message. Return a list of messages, like tick.",
    ),
    Operation("node.members", {}, "Return a list of the names of the nodes that seem alive."),
    Operation("node.close", {}, "Release the node, which has been killed."),
    Operation(
        "node.leave", {}, "Announce a departure. Return a list of messages.", is_optional=True
    ),
    Operation(
        "node.set",
        _KEY | {"value": Kind.BYTES},
        "Write a key of the replicated map. Return a list of messages, or null.",
        is_optional=True,
    ),
    Operation(
        "node.get",
        _KEY,
        "Return a value of the map as bytes, or null.",
        is_optional=True,
        null_samples=("never-written",),
    ),
    Operation(
        "node.delete", _KEY, "Remove a key. Return a list of messages, or null.", is_optional=True
    ),
)


class Node(RemoteObject):
    """A node that reads the time of each request."""

    def __init__(
        self, name: str, seeds: list[str], generation: int, rng: random.Random, secret: bytes
    ) -> None:
        self._create(NEW, name, generation, rng.getrandbits(31), secret, seeds)

    def tick(self) -> object:
        """Return the messages to send."""
        return self._call("tick")

    def receive(self, data: bytes | str, sender: str) -> object:
        """Return the replies to a message. A node may have sent that as text."""
        return self._call("receive", sender, data.encode() if isinstance(data, str) else data)

    def members(self) -> object:
        """Return the names of the live nodes."""
        return self._call("members")

    def leave(self) -> object:
        """Return the last messages."""
        return self._call("leave")

    def set(self, key: str, value: bytes) -> object:
        """Write a key."""
        return self._call("set", key, value)

    def get(self, key: str) -> object:
        """Return a value, or None."""
        return self._call("get", key)

    def delete(self, key: str) -> object:
        """Remove a key."""
        return self._call("delete", key)

    def close(self) -> None:
        """Release the node."""
        self._close()


INTERFACES: Final = (Interface(NODE, Node, has_clock=True),)
