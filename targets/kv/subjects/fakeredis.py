"""Adapters that run fakeredis as a server, either without a network or through its TCP server.

The TCP server polls for input only a hundred times per second, so it is used sparingly.
"""

from __future__ import annotations

import contextlib
import importlib
import inspect
import queue
import select
import socket
import threading
import weakref
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.kv.checks.sending import CommandServer, Connection
from fuzzfarm.targets.kv.subjects.servers import HOST, Private
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers import launcher
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.targets.toolkit.wire.resp_client import KINDS, Closed, Line, Refusal, Reply, encode

WISHES: Final = {"server_type": "redis", "server_version": (7, 2), "version": (7,)}
"""The server type and version that fakeredis should emulate, if its release has these options."""


MOMENT_S: Final = 0.002
"""The wall-clock seconds for which a fakeredis thread waits for input before it polls again."""


class _BlockingInput:
    """A wrapper around the input stream of a fakeredis handler thread, which prevents busy loops.

    Some releases poll for input as fast as they can, even after the client has left. This wrapper
    waits briefly, and raises an error at the end of the stream, which makes them stop.
    """

    def __init__(self, file: Any, connection: socket.socket) -> None:
        self._file = file
        self._connection = connection

    def readline(self, *size: int) -> bytes:
        """Return the next line, or empty bytes if none has arrived. Raise EOFError at the end."""
        line: bytes = self._file.readline(*size)
        if line or not select.select([self._connection], [], [], MOMENT_S)[0]:
            return line
        if not self._connection.recv(1, socket.MSG_PEEK):
            # Or fakeredis would send the error as a reply.
            self._connection.shutdown(socket.SHUT_WR)
            raise EOFError("the client is gone")
        return bytes(self._file.readline(*size))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._file, name)


def _ending(handler: Any) -> Any:
    """Return a subclass of the request handler whose thread ends when its client disconnects."""

    def setup(self: Any) -> None:
        handler.setup(self)
        self.rfile = _BlockingInput(self.rfile, self.connection)

    return type(handler.__name__, (handler,), {"setup": setup})


class TcpFake(launcher.Server):
    """The TCP server of fakeredis, running in a thread of this process."""

    def __init__(self, server_class: Callable[..., Any]) -> None:
        super().__init__(ServerSettings("fakeredis", "kv"))
        self._class = server_class
        self._thread: threading.Thread | None = None
        self._port = 0
        self._stopping: Callable[[], object] = lambda: None

    @property
    def address(self) -> tuple[str, int]:
        """The host and port. Reading this starts the server if necessary."""
        if self._thread is None:
            try:
                self._start()
            except Exception as error:  # any failure of fakeredis to start is a crash
                raise Violation("kv: the server does not start", repr(error)) from error
        return HOST, self._port

    def examine(self, *, suspect: bool = False) -> None:  # noqa: ARG002 - this never waits
        """Raise ServerFailure if the server thread has ended."""
        if self._thread is not None and not self._thread.is_alive():
            raise ServerFailure("the server thread has ended", 1, "")

    def linger(self, seconds: float) -> None:
        """Do nothing, because an exception in the server does not end its thread."""

    def stop(self) -> None:
        """Stop the server and close its listening socket."""
        self._stopping()
        self._thread = None

    def _start(self) -> None:
        server = self._class((HOST, 0), **_known(self._class))
        server.RequestHandlerClass = _ending(server.RequestHandlerClass)
        # A handler may fail while it reports an error to its client.
        server.handle_error = lambda *_: None
        # All clients belong to this process, so shutdown need not wait for their threads.
        server.daemon_threads, server.block_on_close = True, False
        self._thread = threading.Thread(
            target=server.serve_forever, kwargs={"poll_interval": 0.05}, daemon=True
        )
        self._thread.start()
        self._port = server.server_address[1]
        self._stopping = weakref.finalize(self, _stop, server)


def _stop(server: Any) -> None:
    server.shutdown()
    server.server_close()


class _Direct:
    """A connection through a fakeredis socket, which takes bytes and returns Python objects."""

    resp3 = False

    def __init__(self, fake: Any) -> None:
        self._socket = fake

    def send(self, data: bytes) -> None:
        """Run the commands in `data`. Exceptions from fakeredis propagate and count as crashes."""
        self._socket.sendall(data)

    def read(self) -> Reply:
        """Return the next reply. Raise Closed if there is none."""
        try:
            return _plain(self._socket.responses.get_nowait())
        except queue.Empty:
            raise Closed("no reply") from None


class DirectFake:
    """fakeredis without a network. This is much faster, and releases before 2.25 have no server."""

    def __init__(self, module: Any) -> None:
        self._module = module
        self._talks: dict[int, _Direct] = {}
        self._pool: Any = None

    def talk(self, speaker: int) -> Connection:
        """Return the connection with this number, and open it if necessary."""
        found = self._talks.get(speaker)
        if found is None:
            if self._pool is None:
                self._pool = self._client().connection_pool
                self._pool.connection_kwargs |= _about()
            # The pool is bypassed because it rejects connections from the 100th on. `connect` is
            # bypassed because it negotiates a protocol, which old releases do not support.
            made = self._pool.connection_class(**self._pool.connection_kwargs)
            found = self._talks[speaker] = _Direct(made._connect())
        return found

    def _client(self) -> Any:
        server = self._server()
        try:
            return self._module.FakeStrictRedis(server=server, protocol=2)
        except TypeError:  # before redis-py 5, which supports only RESP2
            return self._module.FakeStrictRedis(server=server)

    def _server(self) -> Any:
        return self._module.FakeServer(**_known(self._module.FakeServer))

    def hang_up(self, speaker: int) -> None:
        """Drop the connection with this number."""
        self._talks.pop(speaker, None)

    def ask(self, *words: bytes) -> Reply:
        """Send one command and return its reply."""
        talk = self.talk(0)
        talk.send(encode(words))
        return talk.read()

    def clear(self) -> None:
        """Switch to a new fake server, because an exception may have left the old one locked."""
        self._talks.clear()
        if self._pool is not None:
            self._pool.connection_kwargs["server"] = self._server()

    def examine(self) -> tuple[str, str]:
        """Report no failure, because an in-process server cannot crash or hang on its own."""
        return "", ""

    def rest(self) -> None:
        """Do nothing, because no other client shares this server."""

    def stop(self) -> None:
        """Do nothing, because there is no process to stop."""


def _about() -> dict[str, Any]:
    """Return a shared `driver_info` option for connections, if this redis-py has one.

    Without it, each connection looks up the version of redis-py, which takes 28 ms.
    """
    about = getattr(importlib.import_module("redis"), "DriverInfo", None)
    return {} if about is None else {"driver_info": about()}


def servers() -> tuple[CommandServer, CommandServer | None]:
    """Return the installed fakeredis without a network, and its TCP server or None if it has
    none."""
    module = importlib.import_module("fakeredis")
    server_class = getattr(module, "TcpFakeServer", None)
    if server_class is None:
        return DirectFake(module), None
    return DirectFake(module), Private("the server", lambda: TcpFake(server_class), settings=())


def _known(callable_: Callable[..., Any]) -> dict[str, Any]:
    """Return the entries of `WISHES` that `callable_` accepts as parameters."""
    parameters: dict[str, Any] = {}
    with contextlib.suppress(TypeError, ValueError):
        parameters = dict(inspect.signature(callable_).parameters)
    return {name: wish for name, wish in WISHES.items() if name in parameters}


def _plain(reply: Any) -> Reply:
    """Convert a fakeredis reply object to a `Reply`."""
    match type(reply).__name__:
        case "SimpleString":
            return Line(reply.value)
        case "SimpleError":
            return Refusal(reply.value.encode())
        case "list" | "tuple":
            return [_plain(item) for item in reply]
        case "dict":
            return [_plain(part) for pair in reply.items() for part in pair]
        case "str":
            return Line(reply.encode())
        case "float":
            return repr(reply).encode()
    if isinstance(reply, Exception):
        return _refusal(reply)
    found: int | bytes | None = reply
    return found


def _refusal(error: Exception) -> Refusal:
    """Convert a redis-py ResponseError back to an error reply, restoring the code that it strips.

    Any other exception is raised.
    """
    redis: Any = importlib.import_module("redis")
    if not isinstance(error, redis.ResponseError):
        raise error
    text = str(error)
    if text.partition(" ")[0].encode() not in KINDS:
        known = importlib.import_module("redis.connection").DefaultParser.EXCEPTION_CLASSES
        words = [word for word, made in known.items() if made is type(error)]
        text = f"{words[0] if words else 'ERR'} {text}"
    return Refusal(text.encode())
