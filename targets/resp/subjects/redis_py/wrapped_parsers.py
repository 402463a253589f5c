"""Adapters for redis-py's asyncio parsers and for its wrappers around hiredis.

No event loop runs. The adapter feeds an in-memory stream and resumes the parser's coroutine itself.
"""

from __future__ import annotations

import asyncio
import atexit
import functools
import importlib
import inspect
from collections.abc import Callable, Coroutine
from types import ModuleType
from typing import Any, Final

from fuzzfarm.targets.resp.checks.specification import OLD_NULLS
from fuzzfarm.targets.resp.inputs.frames import Frame, ProtocolError
from fuzzfarm.targets.resp.interface import RESP3, Implementation, Style, incremental
from fuzzfarm.targets.resp.subjects.client_values import to_frame
from fuzzfarm.targets.resp.subjects.hiredis import (
    CLAIMS,
    HIREDIS_MERGES,
)
from fuzzfarm.targets.resp.subjects.redis_py.parsers import (
    REDIS3_MERGES,
    REDIS_MERGES,
    ConnectedParser,
    RedisDecoder,
)
from fuzzfarm.targets.resp.subjects.reference import reference_resp3

WRAPPED_MERGES: Final = HIREDIS_MERGES | REDIS3_MERGES


@functools.cache
def _loop() -> asyncio.AbstractEventLoop:
    """Return an event loop that only creates futures and is never run."""
    loop = asyncio.new_event_loop()
    atexit.register(loop.close)
    return loop


class _Connection:
    """A stand-in for an asyncio connection of redis-py, with the attributes that its parsers
    read."""

    def __init__(self, encoder: object) -> None:
        self._reader = asyncio.StreamReader(loop=_loop())
        self.encoder = encoder


class _AsyncDecoder:
    """A decoder that runs an asyncio parser of redis-py without decoding strings."""

    def __init__(
        self, parser_class: type[Any], errors: ModuleType, encoder: object, *, pushes: bool
    ) -> None:
        self._errors = errors
        self._connection = _Connection(encoder)
        self._connected = ConnectedParser(parser_class, self._connection, pushes=pushes)
        self._reading: Coroutine[Any, Any, Any] | None = None

    def feed(self, chunk: bytes) -> list[Frame]:
        """Consume `chunk` and return the frames that it completes."""
        frames: list[Frame] = []
        if not chunk:
            return frames
        self._connection._reader.feed_data(chunk)
        try:
            while True:
                if self._reading is None:
                    self._reading = self._connected.read()
                try:
                    self._reading.send(None)
                except StopIteration as done:
                    self._reading = None
                    frames.append(to_frame(done.value))
                else:
                    return frames  # the parser is waiting for more bytes
        except self._errors.RedisError as error:
            self._reading = None
            raise ProtocolError(str(error), tuple(frames)) from error


def _maker(parser: str, *, pushes: bool) -> Callable[[], _AsyncDecoder]:
    parsers = importlib.import_module("redis._parsers")
    errors = importlib.import_module("redis.exceptions")
    encoder = parsers.Encoder("utf-8", "strict", False)
    parser_class = getattr(parsers, parser)
    return lambda: _AsyncDecoder(parser_class, errors, encoder, pushes=pushes)


def redis_py_async() -> Implementation:
    """Return the adapter for redis-py's pure-Python asyncio parsers, RESP2 and RESP3."""
    return Implementation(
        name="redis-py-async",
        read=incremental(_maker("_AsyncRESP2Parser", pushes=False)),
        merges=REDIS_MERGES,
        modules=("redis._parsers",),
        variants=(redis_py_async_resp3(),),
    )


def redis_py_async_resp3() -> Implementation:
    """Return the adapter for redis-py's pure-Python asyncio parser for RESP3."""
    return Implementation(
        name="redis-py-async-resp3",
        read=incremental(_maker("_AsyncRESP3Parser", pushes=True)),
        features=RESP3,
        style=Style(misreads_null=True),
        merges=REDIS3_MERGES,
        modules=("redis._parsers",),
    )


def redis_py_hiredis() -> Implementation:
    """Return the adapter for redis-py's blocking and asyncio wrappers around hiredis."""
    importlib.import_module("hiredis")
    parsers = importlib.import_module("redis._parsers")
    errors = importlib.import_module("redis.exceptions")
    encoder = parsers.Encoder("utf-8", "strict", False)
    # The wrapper handles pushes since redis-py 5.3. Earlier releases return them as lists.
    pushes = "push_request" in inspect.signature(parsers._HiredisParser.read_response).parameters

    def decoder() -> RedisDecoder:
        return RedisDecoder(parsers._HiredisParser, errors, encoder, resp3=pushes)

    asynchronous = Implementation(
        name="redis-py-hiredis-async",
        read=incremental(_maker("_AsyncHiredisParser", pushes=pushes)),
        features=RESP3,
        style=Style(forms=OLD_NULLS),
        merges=WRAPPED_MERGES,
        modules=("redis._parsers", "hiredis"),
    )
    return Implementation(
        name="redis-py-hiredis",
        read=incremental(decoder),
        features=RESP3,
        style=Style(forms=OLD_NULLS),
        merges=WRAPPED_MERGES,
        modules=("redis._parsers", "hiredis"),
        declines=CLAIMS,
        guide=reference_resp3(),
        variants=(asynchronous,),
    )
