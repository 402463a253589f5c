"""A load generator that drives many pipelined connections from one thread.

Requests and expected replies are prepared as bytes, so checking a reply is one comparison. The
generator's CPU use shows whether the server or the generator was the bottleneck.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import re
import selectors
import time
from collections.abc import Iterator, Sequence
from typing import Final, cast

from fuzzfarm.targets.kv.checks import exchanges
from fuzzfarm.targets.kv.checks.exchanges import Facts, Missing, shown
from fuzzfarm.targets.kv.subjects.connections import NumberedConnections
from fuzzfarm.targets.kv.subjects.login import is_too_many
from fuzzfarm.targets.kv.subjects.shared_server import Shared, heed
from fuzzfarm.targets.toolkit import machine_load
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.wire.resp_client import (
    Closed,
    Hung,
    Line,
    Malformed,
    Refusal,
    Replies,
    Reply,
    Talk,
)
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

PATIENCE_S: Final = 30.0
"""The wall-clock seconds without any reply after which the server counts as hung."""
CONNECT_S: Final = 10.0
RELEASE_S: Final = 3.0
"""The seconds that a server may need to admit a client after all others have left."""
_RETRY_S: Final = 0.05
_ERROR: Final = re.compile(rb"^-(.+)\r$", re.MULTILINE)
Batch = tuple[bytes, bytes, int]
"""A batch of encoded commands, the expected reply bytes, and the number of commands."""


@dataclasses.dataclass(frozen=True, slots=True)
class LoadMeasurements:
    """The measurements of one call of `flood`."""

    commands: int
    wall_s: float
    own_s: float
    """The CPU seconds that the load generator used."""
    limit: int = 0
    """The most clients that the server has served at once, if it has turned others away."""

    def __str__(self) -> str:
        rate, share = self.commands / self.wall_s, self.own_s / self.wall_s
        limit = f", {self.limit} clients at a time" if self.limit else ""
        return (
            f"{self.commands:,} commands at {rate:,.0f}/s{limit}, load generator {share:.0%} busy"
        )


@dataclasses.dataclass(slots=True)
class _Client:
    exchanges: Iterator[Batch]
    exchange: Batch | None = None
    """The batch that is to be answered next."""
    is_served: bool = False
    """Whether the server has answered any batch."""
    received: bytearray = dataclasses.field(default_factory=bytearray)


class _TurnedAway(Exception):
    """The server has not admitted a new connection."""


def flood(
    server: NumberedConnections, clients: Sequence[Iterator[Batch]], what: str
) -> LoadMeasurements:
    """Run the exchanges of all clients concurrently. Raise Violation for a wrong or missing reply.

    A client that the server turns away waits until another has finished. `what` names the scenario
    in the crash key.
    """
    began_s, used_s = time.monotonic(), time.process_time()
    server.hang_up_all()  # idle connections count against the server's limit
    with selectors.DefaultSelector() as selector:
        load = _Load(server, selector, what, clients)
        try:
            load.run()
        finally:
            for key in [*selector.get_map().values()]:
                key.data[1].close()
    limit = load.most_served if load.has_limit else 0
    wall_s = time.monotonic() - began_s
    return LoadMeasurements(load.commands, wall_s, time.process_time() - used_s, limit)


class _Load:
    """The clients of one flood."""

    def __init__(
        self,
        server: NumberedConnections,
        selector: selectors.BaseSelector,
        what: str,
        clients: Sequence[Iterator[Batch]],
    ) -> None:
        self._server = server
        self._selector = selector
        self._what = what
        started = (_Client(exchanges, next(exchanges, None)) for exchanges in clients)
        self._waiting = collections.deque(client for client in started if client.exchange)
        self._served = 0
        self._left_s = time.monotonic()
        self._retries = 0
        """The number of attempts to connect since the last client has left, at `_left_s`."""
        self._spare = 1
        """The further client to admit with each, in case another came before its slot was free."""
        self.commands = 0
        self.most_served = 0
        self.has_limit = False

    def run(self) -> None:
        self._admit(len(self._waiting))
        while self._waiting or self._selector.get_map():
            if not self._selector.get_map():
                # The server may not have noticed yet that the last client has left.
                self._selector.select(_RETRY_S)
                self._retries += 1
                self._admit(1)
                continue
            ready = self._selector.select(PATIENCE_S) or self._after_extension()
            if not ready:
                raise self._failure("no reply in time", f"after {self.commands} commands")
            for key, _ in ready:
                self._receive(*key.data)

    def _after_extension(self) -> list[tuple[selectors.SelectorKey, int]]:
        """Wait as much longer as the machine's load explains, and return what became ready."""
        return self._selector.select(machine_load.Baseline().timeout_s(PATIENCE_S) - PATIENCE_S)

    def _admit(self, count: int) -> None:
        for _ in range(min(count, len(self._waiting))):
            client = self._waiting.popleft()
            try:
                talk = self._server.connect(CONNECT_S)
            except (Closed, Hung) as error:
                self._spare = 0  # each such attempt may block all clients
                self._postpone(client, str(error))
                return
            self._selector.register(talk, selectors.EVENT_READ, (client, talk))
            self._send(client, talk)

    def _postpone(self, client: _Client, reason: str) -> None:
        """Let a client wait that was turned away. Raise Violation if the server serves nobody."""
        self.has_limit = True
        self._waiting.append(client)
        if self._retries > 1 and time.monotonic() > self._left_s + RELEASE_S:
            summary = "the server does not accept a connection"
            raise self._failure(summary, reason, key="a client is turned away")

    def _send(self, client: _Client, talk: Talk) -> None:
        assert client.exchange is not None, "a client without batches has left"
        client.received.clear()
        with contextlib.suppress(Closed, Hung):  # the missing reply reports this
            talk.send(client.exchange[0])

    def _leave(self, talk: Talk) -> None:
        self._selector.unregister(talk)
        talk.close()

    def _receive(self, client: _Client, talk: Talk) -> None:
        try:
            if not self._is_answered(client, talk):
                return
        except _TurnedAway as error:
            self._leave(talk)
            self._postpone(client, str(error))
            return
        assert client.exchange is not None, "it has just been answered"
        self.commands += client.exchange[2]
        self._served += not client.is_served
        self.most_served = max(self.most_served, self._served)
        client.is_served = True
        client.exchange = next(client.exchanges, None)
        if client.exchange is not None:
            self._send(client, talk)
            return
        self._leave(talk)
        self._served -= 1
        self._left_s = time.monotonic()
        self._retries = 0
        self._admit(1 + self._spare)

    def _is_answered(self, client: _Client, talk: Talk) -> bool:
        """Receive data, and return whether a batch is complete. Raise Violation if it is wrong."""
        assert client.exchange is not None, "a client without batches has left"
        expected, received = client.exchange[1], client.received
        is_new = not (client.is_served or received)
        problem, detail = "a connection is closed", ""
        try:
            data = talk.receive()
        except OSError as error:
            data, problem, detail = b"", "a connection is lost", str(error)
        if is_new and (not data or is_too_many(data)):
            raise _TurnedAway(data.decode("latin-1").strip() or problem)
        if not data:
            raise self._failure(problem, detail)
        received += data
        if expected.startswith(received):
            return len(received) == len(expected)
        for line in _ERROR.findall(received) if isinstance(self._server, Shared) else ():
            heed(Refusal(line))
        raise self._wrong_reply(client.exchange, bytes(received), talk)

    def _wrong_reply(self, exchange: Batch, received: bytes, talk: Talk) -> Violation:
        requests, replies = Replies(), Replies()
        requests.feed(exchange[0])
        replies.feed(exchange[1])
        talk.feed(received)
        while True:
            words = tuple(cast("list[bytes]", requests.read()))
            expected = replies.read()
            actual: Reply | Missing = Missing.UNANSWERED
            with contextlib.suppress(Closed, Hung, Malformed, Undecided):
                actual = talk.read()
            if shown(actual) != shown(expected) or actual != expected or requests.is_empty:
                break
        story: list[exchanges.Exchange | str] = [f"under load, after {self.commands:,} commands"]
        if words[0] == b"GET" and isinstance(expected, bytes):
            story.insert(0, exchanges.Exchange((b"SET", words[1], expected), Line(b"OK")))
        story.append(exchanges.Exchange(words, actual))
        error = self._failure(
            "a reply is wrong", f"`{exchanges.written(words)}` gives {shown(actual)}"
        )
        error.facts = Facts(shown(expected), story)
        return error

    def _failure(self, problem: str, detail: str, key: str = "") -> Violation:
        start = f"stress: {self._what}: "
        return Violation(start + problem, detail, key=start + (key or problem))
