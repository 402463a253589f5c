"""Runs concurrent TCP clients from one thread, and records the order of requests and replies."""

from __future__ import annotations

import contextlib
import selectors
import time
import weakref
from collections.abc import Callable, Sequence
from typing import Final

from detangle import lin

from fuzzfarm.targets.kv.checks.concurrent.history import plain
from fuzzfarm.targets.kv.checks.concurrent.plan import MOST_CLIENTS, Plan
from fuzzfarm.targets.kv.subjects.connections import NumberedConnections
from fuzzfarm.targets.toolkit.remarks import leave_out
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Replies, Reply, Talk, encode
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

PATIENCE_S: Final = 5.0
"""The wall-clock seconds without any reply after which pending commands have an unknown outcome."""
UNANSWERED: Final = (
    "the server answered none of the concurrent commands, or rejected them as unknown: "
    "check that it can serve several clients at once"
)


class PolledClient(Replies):
    """One connection, which is read only after the selector reports data."""

    def __init__(self, talk: Talk) -> None:
        super().__init__()
        self.socket = talk.detach()
        weakref.finalize(self, self.socket.close)  # a `Crowd` lives until the process exits

    def more(self) -> None:
        """Receive the available bytes. Raise Closed if the server has closed the connection."""
        data = self.socket.recv(1 << 16)
        if not data:
            raise Closed("")
        self.feed(data)


def _is_lacking(
    server: NumberedConnections,
    operation: lin.Operation | None,
    reply: Reply,
    *,
    closed: bool = False,
) -> bool:
    """Return whether the server does not have the command of an operation, and remember that."""
    if operation is None or not server.dialect.lacks(operation.arg[0], reply, closed=closed):
        return False
    if server.is_users:
        server.dialect.known[operation.arg[0]] = False
        leave_out(operation.f)
    return True


class Crowd:
    """A set of connections to one server, which is reused between plans.

    `heed` is called with each reply, and may raise Undecided to abandon the plan.
    """

    def __init__(
        self, address: tuple[str, int], heed: Callable[[Reply], None] | None = None
    ) -> None:
        self.address = address
        self._heed = heed
        self._clients: list[PolledClient] = []
        self._has_results = False
        """Whether any plan has had a result.

        After that, a plan of only unknown commands is normal.
        """

    def play(self, plan: Plan, server: NumberedConnections, prefix: bytes) -> lin.History:
        """Play a plan and return its history. `prefix` goes before the names of keys.

        Raise Undecided if no command has a result: every order would explain that history.
        """
        if not self._clients:
            talks = server.connect_up_to(MOST_CLIENTS) or [server.connect(PATIENCE_S)]
            self._clients = [*map(PolledClient, talks)]
        plan = plan[: len(self._clients)]
        history, answered = lin.History(), False
        left = [list(reversed(commands)) for commands in plan]
        opened: dict[int, lin.Operation] = {}
        with selectors.DefaultSelector() as selector:
            for number in range(len(plan)):
                selector.register(self._clients[number].socket, selectors.EVENT_READ, number)
            for number in range(len(plan)):
                self._next(number, left[number], opened, history, prefix)
            end_s = time.monotonic() + PATIENCE_S
            while opened and time.monotonic() < end_s:
                for key, _ in selector.select(0.1):
                    number = key.data
                    try:
                        reply = self._clients[number].read()
                    except (Closed, OSError):
                        selector.unregister(key.fileobj)
                        if _is_lacking(server, opened.get(number), None, closed=True):
                            history.fail(opened.pop(number))
                            answered = True
                        self._lose(number, opened, history, server)
                        continue
                    self._check_condition(reply)
                    if _is_lacking(server, opened[number], reply):
                        history.fail(opened.pop(number))
                    else:
                        history.ok(opened.pop(number), plain(reply))
                        self._has_results = True
                    answered = True
                    self._next(number, left[number], opened, history, prefix)
                    end_s = time.monotonic() + PATIENCE_S
            for number in list(opened):
                self._lose(number, opened, history, server)
        if any(plan) and not (answered and self._has_results):
            raise Undecided("histories without any result", UNANSWERED)
        return history

    def close(self) -> None:
        """Close all connections."""
        for client in self._clients:
            client.socket.close()
        self._clients.clear()

    def _check_condition(self, reply: Reply) -> None:
        """Raise Undecided if a reply reports a condition of the server, such as a full disk."""
        if self._heed is not None:
            try:
                self._heed(reply)
            except Undecided:
                self.close()  # otherwise the next plan would read the pending replies
                raise

    def _next(
        self,
        number: int,
        left: list[tuple[bytes, ...]],
        opened: dict[int, lin.Operation],
        history: lin.History,
        prefix: bytes,
    ) -> None:
        """Send a client's next command, if it has one."""
        if not left:
            return
        words = left.pop()
        sent: Sequence[bytes] = (words[0], prefix + words[1], *words[2:])
        opened[number] = history.invoke(number, words[0].decode(), words)
        with contextlib.suppress(ConnectionError):  # the missing reply reports this
            self._clients[number].socket.sendall(encode(sent))

    def _lose(
        self,
        number: int,
        opened: dict[int, lin.Operation],
        history: lin.History,
        server: NumberedConnections,
    ) -> None:
        """Record that a client's pending command has an unknown outcome, and reconnect the
        client."""
        operation = opened.pop(number, None)
        if operation is not None:
            history.info(operation)
        self._clients[number].socket.close()
        self._clients[number] = PolledClient(server.connect(PATIENCE_S))
