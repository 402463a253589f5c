"""Candidacies and votes, as entries of the gossip's store.

Each key has one writer, so no clock decides between two values. An entry may be seen late, or again
after a restart: it names its epoch, and each voter keeps its own vote on disk.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
from collections.abc import Callable, Iterable
from typing import Final, NamedTuple

from fuzzfarm.targets.gossip.reference import node as gossip

STANDS: Final = "sqlite:stands:{candidate}"
"""Key of a candidacy: JSON of the epoch, and of the end of the candidate's log."""
VOTE: Final = "sqlite:vote:{voter}:{candidate}"
"""Key of a vote: the epoch in which it was given."""
COUNT_S: Final = 3.0
"""Seconds for which a candidate waits for votes."""


class Candidacy(NamedTuple):
    """A node's wish to lead an epoch."""

    name: str
    epoch: int
    last: tuple[int, int]
    """Epoch and number of the last entry of its log."""


class Ballots:
    """The elections as node `name` sees them; `decide` says whether it votes for a candidate."""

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
        """Other node → its last candidacy that was decided on."""
        self._decide = decide
        self._news = asyncio.Event()
        node.subscribe(self._look)

    async def wins(self, epoch: int, last: tuple[int, int], enough: int) -> bool:
        """Stand for an epoch; whether `enough` votes come in time, this node's among them."""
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
        """Decide on each candidacy that is new."""
        self._news.set()
        for name, seen in self._seen.items():
            told = self._node.store.get(STANDS.format(candidate=name))
            if told is None or told == seen:
                continue
            self._seen[name] = told
            epoch, last_epoch, count = json.loads(told)
            if self._decide(Candidacy(name, epoch, (last_epoch, count))):
                self._node.store.set(VOTE.format(voter=self._name, candidate=name), b"%d" % epoch)
                self._node.spread()
