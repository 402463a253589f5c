"""The reference node, which follows the primary or becomes primary by a majority vote.

Gossip tracks membership, and its store carries the candidacies, the votes and the primary's claim.
Each primary is elected for one epoch, like a term in Raft. A node that knows of a later epoch
rejects messages from earlier ones. A write is committed once a majority of nodes has it on disk.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import math
from collections.abc import Mapping
from typing import Any, Final, Protocol

from fuzzfarm.targets.gossip.reference import node as gossip
from fuzzfarm.targets.sqlite_cluster.reference.ballots import Ballots, Candidacy
from fuzzfarm.targets.sqlite_cluster.reference.database import Database, Entry
from fuzzfarm.targets.toolkit import faults

PORT: Final = 5001
CLAIM: Final = "sqlite:primary"
"""The gossip key under which the primary publishes `NAME|ADDRESS|EPOCH`."""
TICK_S: Final = 1.0
PATIENCE_S: Final = 10.0
"""The number of seconds for which a primary may be silent, or continue without a majority."""
ANSWER_S: Final = 2.0
"""The timeout in seconds for a request to another node."""
WRITE_S: Final = 8.0
"""The number of seconds for which a client's write waits to be committed."""
AT_ONCE: Final = 200
"""The maximum number of log entries in one request."""
MOST_BYTES: Final = 16 << 20
"""The maximum size of a line between nodes, which must hold `AT_ONCE` entries."""


class Refused(Exception):
    """The node rejected a write because it is not the primary."""


class Unknown(Exception):
    """The write timed out, and may or may not be committed later."""


class Machine(gossip.NodeHost, Protocol):
    """A host that has a disk."""

    @property
    def folder(self) -> Any:
        """A folder that survives restarts of the node."""


class Node:
    """One node of a cluster.

    `peers` maps every node's name to its address, and `founds` is true for the initial members of a
    new cluster.
    """

    def __init__(self, host: Machine, peers: Mapping[str, str], *, founds: bool = False) -> None:
        others = {name: address for name, address in peers.items() if name != host.name}
        self.gossip = gossip.Node(host, tuple(others.values()))
        self.database = Database(host.folder / "data.db")
        self.role = "replica"
        self._host = host
        self._others = others
        self._ballots = Ballots(self.gossip, host.name, others, self._vote)
        self._heard_s = -math.inf
        """The time of the last message from the primary."""
        self._waits_s = host.monotonic()
        """The start of the election timeout, which restarts when the node votes or runs for
        election.
        """
        self._next: dict[str, int] = {}
        """On the primary, the estimated log length of each replica."""
        self._has: dict[str, int] = {}
        """On the primary, the confirmed log length of each replica."""
        self._acked_s: dict[str, float] = {}
        self._busy: set[str] = set()
        self._waiting: list[tuple[int, int, asyncio.Future[None]]] = []
        """The uncommitted writes, each with its log index, its epoch and the future that awaits
        it."""
        if founds or faults.on("votes-without-rows"):
            self.database.join()

    @property
    def _majority(self) -> int:
        """The number of nodes that form a majority."""
        if faults.on("counts-whom-it-sees"):
            return sum(self.gossip.members().values()) // 2 + 1
        return (len(self._others) + 1) // 2 + 1

    async def run(self) -> None:
        """Run the node until the task is cancelled."""
        members = asyncio.create_task(self.gossip.run())
        server = await asyncio.start_server(self._serve, self._host.address, PORT, limit=MOST_BYTES)
        if faults.on("takes-its-role-back") and self.database.vote == self._host.name:
            self.database.begin(self.database.epoch + 1, self._host.name)
            self._lead()
        try:
            while True:
                await asyncio.sleep(TICK_S * (0.8 + 0.4 * self._host.random.random()))
                await self._tick()
        finally:
            members.cancel()
            server.close()
            self.database.close()

    async def write(self, key: str, value: str) -> None:
        """Write a row and wait until it is committed.

        Raise Refused if this node is not the primary, and Unknown if no majority confirms the write
        in time.
        """
        if self.role != "primary" and not faults.on("replicas-take-writes"):
            raise Refused(self.role)
        self.database.append([Entry(self.database.epoch, key, value)])
        if faults.on("acknowledges-early") or self.role != "primary":
            return
        counts = asyncio.get_running_loop().create_future()
        self._waiting.append((len(self.database.log), self.database.epoch, counts))
        for name in self._others:
            self._feed(name)
        self._count()
        try:
            await asyncio.wait_for(counts, WRITE_S)
        except TimeoutError:
            raise Unknown(key) from None

    # Elections and the primary's role

    async def _tick(self) -> None:
        now_s = self._host.monotonic()
        if self.role == "primary":
            heard = sum(now_s - at_s <= PATIENCE_S for at_s in self._acked_s.values())
            if heard + 1 < self._majority and not faults.on("leads-a-minority"):
                self._take("replica")
                return
            address = self._host.address
            claim = f"{self._host.name}|{address}|{self.database.epoch}"
            self.gossip.store.set(CLAIM, claim.encode(), PATIENCE_S)
            for name in self._others:
                self._feed(name)
        elif self.database.is_member and now_s - self._waits_s > PATIENCE_S + self._turn() * 5.0:
            await self._stand()

    def _turn(self) -> int:
        """Return this node's rank by name among the live nodes, which staggers the election
        timeouts.
        """
        there = [name for name, is_there in self.gossip.members().items() if is_there]
        return sorted(there).index(self._host.name)

    async def _stand(self) -> None:
        """Run for election in the next epoch if a pre-vote succeeds.

        The pre-vote keeps a node that cannot win from starting a new epoch.
        """
        database, epoch = self.database, self.database.epoch + 1
        enough = 1 if faults.on("needs-no-votes") else self._majority
        self._waits_s = self._host.monotonic()
        if not faults.on("stands-without-asking") and not await self._is_wanted(epoch, enough):
            return
        if database.epoch >= epoch:
            return
        database.begin(epoch, self._host.name)
        if await self._ballots.wins(epoch, database.last, enough) and database.epoch == epoch:
            self._lead()

    def _lead(self) -> None:
        """Become the primary of the current epoch."""
        database = self.database
        self._next = dict.fromkeys(self._others, len(database.log))
        self._has = dict.fromkeys(self._others, 0)
        self._acked_s = dict.fromkeys(self._others, self._host.monotonic())
        self._take("primary")
        if not faults.on("counts-earlier-epochs"):
            # Committing an entry of this epoch also commits all earlier entries.
            database.append([Entry(database.epoch, "", "")])
        for name in self._others:
            self._feed(name)

    async def _is_wanted(self, epoch: int, enough: int) -> bool:
        """Return whether `enough` nodes would vote for this node.

        The pre-vote uses the replication connections, because gossip also reaches nodes that a
        primary could not replicate to.
        """
        question = {"kind": "trial", "epoch": epoch, "last": self.database.last}
        asked = [asyncio.create_task(self._ask(name, question)) for name in self._others]
        try:
            while (votes := 1 + sum(map(_agrees, asked))) < enough:
                left = [task for task in asked if not task.done()]
                if not left:
                    break
                await asyncio.wait(left, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in asked:
                task.cancel()
        return votes >= enough

    def _take(self, role: str) -> None:
        """Switch to `role` and restart the election timeout, unless the node already has that
        role."""
        if role != self.role:
            self.role = role
            self._waits_s = self._host.monotonic()

    def _feed(self, name: str) -> None:
        """Start sending a replica the entries that it lacks, unless that is already in progress."""
        if name not in self._busy:
            self._busy.add(name)
            asyncio.create_task(self._send(name))  # noqa: RUF006 - it is in `_busy` until it ends

    async def _send(self, name: str) -> None:
        database = self.database
        try:
            while self.role == "primary":
                known, epoch = self._next[name], database.epoch
                entries = database.log[known : known + AT_ONCE]
                before = database.log[known - 1].epoch if known else 0
                question = {
                    **{"kind": "append", "epoch": epoch, "from": self._host.name},
                    **{"known": known, "before": before, "applied": database.applied},
                    "entries": [(one.epoch, one.key, one.value) for one in entries],
                }
                answer = await self._ask(name, question)
                if answer is None or self.role != "primary" or database.epoch != epoch:
                    return
                self._acked_s[name] = self._host.monotonic()
                if answer["ok"]:
                    self._next[name] = self._has[name] = known + len(entries)
                    self._count()
                    if self._next[name] == len(database.log):
                        return
                else:
                    self._next[name] = min(known - 1, answer["count"])
        finally:
            self._busy.discard(name)

    def _count(self) -> None:
        """Commit the entries that a majority has, provided that the last of them is from this
        epoch.

        Entries from earlier epochs alone could still be overwritten.
        """
        database = self.database
        have = sorted([len(database.log), *self._has.values()], reverse=True)
        most = have[self._majority - 1]
        old = most and database.log[most - 1].epoch != database.epoch
        if most > database.applied and (not old or faults.on("counts-earlier-epochs")):
            database.apply(most)
        for number, epoch, counts in list(self._waiting):
            if number <= database.applied:
                self._waiting.remove((number, epoch, counts))
                if not counts.done() and database.log[number - 1].epoch == epoch:
                    counts.set_result(None)

    # Requests between nodes and the replica's role

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, ValueError):
            question = json.loads(await reader.readline() or "null")
            if question is not None:
                answer = (
                    self._try(question) if question["kind"] == "trial" else self._follow(question)
                )
                writer.write(json.dumps(answer).encode() + b"\n")
                await writer.drain()

    async def _ask(self, name: str, question: Mapping[str, Any]) -> Any:
        """Send a request to a node and return its answer.

        Return None if there is no answer or the node has a later epoch.
        """
        try:
            async with asyncio.timeout(ANSWER_S):
                reader, writer = await asyncio.open_connection(
                    self._others[name], PORT, limit=MOST_BYTES
                )
                with contextlib.closing(writer):
                    writer.write(json.dumps(question).encode() + b"\n")
                    answer = json.loads(await reader.readline() or "null")
        except (OSError, TimeoutError, ValueError):
            return None
        if answer is not None and answer["epoch"] > self.database.epoch:
            self._enter(answer["epoch"])
            return None
        return answer

    def _enter(self, epoch: int) -> None:
        """Move to a later epoch, and step down if this node is the primary."""
        self.database.begin(epoch)
        if not faults.on("stops-too-late"):
            self._take("replica")

    def _could_follow(self, last: tuple[int, ...]) -> bool:
        """Return whether this node may vote for a candidate whose log ends at `last`."""
        is_complete = last >= self.database.last or faults.on("votes-for-anybody")
        return self.database.is_member and is_complete

    def _try(self, question: Mapping[str, Any]) -> dict[str, Any]:
        """Return the answer to a pre-vote request."""
        led = self.role == "primary" or self._host.monotonic() - self._heard_s < PATIENCE_S / 2
        is_later = question["epoch"] > self.database.epoch
        ok = is_later and not led and self._could_follow(tuple(question["last"]))
        return {"epoch": self.database.epoch, "ok": ok}

    def _vote(self, candidacy: Candidacy) -> bool:
        """Return whether this node votes for a candidate.

        A vote is stored on disk before it is published.
        """
        database = self.database
        if database.is_member and candidacy.epoch > database.epoch:
            self._enter(candidacy.epoch)
        is_free = database.vote in ("", candidacy.name) or faults.on("votes-twice")
        ok = candidacy.epoch == database.epoch and is_free and self._could_follow(candidacy.last)
        if ok:
            database.begin(database.epoch, candidacy.name)
            self._waits_s = self._host.monotonic()
        return ok

    def _follow(self, question: Mapping[str, Any]) -> dict[str, Any]:
        database, known = self.database, question["known"]
        if question["epoch"] < database.epoch and not faults.on("obeys-old-primaries"):
            return {"epoch": database.epoch, "ok": False, "count": len(database.log)}
        if question["epoch"] > database.epoch:
            self._enter(question["epoch"])
        if not database.vote:
            database.begin(database.epoch, question["from"])  # rules out a vote for a competitor
        self._take("replica")
        self._heard_s = self._waits_s = self._host.monotonic()
        fits = known <= len(database.log) and (
            not known or database.log[known - 1].epoch == question["before"]
        )
        if not fits and not faults.on("leaves-gaps"):
            return {"epoch": database.epoch, "ok": False, "count": min(known, len(database.log))}
        entries = [Entry(*one) for one in question["entries"]]
        for at, entry in enumerate(entries, known):
            if at < len(database.log) and database.log[at].epoch != entry.epoch:
                if faults.on("keeps-lost-rows"):
                    continue
                database.cut(at)
            if at >= len(database.log):
                database.append(entries[at - known :])
                break
        checked = known + len(entries)
        database.apply(min(question["applied"], checked))
        if question["applied"] <= checked or faults.on("joins-too-early"):
            database.join()
        return {"epoch": database.epoch, "ok": True}


def _agrees(asked: asyncio.Task[Any]) -> bool:
    """Return whether a pre-vote request has been answered with yes."""
    return asked.done() and asked.result() is not None and bool(asked.result()["ok"])
