"""Plays message sequences against a server whose protocol is unknown.

Each message is sent when the server has replied to the previous one or has come to rest. The
sending side is closed only after that, because many servers drop the input that is still pending.
A `close` right after a `send` does not wait.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import itertools
import socket
import time
from typing import Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.kinds import Running
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.servers import liveness
from fuzzfarm.targets.toolkit.servers.failures import STOPPED, ServerFailure
from fuzzfarm.targets.toolkit.servers.launcher import Server
from fuzzfarm.targets.toolkit.wire import dialogs, probes
from fuzzfarm.targets.toolkit.wire.activity import Activity
from fuzzfarm.targets.toolkit.wire.connections import Connection, Dialer
from fuzzfarm.targets.toolkit.wire.dialogs import CLOSE, PASSWORD, RECEIVE, SEND, Dialog
from fuzzfarm.targets.toolkit.wire.waiting import Delays, Stuck, Waiter, is_readable
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

GREETING_S: Final = 0.1
"""The seconds for which the first connection waits to see whether the server speaks first."""
HELD_S: Final = 0.03
"""The seconds to wait for an idle server that usually closes a connection, but has not yet."""
MOST_SILENT: Final = 30
"""The number of exchanges after which a server that has never responded is restarted, once.

The very first input may have blocked it, before there was any probe that could show that.
"""
MOST_READS: Final = 64
"""The number of reads after the last message, beyond which the replies count as endless."""
_REST_LOOKS: Final = 200
_SILENT: Final = "it neither replies nor closes connections"
_REFUSING: Final = "the server does not accept connections: check its log and its limits"


@dataclasses.dataclass(slots=True)
class Exchange:
    """The outcome of one message sequence that the server did not fail on."""

    connections: list[Connection] = dataclasses.field(default_factory=list)
    is_held: bool = False
    """Whether the server kept a connection open although it usually closes them."""
    is_void: bool = False
    """Whether the server was lost for a reason that is no finding, such as a clean exit."""


class Player(Running):
    """A client that learns how a server behaves: whether it greets, and how late it responds."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.password = server.settings.secret().encode()
        self._dialer, self._waiter = Dialer(), Waiter()
        self._greetings, self._replies, self._closes = Delays(), Delays(), Delays()
        self._greets: bool | None = None
        self._is_watchable = True
        self._address = ("", 0)
        self._closing = 0.5
        """The recent share of the connections that the server closed after the client did."""
        self._is_busy = False
        """Whether the server has replied to the last message, but may not have read all of it."""
        self._silent = 0
        self._probes = probes.Probes()
        self._previous = self._current = b""
        self._encoded: tuple[bytes, Dialog] = (b"", ())

    @property
    def running_pid(self) -> int | None:
        """The process ID of the server that was last started, if its threads are watched."""
        return self._waiter.activity.pid if self._waiter.activity else None

    def encode(self, dialog: Dialog) -> bytes:
        """Return the stored form of a sequence, which `play` then need not decode."""
        self._encoded = dialogs.write(dialog), dialog
        return self._encoded[0]

    def play(self, data: bytes) -> Exchange:
        """Send a stored message sequence, and return the replies.

        Raise ServerFailure if the server dies or hangs, and FarmError if `data` is malformed.
        """
        try:
            dialog = self._encoded[1] if data is self._encoded[0] else _actions(data)
        except ValueError as error:
            raise FarmError(f"the input is not a message sequence: {error}") from None
        self._previous, self._current = self._current, data
        exchange = Exchange()
        try:
            self._watch(dialog, exchange)
        except Undecided as undecided:
            undecided.remark()
            exchange.is_void = True
        except ServerFailure as failure:
            if failure.code != 0:
                raise
            remarks.remark("restarts after the server exited with code 0")
            exchange.is_void = True
        finally:
            for number, connection in enumerate(exchange.connections, 1):
                connection.socket.close()
                note(f"client {number} sent", functools.partial(b"".join, connection.sent))
                note(f"client {number} received", functools.partial(b"".join, connection.received))
        return exchange

    def close(self) -> None:
        """Stop the server if the farm started it. The next sequence starts it again."""
        self.server.stop()
        self._address = ("", 0)

    def _watch(self, dialog: Dialog, exchange: Exchange) -> None:
        try:
            with self.server.watch():
                self._meet()
                if self.server.coverage is not None:
                    self.server.coverage.begin()
                try:
                    self._exchange(dialog, exchange)
                except (Stuck, OSError):
                    self.server.examine(suspect=True)
                    self._require_answer()
                    raise
                self._notice_silence(exchange)
        except Stuck:  # it has come to rest after all, and answers
            self.close()
            raise Undecided("restarts of a server that was busy for long") from None
        except OSError:  # it has refused a connection, but accepts others
            self.close()
            raise Undecided("connections that the server did not accept", _REFUSING) from None

    def _meet(self) -> None:
        """Start the server if necessary, and find out how to wait for it."""
        address, waiter = self.server.address, self._waiter
        pid = self.server.pid
        if address == self._address and (waiter.activity is None or waiter.activity.pid == pid):
            return
        if waiter.activity is not None:
            waiter.activity.close()
        waiter.activity = Activity(pid) if pid is not None and self._is_watchable else None
        if self._greets is None:
            if waiter.activity is not None and not _comes_to_rest(waiter.activity):
                waiter.activity.close()
                waiter.activity, self._is_watchable = None, False
            with self._dialer.connect(address).socket as probe:
                self._greets = waiter.settle(probe) or is_readable(probe, GREETING_S)
                with contextlib.suppress(OSError):  # unread bytes would make the close a reset
                    probe.recv(1 << 16, socket.MSG_DONTWAIT)
        waiter.settle()
        self._address = address

    def _exchange(self, dialog: Dialog, exchange: Exchange) -> None:
        waiter = self._waiter
        opened: dict[int, Connection] = {}
        last = None
        for message, following in itertools.zip_longest(dialog, dialog[1:]):
            connection = opened.get(message.connection)
            if message.direction == SEND:
                if last is not None and connection is not last:
                    waiter.settle()  # the order of two clients must not depend on a race
                if connection is None:
                    connection = opened[message.connection] = self._open(exchange)
                is_last = following is not None and following.direction == CLOSE
                waits = not (is_last and following.connection == message.connection)
                if not connection.has_ended:
                    self._send(connection, message.data, waits=waits)
                last = connection
            elif message.direction == CLOSE and connection is not None:
                self._finish(opened.pop(message.connection), exchange)
        for connection in opened.values():
            self._finish(connection, exchange)
        waiter.let_finish()  # a dying server closes its connections first

    def _open(self, exchange: Exchange) -> Connection:
        connection = self._dialer.connect(self._address)
        exchange.connections.append(connection)
        if self._greets and self._waiter.readable(connection.socket, self._greetings):
            connection.receive()
            connection.greetings = len(connection.received)
            self._waiter.settle()
        return connection

    def _send(self, connection: Connection, data: bytes, *, waits: bool) -> None:
        if waits and connection.received:
            connection.receive()  # the rest of an earlier reply must not pass for the next one
        connection.send(data.replace(PASSWORD, self.password) if self.password else data)
        self._is_busy = False
        if waits and data and self._waiter.readable(connection.socket, self._replies):
            connection.receive()
            # Only a single line is certain to hold no further request.
            self._is_busy = data.find(b"\n") != len(data) - 1

    def _finish(self, connection: Connection, exchange: Exchange) -> None:
        """Let the server finish, close the sending side, and read until the server closes too."""
        if not connection.has_ended:
            if self._is_busy:
                self._waiter.settle()
            with contextlib.suppress(OSError):  # the server may have reset the connection
                connection.socket.shutdown(socket.SHUT_WR)
            for _ in range(MOST_READS):
                has_more = self._waiter.readable(connection.socket, self._closes)
                # A dying server may pause before its report, as Go's runtime does.
                if not has_more and self._closing > 0.75:
                    exchange.is_held = True
                    has_more = is_readable(connection.socket, HELD_S)
                if not has_more or not connection.receive():
                    break
            exchange.is_held |= not connection.has_ended and self._closing > 0.75
            self._closing += (connection.has_ended - self._closing) / 50
        connection.socket.close()

    def _notice_silence(self, exchange: Exchange) -> None:
        """Examine a server that has ignored a whole exchange, or every later input would pass."""
        asking = [one for one in exchange.connections if any(one.sent)]
        answered = [one for one in asking if one.has_response]
        for one in answered:
            self._probes.learn(b"".join(one.sent), next(iter(one.received[one.greetings :]), b""))
        if answered or not asking:
            return
        if self._probes.requests:
            self._require_answer()
            return
        self._silent += 1
        if self._silent == MOST_SILENT and self.server.pid is not None:
            self.close()

    def _require_answer(self) -> None:
        """Raise ServerFailure if the server has stopped answering, and stop it in that case."""
        server = self.server
        connect = functools.partial(self._open, Exchange())
        if not probes.are_answered(self._probes.requests, connect, server.pid):
            server.examine(suspect=True)
            server.give_up(STOPPED)
            # A server at an address stays like that, so no replay could confirm a crash.
            latest = self._previous + self._current
            raise liveness.gone(f"the server at {server.settings.address}", _SILENT, latest)


def _actions(data: bytes) -> Dialog:
    return tuple(message for message in dialogs.read(data) if message.direction != RECEIVE)


def _comes_to_rest(activity: Activity) -> bool:
    """Return whether a server without clients is ever idle. One that polls in a loop is not."""
    for _ in range(_REST_LOOKS):
        if activity.is_idle():
            return True
        time.sleep(0.005)
    return False
