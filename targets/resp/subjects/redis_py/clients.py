"""Real redis-py clients on in-memory connections, which receive the replies that a check provides.

The connection, handshake, parser, response callbacks and pipelines are redis-py's own code. Only
the socket, or the pair of asyncio streams, is replaced.
"""

from __future__ import annotations

import asyncio
import dataclasses
import functools
import importlib
import inspect
import weakref
from collections.abc import Callable
from types import ModuleType
from typing import Any, Final

from fuzzfarm.targets.resp.inputs.frames import Array, Bulk, Integer, Map, encode
from fuzzfarm.targets.resp.reference.parser import Decoder
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.exchange import CallAndReply
from fuzzfarm.targets.toolkit.world.memory_network import MemorySocket, Writer

HELLO: Final = Map(
    (
        (Bulk(b"server"), Bulk(b"redis")),
        (Bulk(b"version"), Bulk(b"8.0.0")),
        (Bulk(b"proto"), Integer(3)),
        (Bulk(b"id"), Integer(7)),
        (Bulk(b"mode"), Bulk(b"standalone")),
        (Bulk(b"role"), Bulk(b"master")),
        (Bulk(b"modules"), Array(())),
    )
)


@dataclasses.dataclass(frozen=True, slots=True)
class Way:
    """A client configuration with which a reply is read."""

    protocol: int | None
    """The client's `protocol` argument, or None for its default."""
    unified: bool = False
    """Whether the client has `legacy_responses=False`, which exists since redis-py 8."""
    decode: bool = False
    """Whether the client has `decode_responses=True`."""
    hiredis: bool = False
    """Whether the client uses the C parser, hiredis."""
    asynchronous: bool = False
    pipelined: bool = False
    """Whether the command is sent as the only command of a transaction."""

    @property
    def options(self) -> list[str]:
        """The arguments of the client, as source code."""
        options = (
            f"protocol={self.protocol}" if self.protocol else "",
            "legacy_responses=False" if self.unified else "",
            "decode_responses=True" if self.decode else "",
        )
        return [*filter(None, options)]

    def __str__(self) -> str:
        """Return the configuration as a user of redis-py would write it."""
        return (
            f"{'asyncio.' * self.asynchronous}Redis({', '.join(self.options)})"
            f"{' with hiredis' * self.hiredis}{' in a transaction' * self.pipelined}"
        )


class _Server:
    """A mock server that completes the handshake and then answers with prepared replies."""

    def __init__(self) -> None:
        self.replies: list[bytes] | None = None
        """The prepared replies, one per command. None while the handshake is in progress."""
        self._decoder = Decoder()
        self._answers = bytearray()

    def received(self, data: bytes) -> None:
        """Parse the commands in `data` and queue a reply to each."""
        for command in self._decoder.feed(data):
            if self.replies is None:
                hello = isinstance(command, Array) and command.items[:1] == (Bulk(b"HELLO"),)
                self._answers += encode(HELLO, b"_\r\n") if hello else b"+OK\r\n"
            elif self.replies:
                self._answers += self.replies.pop(0)

    def wanted(self) -> bytes:
        """Return the queued replies. Raise TimeoutError if there are none."""
        if not self._answers:
            raise TimeoutError("timed out")
        answers = bytes(self._answers)
        self._answers.clear()
        return answers


class Clients:
    """A cache with one client per configuration. A client is replaced after it has failed."""

    def __init__(self) -> None:
        self._redis = importlib.import_module("redis")
        self._connection = importlib.import_module("redis.connection")
        try:
            self._asyncio: ModuleType | None = importlib.import_module("redis.asyncio")
            self._asyncio_connection = importlib.import_module("redis.asyncio.connection")
        except ImportError:  # redis-py before 4.2, or a dependency of its asyncio client is missing
            self._asyncio = None
        self.errors = importlib.import_module("redis.exceptions")
        options = inspect.signature(self._redis.Redis.__init__).parameters
        self.protocols = "protocol" in options
        self.unifies = "legacy_responses" in options
        self._servers: dict[Way, _Server] = {}
        self._made: dict[Way, Any] = {}
        self._loop: asyncio.AbstractEventLoop | None = None

    def can(self, way: Way) -> bool:
        """Return whether the installed redis-py supports this configuration."""
        if (way.protocol is not None and not self.protocols) or (way.unified and not self.unifies):
            return False
        if way.hiredis and self._parser(way) is None:
            return False
        return not way.asynchronous or self._asyncio is not None

    def speaks_resp2(self, way: Way) -> bool:
        """Return whether a client with this configuration gets the replies of RESP2."""
        return way.protocol == 2 or (way.protocol is None and not self.unifies)

    # One entry per configuration, and `self` lives as long as the worker.
    @functools.cache  # noqa: B019 - see above
    def _parser(self, way: Way) -> Any:
        """Return the parser class for a configuration, or None if it is not available."""
        start = "_Async" if way.asynchronous else "_"
        wanted = [f"{start}HiredisParser"] if way.hiredis else [f"{start}RESP2Parser"]
        wanted.append("HiredisParser" if way.hiredis else "PythonParser")  # before redis-py 5
        # The farm may have a hiredis that the project's redis-py cannot import.
        if way.hiredis and not importlib.import_module("redis.utils").HIREDIS_AVAILABLE:
            return None
        module = self._asyncio_connection if way.asynchronous else self._connection
        found = (getattr(module, name, None) for name in wanted)
        return next((parser for parser in found if parser is not None), None)

    def supports(self, exchange: CallAndReply) -> bool:
        """Return whether the installed redis-py has the method, arguments and parser needed."""
        signature = self._signature(exchange.method)
        if signature is None or (exchange.needs and not self._has(exchange.needs)):
            return False
        try:
            signature.bind(None, *exchange.arguments, **exchange.options)
        except TypeError:
            return False
        return True

    @functools.cache  # noqa: B019 - one entry per client method
    def _signature(self, method: str) -> inspect.Signature | None:
        call = getattr(self._redis.Redis, method, None)
        return None if call is None else inspect.signature(call)

    @functools.cache  # noqa: B019 - one entry per command parser method
    def _has(self, reference: str) -> bool:
        module, _, path = reference.partition(":")
        try:
            thing: Any = importlib.import_module(module)
        except ModuleNotFoundError:
            return False
        for attribute in path.split("."):
            thing = getattr(thing, attribute, None)
        return thing is not None

    def forget(self, way: Way) -> None:
        """Drop the client for this configuration, so that the next call uses a new connection."""
        self._made.pop(way, None)

    def ask(self, way: Way, call: Callable[[Any], Any], replies: list[bytes]) -> Any:
        """Return the result of `call(client)` when the server answers its commands with `replies`.

        If the client raises an exception, it propagates, and the client is not used again.
        """
        try:
            client = self._client(way)
            self._servers[way].replies = replies
            if not way.asynchronous:
                return self._call(client, way, call)
            return self._run(self._await(client, way, call))
        except BaseException:
            self._made.pop(way, None)
            raise

    def _call(self, client: Any, way: Way, call: Callable[[Any], Any]) -> Any:
        if not way.pipelined:
            return call(client)
        with client.pipeline(transaction=True) as pipeline:
            call(pipeline)
            (value,) = pipeline.execute()
        return value

    async def _await(self, client: Any, way: Way, call: Callable[[Any], Any]) -> Any:
        if not way.pipelined:
            return await call(client)
        async with client.pipeline(transaction=True) as pipeline:
            call(pipeline)
            (value,) = await pipeline.execute()
        return value

    def _run(self, waiting: Any) -> Any:
        if self._loop is None:
            self._loop = asyncio.new_event_loop()
            weakref.finalize(self, self._loop.close)
        return self._loop.run_until_complete(waiting)

    def _client(self, way: Way) -> Any:
        if way in self._made:
            return self._made[way]
        server = self._servers[way] = _Server()
        module = self._asyncio if way.asynchronous else self._redis
        assert module is not None
        connection = _async_connection if way.asynchronous else _connection
        base = (self._asyncio_connection if way.asynchronous else self._connection).Connection
        options: dict[str, Any] = {
            "connection_class": connection(base, server),
            "parser_class": self._parser(way),
            "decode_responses": way.decode,
            "socket_timeout": None,
            "socket_connect_timeout": None,
        }
        if self.protocols and way.protocol is not None:
            options["protocol"] = way.protocol
        if self.unifies:
            options["legacy_responses"] = not way.unified
        client = module.Redis(connection_pool=module.ConnectionPool(**options))
        if way.asynchronous:
            self._run(self._greet(client))
        else:
            pool = client.connection_pool
            pool.release(_from_pool(pool))
        self._made[way] = client
        return client

    async def _greet(self, client: Any) -> None:
        pool = client.connection_pool
        await pool.release(await _from_pool(pool))


def _from_pool(pool: Any) -> Any:
    """Get a connection from the pool. Before redis-py 5.3, that required a command name."""
    name = inspect.signature(pool.get_connection).parameters.get("command_name")
    named = name is not None and name.default is inspect.Parameter.empty
    return pool.get_connection("_") if named else pool.get_connection()


def _connection(base: type[Any], server: _Server) -> type[Any]:
    """Return a subclass of the connection class `base` that connects to `server` in memory."""

    class InMemory(base):  # type: ignore[misc]
        """A blocking connection to the mock server."""

        def _connect(self) -> MemorySocket:
            return MemorySocket(server)

        # The signature is that of `base`.
        def can_read(self, timeout: float = 0) -> bool:  # noqa: ARG002 - see above
            """Return False, because the mock server sends nothing unless it is asked."""
            return False

    return InMemory


def _async_connection(base: type[Any], server: _Server) -> type[Any]:
    """Return a subclass of the asyncio connection class `base` that connects to `server`."""

    class InMemory(base):  # type: ignore[misc]
        """An asyncio connection to the mock server."""

        async def _connect(self) -> None:
            self._reader = asyncio.StreamReader()
            self._writer = Writer(server, self._reader)

        def __del__(self) -> None:
            """Do nothing, because no socket was opened."""

    return InMemory
