"""A server of your own under a `Wire` check: started when needed, played to, and looked after."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.wire.dialogs import CLOSE, SEND, Dialog, read
from fuzzfarm.targets.toolkit.world.hang_detection import (
    FROZEN,
    LOOK_S,
    SLEEPS,
    Patience,
    Undecided,
    disturbed,
)
from fuzzfarm.targets.toolkit.world.process import KILLED, Command, ServerProcess, StartError

HOST: Final = "127.0.0.1"
DYING_S: Final = 10.0
"""Wall seconds that a server has to die once it takes no more connections."""
MOST_LINES: Final = 200
"""Lines of a server's log that a failure shows: reports of a death are long."""
_READ_BYTES: Final = 1 << 16


def loss(what: str, code: int | None, said: str) -> Violation | Undecided:
    """The error for a server that was lost: `what` it does, if that was seen, its exit code, and
    the last lines that it `said`."""
    if not what and code is not None:
        what = "killed" if code in KILLED else f"died with exit code {code}"
    if what in ("killed", FROZEN):
        return disturbed(what)
    violation = Violation(f"wire: the server {what or 'hangs up on a client without a reason'}")
    if said:
        violation.add_note(f"Its last lines:\n{said}")
    return violation


def not_started(why: str, *, again: bool) -> MissingError | Undecided:
    """The error for a server that does not come up. One that did before (`again`) is tried once
    more with the next dialog: the machine may be too busy for a moment."""
    if again:
        reason = "the server did not start again after a failure: see whether it starts by hand"
        return Undecided("servers did not start again in time", reason)
    return MissingError(f"the server does not start: {why}")


class Client:
    """One connection of a dialog: all bytes that went each way."""

    def __init__(self, port: int) -> None:
        self.sent = b""
        self.received = b""
        self._socket = socket.create_connection((HOST, port), DYING_S)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def send(self, data: bytes) -> None:
        """Send bytes. A server may refuse to read on behind what is malformed."""
        self.sent += data
        with contextlib.suppress(ConnectionError):
            self._socket.sendall(data)

    def hear_out(self, patience: Patience) -> bool:
        """Send nothing more, and read until the server closes the connection, or has nothing more
        to say; whether that was all. Stuck when it is busy without an end, or frozen."""
        with contextlib.suppress(OSError):  # it may have closed the connection already
            self._socket.shutdown(socket.SHUT_WR)
        self._socket.settimeout(LOOK_S)
        patience.begin()
        while True:
            try:
                data = self._socket.recv(_READ_BYTES)
            except TimeoutError:
                what = patience.look()
                if what == SLEEPS:
                    return True
                if what:
                    raise Stuck(what) from None
                continue
            except ConnectionError:  # replies are lost with what the server did not read
                return False
            if not data:
                return True
            self.received += data

    def close(self) -> None:
        """Leave."""
        self._socket.close()


class Stuck(Exception):
    """What a server does in place of an answer."""


def _accepts(port: int) -> bool:
    socket.create_connection((HOST, port), 1).close()
    return True


class Server:
    """A server that listens on 127.0.0.1, as `command(port)` starts it; `answers(port)` says
    whether it is ready. It is started with the first dialog, and again when one has ended it."""

    def __init__(self, command: Command, answers: Callable[[int], bool] = _accepts) -> None:
        self._command, self._answers = command, answers
        self._process: ServerProcess | None = None
        self._ran = False

    def play(self, data: bytes) -> list[Client]:
        """Play a dialog, and hear the server out: what each client sent and received, but for those
        that left, or that the server cut off.

        Violation when the server dies, or uses CPU time without an end. FarmError when the bytes
        are no dialog, MissingError when the server does not start.
        """
        try:
            dialog = read(data)
        except ValueError as error:
            raise FarmError(f"this is no dialog: {error}") from None
        try:
            process = self._running()
        except Undecided as nothing:
            nothing.remark()
            return []
        clients: list[Client] = []
        try:
            return _play(dialog, process, clients)
        except Stuck as hung:
            what, code = str(hung), None
        except OSError:  # it is dead, or takes no connection
            what, code = "", process.ended(DYING_S)
        finally:
            for client in clients:
                client.close()
        said = process.last_words(MOST_LINES)
        self.stop()
        lost = loss(what, code, said)
        if isinstance(lost, Violation):
            raise lost
        lost.remark()
        return []

    def stop(self) -> None:
        """End it."""
        if self._process is not None:
            self._process.stop()
            self._process = None

    def _running(self) -> ServerProcess:
        if self._process is None:
            try:
                self._process = ServerProcess(self._command, self._answers)
                self._ran = True
            except (StartError, OSError) as error:
                raise not_started(str(error), again=self._ran) from None
        return self._process


def _play(dialog: Dialog, process: ServerProcess, clients: list[Client]) -> list[Client]:
    """The clients that were heard out; all that were opened are put into `clients`."""
    here: dict[int, Client] = {}
    for message in dialog:
        if message.direction == SEND:
            if message.connection not in here:
                here[message.connection] = Client(process.port)
                clients.append(here[message.connection])
            here[message.connection].send(message.data)
        elif message.direction == CLOSE and message.connection in here:
            here.pop(message.connection).close()
    patience = Patience(process.pid)
    heard = [client for client in here.values() if client.hear_out(patience)]
    if process.is_ending:
        raise ConnectionError
    return heard
