"""Adapters that give every parser the same interface. Each imports its package only when called.

An adapter converts documented errors to ProtocolError, and values to frames. Any other exception is
a crash. The adapters also find the parsers in older releases, where the modules have other names.
"""

from __future__ import annotations

import functools
import importlib
import inspect
import io
from collections.abc import Callable, Iterable
from types import ModuleType
from typing import Any, Final

from fuzzfarm.targets.resp.checks.differences import CLAIMS
from fuzzfarm.targets.resp.frames import Array, Bulk, Frame, ProtocolError, encode
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.resp.reference import faulty
from fuzzfarm.targets.resp.reference.parser import CONTRACT
from fuzzfarm.targets.resp.reference.serving import Connection
from fuzzfarm.targets.resp.subjects.tcp import tcp_server
from fuzzfarm.targets.resp.subjects.values import to_frame
from fuzzfarm.targets.toolkit.world.memory_network import MemorySocket, Peer, Script

REDIS_MERGES: Final = frozenset({"simple as bulk", "error without text"})
"""The distinctions that redis-py loses.

It returns bytes for both simple and bulk strings, and maps errors to exception classes without
their code.
"""
REDIS3_MERGES: Final = REDIS_MERGES | {
    "verbatim as bulk",
    "big number as integer",
    "set as array",
    "push as array",
    "bulk error as error",
    "map as dictionary",
}
HIREDIS_MERGES: Final = frozenset(
    {
        "simple as bulk",
        "verbatim as bulk",
        "big number as bulk",
        "set as array",
        "push as array",
        "map as dictionary",
    }
)


def reference() -> Implementation:
    """Return the reference parser in RESP2 mode, which follows the contract exactly."""
    return Implementation(
        name="reference",
        decoder=faulty.decoder(),
        limits=CONTRACT,
        states_reasons=True,
        serves=True,
        encode=encode,
        serve=lambda request: Connection(faulty.decoder()).receive(request),
        modules=(
            "fuzzfarm.targets.resp.reference.parser",
            "fuzzfarm.targets.resp.reference.faulty",
        ),
        variants=(reference_resp3(),),
    )


def reference_resp3() -> Implementation:
    """Return the reference parser in RESP3 mode, which is also a baseline for other parsers."""
    return Implementation(
        name="reference-resp3",
        decoder=functools.partial(faulty.decoder(), resp3=True),
        resp3=True,
        limits=CONTRACT,
        states_reasons=True,
        serves=True,
        encode=encode,
        modules=(
            "fuzzfarm.targets.resp.reference.parser",
            "fuzzfarm.targets.resp.reference.faulty",
        ),
    )


class _Connection:
    """A stand-in for a redis-py connection, with the attributes that its parsers read."""

    socket_timeout = 0.1

    def __init__(self, peer: Peer, encoder: object) -> None:
        self._sock = MemorySocket(peer)
        self.encoder = encoder


PUSH_HANDLERS: Final = (
    "push_handler_func",
    "pubsub_push_handler_func",
    "invalidation_push_handler_func",
)
"""The push handler attributes of redis-py's parsers, by release. Unhandled pushes are dropped."""


class ConnectedParser:
    """A redis-py parser that is attached to a connection and reads replies without decoding
    them."""

    def __init__(self, parser_class: type[Any], connection: object, *, pushes: bool) -> None:
        self.parser = parser_class(65536)
        self.parser.on_connect(connection)
        self._options: dict[str, bool] = {"disable_decoding": True}
        if pushes:
            # Without `push_request`, the parser passes a push to its handler and skips it.
            self._options["push_request"] = True
            handle = getattr(self.parser, "handle_push_response", None)
            taken = _later if inspect.iscoroutinefunction(handle) else _now
            for name in PUSH_HANDLERS:
                if hasattr(self.parser, name):
                    setattr(self.parser, name, taken)

    def read(self) -> Any:
        """Return the next reply, or a coroutine for it if the parser is asynchronous."""
        return self.parser.read_response(**self._options)


async def _later(response: Any) -> Any:
    return response


def _now(response: Any) -> Any:
    return response


class RedisDecoder:
    """A `Decoder` that runs a redis-py parser on an in-memory socket with a read timeout."""

    def __init__(
        self, parser_class: type[Any], errors: ModuleType, encoder: object, *, resp3: bool
    ) -> None:
        self._errors = errors
        self._server = Script(ends=False)
        connection = _Connection(self._server, encoder)
        self._connected = ConnectedParser(parser_class, connection, pushes=resp3)

    def feed(self, chunk: bytes) -> list[Frame]:
        """Consume `chunk` and return the frames that it completes."""
        if chunk:
            self._server.chunks.append(chunk)
        frames: list[Frame] = []
        try:
            while True:
                frames.append(to_frame(self._connected.read()))
        except (self._errors.TimeoutError, TimeoutError):  # connections handle both
            return frames
        except self._errors.RedisError as error:
            raise ProtocolError(str(error), tuple(frames)) from error


def _redis(parser: str, *, resp3: bool) -> Callable[[], RedisDecoder]:
    """Return a factory of decoders for the class named `parser`, or its equivalent before 5.0."""
    redis_connection = importlib.import_module("redis.connection")
    errors = importlib.import_module("redis.exceptions")
    try:
        parsers: ModuleType = importlib.import_module("redis._parsers")
        parser_class = getattr(parsers, parser)
        encoder_class = parsers.Encoder
    except ModuleNotFoundError:  # before redis-py 5.0
        if resp3:
            raise
        parser_class = redis_connection.PythonParser
        encoder_class = redis_connection.Encoder
    encoder = encoder_class("utf-8", "strict", False)
    return lambda: RedisDecoder(parser_class, errors, encoder, resp3=resp3)


def redis_py() -> Implementation:
    """Return the adapter for redis-py's pure-Python RESP2 parser."""
    return Implementation(
        name="redis-py",
        decoder=_redis("_RESP2Parser", resp3=False),
        merges=REDIS_MERGES,
        modules=("redis._parsers", "redis.connection"),
    )


def redis_py_resp3() -> Implementation:
    """Return the adapter for redis-py's pure-Python RESP3 parser."""
    return Implementation(
        name="redis-py-resp3",
        decoder=_redis("_RESP3Parser", resp3=True),
        resp3=True,
        merges=REDIS3_MERGES,
        modules=("redis._parsers", "redis.connection"),
    )


_NOTHING: Final = object()


class _HiredisDecoder:
    """A `Decoder` that runs `hiredis.Reader` without decoding strings."""

    def __init__(self, module: Any) -> None:
        self._documented = module.ProtocolError
        self._nothing: object = _NOTHING
        try:
            self._reader = module.Reader(notEnoughData=_NOTHING)
        except TypeError:  # hiredis 2.0 and earlier always return False for an incomplete reply
            self._reader, self._nothing = module.Reader(), False
        push = getattr(module, "PushNotification", None)
        self._list_class = (
            (lambda value: "push" if isinstance(value, push) else "array") if push else None
        )

    def feed(self, chunk: bytes) -> list[Frame]:
        """Consume `chunk` and return the frames that it completes."""
        frames: list[Frame] = []
        self._reader.feed(chunk)
        try:
            while (value := self._reader.gets()) is not self._nothing:
                frames.append(to_frame(value, self._list_class))
        except self._documented as error:
            raise ProtocolError(str(error), tuple(frames)) from error
        except TypeError as error:
            # Since 3.1.1, hiredis raises TypeError on purpose for an aggregate as a dict or set
            # key.
            if "unhashable" not in str(error):
                raise
            raise ProtocolError(str(error), tuple(frames)) from error
        return frames


def hiredis() -> Implementation:
    """Return the adapter for hiredis, the C parser, which reads RESP2 and RESP3."""
    module = importlib.import_module("hiredis")
    return Implementation(
        name="hiredis",
        decoder=lambda: _HiredisDecoder(module),
        resp3=True,
        merges=HIREDIS_MERGES,
        modules=("hiredis",),
        declines=CLAIMS,
        guide=reference_resp3(),
    )


class _FakeredisDecoder:
    """A `Decoder` that feeds fakeredis's command parser line by line, as its TCP handler does."""

    def __init__(self, socket_class: type[Any], documented: type[Exception]) -> None:
        self._commands: list[Frame] = []
        self._socket = socket_class(self._commands)
        self._documented = documented

    def feed(self, chunk: bytes) -> list[Frame]:
        """Consume `chunk` and return the commands that it completes."""
        try:
            for line in io.BytesIO(chunk):
                self._socket.sendall(line)
        except self._documented as error:
            raise ProtocolError(str(error), tuple(self._commands)) from error
        frames = list(self._commands)
        self._commands.clear()
        return frames


class _Dry(Exception):
    """A blocking reader needs more bytes than have arrived."""


class _Blocking(io.RawIOBase):
    """A stream that raises `_Dry` wherever a real stream would block."""

    def __init__(self, data: bytearray) -> None:
        self.data = data
        self.at = 0

    def readable(self) -> bool:
        """Return True, because the stream supports reading."""
        return True

    def readline(self, _size: int | None = -1, /) -> bytes:
        """Return the next complete line, or raise `_Dry`."""
        end = self.data.find(b"\n", self.at) + 1
        if not end:
            raise _Dry
        line, self.at = bytes(self.data[self.at : end]), end
        return line

    def read(self, size: int = -1, /) -> bytes:
        """Return exactly `size` bytes, or raise `_Dry`. A negative size would block forever."""
        if size < 0 or self.at + size > len(self.data):
            raise _Dry
        data, self.at = bytes(self.data[self.at : self.at + size]), self.at + size
        return data


class _FakeredisReaderDecoder:
    """A `Decoder` for the blocking reader that fakeredis had before 2.33.

    A blocking read would wait in the middle of a command. This adapter instead restarts the command
    when more bytes arrive, which produces the same values.
    """

    def __init__(self, reader_class: type[Any]) -> None:
        self._data = bytearray()
        self._reader_class = reader_class

    def feed(self, chunk: bytes) -> list[Frame]:
        """Consume `chunk` and return the commands that it completes."""
        self._data += chunk
        stream = _Blocking(self._data)
        frames: list[Frame] = []
        done = 0
        while done < len(self._data):
            try:
                frames.append(to_frame(self._reader_class(stream).load()))
            except _Dry:
                break
            done = stream.at
        del self._data[:done]
        return frames


def _fakeredis_socket(base: type[Any]) -> type[Any]:
    """Return a subclass of the fake socket `base` that records commands instead of running them."""

    class Capturing(base):  # type: ignore[misc]
        """A fake socket without a server, which has only the parser and the attributes it uses."""

        class _server:
            server_type = "redis"

        _client_info: Final = {"raddr": "fuzz"}

        def __init__(self, commands: list[Frame]) -> None:
            self._commands = commands
            self._paused = False
            self._killed = False
            self._parser = self._parse_commands()
            self._parser.send(None)

        def __del__(self) -> None:
            """Do nothing, because no connection was opened."""

        def sendall(self, data: bytes) -> None:
            self._parser.send(data)

        def _process_command(self, fields: Iterable[bytes]) -> None:
            self._commands.append(Array(tuple(Bulk(bytes(field)) for field in fields)))

    return Capturing


def fakeredis() -> Implementation:
    """Return the adapter for the command parser of fakeredis's TCP server."""
    tcp: Any = None
    for module_name in ("fakeredis._clients._tcp_server", "fakeredis._tcp_server"):
        try:
            tcp = importlib.import_module(module_name)
            break
        except ModuleNotFoundError as error:
            if error.name not in (module_name, "fakeredis._clients"):
                raise
    if tcp is None:
        raise ModuleNotFoundError("fakeredis has no TCP server in this release", name="fakeredis")
    reader = getattr(tcp, "Reader", None)
    if reader is not None:
        return Implementation(
            name="fakeredis",
            decoder=lambda: _FakeredisReaderDecoder(reader),
            serves=True,
            commands=True,
            resumes=False,
            serve=tcp_server(tcp),
            modules=("fakeredis",),
        )
    documented: type[Exception] = importlib.import_module("fakeredis._helpers").SimpleError
    try:
        module_name = "fakeredis._socket._base"
        base = importlib.import_module(module_name).BaseFakeSocket
    except ModuleNotFoundError:
        base = importlib.import_module("fakeredis._basefakesocket").BaseFakeSocket
    capturing = _fakeredis_socket(base)
    return Implementation(
        name="fakeredis",
        decoder=lambda: _FakeredisDecoder(capturing, documented),
        serves=True,
        commands=True,
        serve=tcp_server(tcp),
        modules=("fakeredis",),
    )
