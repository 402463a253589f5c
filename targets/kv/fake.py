"""fakeredis as a server: what it does without a network, and how its own TCP server does that.

That server looks for input a hundred times in a second: it gets the dialogs that need a network.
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

from fuzzfarm.targets.kv.play import Connection, Server
from fuzzfarm.targets.kv.servers import HOST, Private, Process
from fuzzfarm.targets.kv.talk import KINDS, Closed, Line, Refusal, Reply, encode
from fuzzfarm.targets.toolkit.oracles import Violation

WISHES: Final = {"server_type": "redis", "server_version": (7, 2), "version": (7,)}
"""Version that a fake is told to be, as far as the release can be told."""


MOMENT_S: Final = 0.002
"""Wall seconds for which a thread of the fake waits for its client, before it looks elsewhere."""


class _Heard:
    """Lines of a client, for a thread of the fake. Some releases ask for them again and again as
    fast as they can, also when the client is gone: here they wait a moment, and the end is an
    error, which they understand.
    """

    def __init__(self, file: Any, connection: socket.socket) -> None:
        self._file = file
        self._connection = connection

    def readline(self, *size: int) -> bytes:
        """The next line, empty when none has come yet. EOFError behind the last one."""
        line: bytes = self._file.readline(*size)
        if line or not select.select([self._connection], [], [], MOMENT_S)[0]:
            return line
        if not self._connection.recv(1, socket.MSG_PEEK):
            self._connection.shutdown(socket.SHUT_WR)  # or the fake sends our error as a reply
            raise EOFError("the client is gone")
        return bytes(self._file.readline(*size))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._file, name)


def _ending(handler: Any) -> Any:
    """The class of request handlers, whose threads end with their clients."""

    def setup(self: Any) -> None:
        handler.setup(self)
        self.rfile = _Heard(self.rfile, self.connection)

    return type(handler.__name__, (handler,), {"setup": setup})


class TcpFake:
    """The TCP server of fakeredis, in a thread of this process."""

    def __init__(self, server_class: Callable[..., Any]) -> None:
        self._server = server_class((HOST, 0), **_known(server_class))
        self._server.RequestHandlerClass = _ending(self._server.RequestHandlerClass)
        self._server.handle_error = lambda *_: None  # it may want to tell that to its client
        # Its clients are this process's own: nobody has to wait for them.
        self._server.daemon_threads, self._server.block_on_close = True, False
        self._thread = threading.Thread(
            target=self._server.serve_forever, kwargs={"poll_interval": 0.05}, daemon=True
        )
        self._thread.start()
        self._stopping = weakref.finalize(self, _stop, self._server)

    @property
    def port(self) -> int:
        """Number of its TCP port on 127.0.0.1."""
        port: int = self._server.server_address[1]
        return port

    def ended(self, patience_s: float = 0.0) -> int | None:  # noqa: ARG002 - it never waits
        """1 when its thread ended."""
        return None if self._thread.is_alive() else 1

    def last_words(self, lines: int = 5) -> str:  # noqa: ARG002 - there are none
        """Nothing: what it prints goes to the log of the job."""
        return ""

    def stop(self) -> None:
        """Take no more connections, and end those that there are."""
        self._stopping()


def _stop(server: Any) -> None:
    server.shutdown()
    server.server_close()


class _Direct:
    """The socket of a fake connection, to which commands are sent as bytes; replies are objects."""

    resp3 = False

    def __init__(self, fake: Any) -> None:
        self._socket = fake

    def send(self, data: bytes) -> None:
        """Run the commands. What escapes from them is the fake's own error."""
        self._socket.sendall(data)

    def read(self) -> Reply:
        """The next reply; Closed when none waits."""
        try:
            return _plain(self._socket.responses.get_nowait())
        except queue.Empty:
            raise Closed("no reply") from None


class DirectFake:
    """The fake without a network: many times as fast, and all that releases before 2.25 have."""

    def __init__(self, module: Any) -> None:
        self._module = module
        self._talks: dict[int, _Direct] = {}
        self._pool: Any = None

    def talk(self, speaker: int) -> Connection:
        """The connection of a speaker."""
        found = self._talks.get(speaker)
        if found is None:
            if self._pool is None:
                self._pool = self._client().connection_pool
                self._pool.connection_kwargs |= _about()
            # The pool itself would count connections, and refuse them from the 100th on. Their own
            # `connect` would negotiate a protocol first, which old releases do not know.
            made = self._pool.connection_class(**self._pool.connection_kwargs)
            found = self._talks[speaker] = _Direct(made._connect())
        return found

    def _client(self) -> Any:
        server = self._server()
        try:
            return self._module.FakeStrictRedis(server=server, protocol=2)
        except TypeError:  # before redis-py 5, which speaks nothing else
            return self._module.FakeStrictRedis(server=server)

    def _server(self) -> Any:
        return self._module.FakeServer(**_known(self._module.FakeServer))

    def hang_up(self, speaker: int) -> None:
        """Forget the connection of a speaker."""
        self._talks.pop(speaker, None)

    def ask(self, *words: bytes) -> Reply:
        """The reply to one command."""
        talk = self.talk(0)
        talk.send(encode(words))
        return talk.read()

    def clear(self) -> None:
        """Begin with another fake: what escaped from the last one may have left it locked."""
        self._talks.clear()
        if self._pool is not None:
            self._pool.connection_kwargs["server"] = self._server()

    def examine(self) -> tuple[str, str]:
        """Nothing can be wrong with it: it is in this process."""
        return "", ""

    def rest(self) -> None:
        """Nobody else waits for it."""

    def stop(self) -> None:
        """Nothing runs."""


def _about() -> dict[str, Any]:
    """What a connection says of redis-py, where it does: or each looks for its version among all
    packages, which takes 28 ms."""
    about = getattr(importlib.import_module("redis"), "DriverInfo", None)
    return {} if about is None else {"driver_info": about()}


def servers() -> tuple[Server, Server | None]:
    """fakeredis as it is installed: without a network, and over TCP if it has a server."""
    module = importlib.import_module("fakeredis")
    server_class = getattr(module, "TcpFakeServer", None)
    if server_class is None:
        return DirectFake(module), None

    def start() -> Process:
        try:
            return TcpFake(server_class)
        except Exception as error:  # of any class: a fake that does not start is a crash
            raise Violation("kv: the server does not start", repr(error)) from error

    return DirectFake(module), Private("the server", start, settings=())


def _known(callable_: Callable[..., Any]) -> dict[str, Any]:
    """The wishes that this release has parameters for."""
    parameters: dict[str, Any] = {}
    with contextlib.suppress(TypeError, ValueError):
        parameters = dict(inspect.signature(callable_).parameters)
    return {name: wish for name, wish in WISHES.items() if name in parameters}


def _plain(reply: Any) -> Reply:
    """An object of the fake as a reply of the protocol."""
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
    """An error of redis-py as the reply that it was made of: it leaves out the words that it knows.

    What is none of its errors is raised.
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
