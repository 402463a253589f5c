"""The operations through which a program offers its nodes. One process has all of a cluster."""

from __future__ import annotations

import random
from typing import Final

from fuzzfarm.targets.gossip.checks.operation_table import METHODS
from fuzzfarm.targets.kit.operation_table import requests
from fuzzfarm.targets.toolkit.program.operations import NEW, Interface, Kind, Operation
from fuzzfarm.targets.toolkit.program.stand_ins import RemoteObject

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
    *requests("node", METHODS.values()),
)


class Node(RemoteObject):
    """A node that reads the time of each request."""

    def __init__(
        self, name: str, seeds: list[str], generation: int, rng: random.Random, secret: bytes
    ) -> None:
        self._create(NEW, name, generation, rng.getrandbits(31), secret, seeds)

    def receive(self, data: bytes | str, sender: str) -> object:
        """Return the replies to a message. A node may have sent that as text."""
        return self._call("receive", sender, data.encode() if isinstance(data, str) else data)

    def set(self, key: str, value: bytes) -> object:
        """Write a key. The type hint makes the adapter pass bytes."""
        return self._call("set", key, value)

    def close(self) -> None:
        """Release the node."""
        self._close()


INTERFACES: Final = (Interface(NODE, Node, has_clock=True),)
