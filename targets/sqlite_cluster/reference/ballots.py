"""Exchanges candidacies and votes as entries in the gossip store.

Each key has a single writer, so conflicts are never resolved by clocks. An entry may arrive late,
or again after a restart. That is safe because each entry names its epoch, and each voter stores its
vote on disk.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
from collections.abc import Callable, Iterable
from typing import Final, NamedTuple

from fuzzfarm.targets.gossip.reference import node as gossip

STANDS: Final = "sqlite:stands:{candidate}"
"""The key of a candidacy, whose value is the epoch and the end of the candidate's log as JSON."""
VOTE: Final = "sqlite:vote:{voter}:{candidate}"
"""The key of a vote, whose value is the epoch of that vote."""
COUNT_S: Final = 3.0
"""The number of seconds for which a candidate waits for votes."""


class Candidacy(NamedTuple):
    """A node's request to become the primary of an epoch."""

    name: str
    epoch: int
    last: tuple[int, int]
    """The epoch and index of the last entry in the candidate's log."""


class Ballots:
    """The election state of the node `name`.

    `decide` returns whether that node votes for a candidate.
    """

    def __init__(
        self,
        node: gossip.Node,
        name: str,
        others: Iterable[str],
        decide: Callable[[Candidacy], bool],
    ) -> None:
        self._node = node
        self._name = name
        self._seen: dict[str, bytes] = dict.fromkeys(others, b"")
        """The last candidacy of each other node that has been processed."""
        self._decide = decide
        self._news = asyncio.Event()
        node.subscribe(self._look)

    async def wins(self, epoch: int, last: tuple[int, int], enough: int) -> bool:
        """Run for election in an epoch.

        Return whether `enough` votes, including the node's own, arrive in time.
        """
        key = STANDS.format(candidate=self._name)
        self._node.store.set(key, json.dumps([epoch, *last]).encode())
        self._node.spread()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(COUNT_S):
                while self._votes(epoch) < enough:
                    self._news.clear()
                    await self._news.wait()
        self._node.store.delete(key)
        return self._votes(epoch) >= enough

    def _votes(self, epoch: int) -> int:
        keys = [VOTE.format(voter=voter, candidate=self._name) for voter in self._seen]
        return 1 + sum(self._node.store.get(key) == b"%d" % epoch for key in keys)

    def _look(self) -> None:
        """Process each new candidacy, and publish a vote if `decide` grants one."""
        self._news.set()
        for name, seen in self._seen.items():
            stored = self._node.store.get(STANDS.format(candidate=name))
            if stored is None or stored == seen:
                continue
            self._seen[name] = stored
            epoch, last_epoch, count = json.loads(stored)
            if self._decide(Candidacy(name, epoch, (last_epoch, count))):
                self._node.store.set(VOTE.format(voter=self._name, candidate=name), b"%d" % epoch)
                self._node.spread()
