"""Runs a node in a real process, with the system clock, a real disk and a log of its role
changes."""

from __future__ import annotations

import dataclasses
import logging
import pathlib
import random
import time
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.sqlite_cluster.reference.node import Node

LOG: Final = logging.getLogger("node")
BEGINS: Final = "begins a run"
"""The end of the first line that each process logs."""


@dataclasses.dataclass(slots=True)
class Machine:
    """The real host of a node, with the node's own address."""

    name: str
    address: str
    folder: pathlib.Path
    random: random.Random = dataclasses.field(default_factory=random.Random)

    def time(self) -> float:
        """Return the seconds since 1970."""
        return time.time()

    def monotonic(self) -> float:
        """Return the seconds of a monotonic clock."""
        return time.monotonic()


class Member(Node):
    """A node that logs each role change.

    It logs `stop ROLE`, then `start ROLE in epoch NUMBER`, and `healthy ROLE` once it has applied
    an entry of that epoch.
    """

    def __init__(self, machine: Machine, peers: Mapping[str, str], *, founds: bool) -> None:
        self.name = machine.name
        self.peers = dict(sorted(peers.items()))
        """The address of each node, by name."""
        self._role = ""
        self._is_healthy = False
        super().__init__(machine, peers, founds=founds)

    @property
    def role(self) -> str:
        """The node's role: `primary` or `replica`."""
        return self._role

    @role.setter
    def role(self, role: str) -> None:
        # Every assignment is logged, so that a redundant role change is visible.
        if self._role:
            LOG.info("stop %s", self._role)
        self._role, self._is_healthy = role, False
        LOG.info("start %s in epoch %d", role, self.database.epoch)

    async def _tick(self) -> None:
        await super()._tick()
        database = self.database
        last = database.log[database.applied - 1].epoch if database.applied else None
        if last == database.epoch and not self._is_healthy:
            self._is_healthy = True
            LOG.info("healthy %s", self._role)
