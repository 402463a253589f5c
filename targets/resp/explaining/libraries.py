"""The code with which a script reads a stream with each library that is shipped as a subject."""

from __future__ import annotations

import dataclasses
import importlib
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.resp.explaining.value_sources import USUAL, Convert
from fuzzfarm.targets.resp.interface import Implementation

_HIREDIS: Final = """\
def read_replies(*chunks, count=1):
    reader, replies = hiredis.Reader(notEnoughData=...), []
    for chunk in chunks:
        reader.feed(chunk)
        while len(replies) < count and (reply := reader.gets()) is not ...:
            replies.append(reply)
    return replies"""
_BLOCKING: Final = """\
def read_replies(*chunks, count=1):
    server, client = socket.socketpair()
    client.settimeout(0.001)
    parser, replies = {parser}(socket_read_size=65536), []
    parser.on_connect(Mock(_sock=client, encoder=redis.Redis().get_encoder()))
    with server, client:
        for chunk in chunks:
            server.sendall(chunk)
            with contextlib.suppress(redis.TimeoutError):
                while len(replies) < count:
                    replies.append(parser.read_response({options}))
    return replies"""
_ASYNC: Final = """\
async def read_replies(*chunks, count=1):
    stream, parser, replies = asyncio.StreamReader(), {parser}(socket_read_size=65536), []
    parser.on_connect(Mock(_reader=stream, encoder=redis.Redis().get_encoder()))
    for index, chunk in enumerate(chunks):
        asyncio.get_running_loop().call_later(index / 1000, stream.feed_data, chunk)
    with contextlib.suppress(asyncio.TimeoutError):
        while len(replies) < count:
            reading = parser.read_response({options})
            replies.append(await asyncio.wait_for(reading, 0.05 + len(chunks) / 100))
    return replies"""
_FAKEREDIS: Final = """\
def read_commands(*chunks, count=1):
    connection, commands = fakeredis.FakeRedis().connection_pool.make_connection()._connect(), []
    connection._process_command = commands.append
    for chunk in chunks:
        for line in io.BytesIO(chunk):  # the TCP server also passes one line at a time
            connection.sendall(line)
    return commands[:count]"""
_STANDARD: Final = (
    *(f"import {module}" for module in ("asyncio", "contextlib", "socket")),
    "from unittest.mock import Mock",
)
_PARSERS: Final = {
    "redis-py": "_RESP2Parser",
    "redis-py-resp3": "_RESP3Parser",
    "redis-py-async": "_AsyncRESP2Parser",
    "redis-py-async-resp3": "_AsyncRESP3Parser",
    "redis-py-hiredis": "_HiredisParser",
    "redis-py-hiredis-async": "_AsyncHiredisParser",
}


@dataclasses.dataclass(frozen=True, slots=True)
class Library:
    """The way to call one parser of a library."""

    function: str
    imports: tuple[str, ...]
    definition: str
    """A function that returns the first `count` values for some chunks, or as many as there are."""
    call: str
    """The template of a call of that function."""
    rejection: str = "Exception"
    """The class of the documented errors."""
    converters: Mapping[str, Convert] = dataclasses.field(default_factory=lambda: USUAL)
    uses_socket: bool = False
    """Whether a chunk has to fit into the buffer of a socket."""


def library_of(subject: Implementation, *, has_push: bool = False) -> Library | None:
    """Return the library of a subject, or None if its parser has no short form."""
    if subject.name == "hiredis":
        converters = {**USUAL, "(": bytes}
        call = "read_replies({})"
        rejection = "hiredis.ProtocolError"
        return Library("hiredis.Reader", ("import hiredis",), _HIREDIS, call, rejection, converters)
    if subject.name == "fakeredis":
        needed = ("import io", "import fakeredis")
        library = Library("fakeredis.FakeSocket.sendall", needed, _FAKEREDIS, "read_commands({})")
        return library if subject.resumes else None  # older releases have another parser
    if subject.name not in _PARSERS:
        return None
    name = _PARSERS[subject.name]
    parser = parser_class(name)
    is_async = name.startswith("_Async")
    options = ""
    if has_push and subject.resp3:
        options = "push_request=True"
    if is_async:
        definition = _ASYNC.format(parser=parser.__name__, options=options)
        call = "asyncio.run(read_replies({}))"
    else:
        definition = _BLOCKING.format(parser=parser.__name__, options=options)
        call = "read_replies({})"
    imports = (
        *_STANDARD,
        "import redis",
        f"from {parser.__module__} import {parser.__name__}",
    )
    return Library(
        f"{parser.__module__}.{parser.__name__}.read_response",
        imports,
        definition,
        call,
        "redis.RedisError",
        {**USUAL, "(": bytes} if "Hiredis" in name else USUAL,
        uses_socket=not is_async,
    )


def parser_class(name: str) -> type:
    """Return the parser of the installed redis-py that has this name since release 5.0."""
    try:
        module = importlib.import_module("redis._parsers")
    except ModuleNotFoundError:
        package = "redis.asyncio" if "Async" in name else "redis"
        module = importlib.import_module(f"{package}.connection")
        name = "HiredisParser" if "Hiredis" in name else "PythonParser"
    found: type = getattr(module, name)
    return found
