"""The server under attack, and its connections: kept where all is in step, watched meanwhile.

A private server has a password, so that clients who have not said it can be played as well.
"""

from __future__ import annotations

import dataclasses
import os
import socket
import struct
from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.targets.kv import markers
from fuzzfarm.targets.kv.servers import DYING_S, HOST, Pair, Private
from fuzzfarm.targets.kv.shared import Shared
from fuzzfarm.targets.kv.talk import Closed, Hung, Malformed, Talk, encode
from fuzzfarm.targets.kv.wire import PASSWORD
from fuzzfarm.targets.kv.wire.requests import LOGIN
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit import liveness
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.wire.server import MOST_LINES, loss, not_started
from fuzzfarm.targets.toolkit.world.hang_detection import FROZEN, HANGS, LOOK_S, SLEEPS, Patience
from fuzzfarm.targets.toolkit.world.process import StartError

PROTECTED: Final = ((b"CONFIG", b"SET", b"requirepass", PASSWORD),)
"""Settings of a private server of Redis's family, beside its usual ones."""
READ_BYTES: Final = 1 << 16
MOST_KEPT: Final = 8
"""Connections that wait for another dialog."""


class Watched(Talk):
    """A connection to a private server, which is looked after as long as no answer comes.

    Its time limits are the kernel's: those of Python cost a system call for each message.
    """

    def __init__(self, port: int, patience: Patience, *, slow: bool) -> None:
        """`slow`: the server sends each reply by itself, and waits until the last has arrived."""
        super().__init__((HOST, port))
        self._patience = patience
        self._slow = slow

    @staticmethod
    def _connected(address: tuple[str, int], patience_s: float) -> socket.socket:
        made = socket.socket()
        try:
            made.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, _timeval(LOOK_S))
            made.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, _timeval(patience_s))
            made.connect(address)
        except OSError:
            made.close()
            raise
        return made

    def send(self, data: bytes) -> None:
        """Send bytes. Closed when the server is gone, Hung when it takes nothing more."""
        try:
            self._socket.sendall(data)
        except BlockingIOError:
            raise Hung(HANGS) from None
        except OSError as error:
            raise Closed(str(error)) from None

    def more(self) -> None:
        """Wait for more bytes. Closed; Hung says what is wrong with the server."""
        self._patience.begin()
        while True:
            try:
                data = self._socket.recv(READ_BYTES)
                break
            except BlockingIOError:
                if what := self._patience.look():
                    raise Hung(what) from None
            except OSError as error:
                raise Closed(str(error)) from None
        if not data:
            raise Closed("")
        if self._slow:
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
        self.feed(data)


@dataclasses.dataclass(slots=True)
class _Running:
    """What belongs to one life of the server."""

    control: Talk
    """A connection that no dialog uses."""
    connect: Callable[[], Talk]
    kept: list[Talk]
    """Connections in step whose client has said the password."""


class Attacked:
    """The server of a subject, started when needed, and again when it died."""

    def __init__(self, pair: Pair) -> None:
        """MissingError when the subject has no network."""
        server = pair.networked
        if isinstance(server, Private):
            if pair.configured is not None:
                server = pair.configured({"password": PASSWORD.decode()})
            else:
                server = server.also(PROTECTED)
        elif not isinstance(server, Shared):
            raise MissingError("this release has no TCP server: choose another subject")
        self._server: Private | Shared = server
        self.marker = server.marker(must_echo=True) if isinstance(server, Shared) else markers.USUAL
        self._running: _Running | None = None
        self._ran = False
        self._pid = os.getpid()
        self._marks = 0

    @property
    def is_shared(self) -> bool:
        """Whether it is the user's: others use it, and it is not started again."""
        return isinstance(self._server, Shared)

    @property
    def shared(self) -> Shared | None:
        """The server if it is the user's, or None."""
        return self._server if isinstance(self._server, Shared) else None

    @property
    def pid(self) -> int | None:
        """Id of a private server's process; None when it has none of its own."""
        return self._server.pid if isinstance(self._server, Private) else None

    def begin(self) -> None:
        """Have it run. Raise ServerGoneError if it is the user's and does not."""
        if self._pid != os.getpid():  # connections belong to the process that opened them
            self._pid, self._running = os.getpid(), None
        if self._running is not None:
            return
        if self.shared is not None:
            self.shared.require_alive()
        try:
            self._running = self._start()
            self._ran = True
        except (MissingError, StartError) as error:
            raise not_started(str(error), again=self._ran) from None
        except (Closed, Hung) as error:
            if self.shared is None:
                raise self.lost(error) from None
            name = f"the server at {self.shared.name}"
            raise liveness.gone(name, error, self.shared.last_input) from None

    def open(self, *, known: bool) -> tuple[Talk, bytes]:
        """A connection, and what its client has to say first if it is to be `known`: the password,
        unless that was said before."""
        if known and self._now.kept:
            return self._now.kept.pop(), b""
        return self._now.connect(), LOGIN if known and not self.is_shared else b""

    def keep(self, talk: Talk) -> None:
        """Take back a connection that is in step."""
        if len(self._now.kept) < MOST_KEPT:
            self._now.kept.append(talk)
        else:
            talk.close()

    def mark(self) -> bytes:
        """A text that no reply has but that to its own PING."""
        self._marks += 1
        return b"#%d#" % self._marks

    def ask_for(self, mark: bytes, without: Iterable[bytes] = ()) -> None:
        """Send a PING on a connection of its own, and delete keys before it."""
        keys = tuple(without)
        data = encode((b"DEL", *keys)) if keys else b""
        self._now.control.send(data + self.marker.request(mark))

    def wait_for(self, mark: bytes) -> None:
        """Read up to the reply to that PING. Closed, Hung or Malformed."""
        for _ in range(2):
            if self._now.control.read() == mark:
                return
        raise Malformed("a PING was answered with something else")

    def lost(self, error: Exception) -> Exception:
        """What became of the server when a connection was lost; the next dialog has another one."""
        self._running = None
        server = self._server
        if isinstance(server, Shared):
            server.hang_up_all()
            return Violation("wire: the server does not answer any more", str(error))
        what, code = "", None
        if isinstance(error, Hung):
            what = str(error) if str(error) in (HANGS, SLEEPS, FROZEN) else "does not answer"
        if not what and not _answers(server):
            code = server.ended(DYING_S)
        said = server.last_words(MOST_LINES)
        server.stop()
        return loss(what, code, said)

    def stop(self) -> None:
        """End a private server, and all connections."""
        self._running = None
        if isinstance(self._server, Private):
            self._server.stop()
        else:
            self._server.hang_up_all()

    @property
    def _now(self) -> _Running:
        assert self._running is not None, "a dialog begins with `begin`"
        return self._running

    def _start(self) -> _Running:
        server = self._server
        if isinstance(server, Shared):
            control = server.connect()
            control.ask(self.marker.command)
            return _Running(control, server.connect, [])
        port, pid = server.port, server.pid
        patience = Patience(pid or os.getpid())

        def connect() -> Talk:
            return Watched(port, patience, slow=pid is None)

        control = connect()
        control.ask(b"AUTH", PASSWORD)
        return _Running(control, connect, [])


def _timeval(seconds: float) -> bytes:
    """Seconds as the kernel reads them."""
    return struct.pack("@ll", int(seconds), int(seconds % 1 * 1_000_000))


def _answers(server: Private) -> bool:
    """Whether it answers on a new connection; one that dies may still take it."""
    try:
        talk = server.connect()
        talk.ask(b"PING")
    except (Closed, Hung):
        return False
    talk.close()
    return True
