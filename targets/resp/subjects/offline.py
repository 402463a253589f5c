"""The functions with which findings call redis-py, hiredis and fakeredis without a Redis server.

Reported sessions import them, so their names and arguments must stay. An exported test has a copy,
so each imports its own library, and uses nothing else of this module.
"""

from __future__ import annotations

import asyncio
import contextlib
import io
import itertools
import socket
from collections.abc import Callable
from typing import Any
from unittest import mock


def hiredis_replies(*chunks: bytes, count: int = 1) -> list[object]:
    """Return the first `count` values that hiredis reads, or as many as there are."""
    import hiredis

    reader = hiredis.Reader(notEnoughData=...)
    replies: list[object] = []
    for chunk in chunks:
        reader.feed(chunk)
        while len(replies) < count and (reply := reader.gets()) is not ...:
            replies.append(reply)
    return replies


def read_replies(kind: type, *chunks: bytes, count: int = 1, **options: bool) -> list[object]:
    """Return those values for a class of redis-py's blocking parsers."""
    import redis

    server, client = socket.socketpair()
    client.settimeout(0.001)
    parser = kind(socket_read_size=65536)
    parser.on_connect(mock.Mock(_sock=client, encoder=redis.Redis().get_encoder()))
    replies: list[object] = []
    with server, client:
        for chunk in chunks:
            server.sendall(chunk)
            with contextlib.suppress(redis.TimeoutError):
                while len(replies) < count:
                    replies.append(parser.read_response(**options))
    return replies


async def await_replies(kind: type, *chunks: bytes, count: int = 1, **options: bool) -> object:
    """Return those values for a class of redis-py's asyncio parsers."""
    import redis

    stream = asyncio.StreamReader()
    parser = kind(socket_read_size=65536)
    parser.on_connect(mock.Mock(_reader=stream, encoder=redis.Redis().get_encoder()))
    for index, chunk in enumerate(chunks):
        asyncio.get_running_loop().call_later(index / 1000, stream.feed_data, chunk)
    replies: list[object] = []
    with contextlib.suppress(asyncio.TimeoutError):
        while len(replies) < count:
            reading = parser.read_response(**options)
            replies.append(await asyncio.wait_for(reading, 0.05 + len(chunks) / 100))
    return replies


def read_commands(*chunks: bytes, count: int = 1) -> list[object]:
    """Return the first `count` commands that fakeredis reads."""
    import fakeredis

    connection = fakeredis.FakeRedis().connection_pool.make_connection()._connect()
    commands: list[object] = []
    connection._process_command = commands.append
    for chunk in chunks:
        for line in io.BytesIO(chunk):  # the TCP server also passes one line at a time
            connection.sendall(line)
    return commands[:count]


def replies_to(request: bytes) -> bytes:
    """Return the bytes with which fakeredis's TCP server answers."""
    import fakeredis

    client, connection = socket.socketpair()
    with client, fakeredis.TcpFakeServer(("127.0.0.1", 0), bind_and_activate=False) as server:
        client.sendall(request)
        client.shutdown(socket.SHUT_WR)
        with connection:
            server.RequestHandlerClass(connection, ("client", 1), server)
        return client.recv(1 << 20)


def client_for(replies: bytes, **options: object) -> Any:
    """Return a blocking client that receives these bytes, whatever it sends."""
    import redis

    pool, data = redis.ConnectionPool(**options), io.BytesIO(replies)
    connection = pool.make_connection()
    connection._connect = mock.Mock(side_effect=OSError)  # there is no server
    connection._sock = mock.Mock(recv=data.read, recv_into=data.readinto)
    connection._parser.on_connect(connection)
    pool.get_connection, pool.release = mock.Mock(return_value=connection), mock.Mock()
    return redis.Redis(connection_pool=pool)


async def ask(call: Callable[[Any], Any], replies: bytes, **options: object) -> object:
    """Return the result of a call on an asyncio client that receives these bytes."""
    import redis.asyncio

    pool = redis.asyncio.ConnectionPool(**options)
    connection = pool.make_connection()
    connection._connect = mock.AsyncMock(side_effect=OSError)  # there is no server
    connection._reader = asyncio.StreamReader()
    connection._reader.feed_data(replies)
    connection._writer = mock.Mock(drain=mock.AsyncMock())
    connection._parser.on_connect(connection)
    connection.disconnect = mock.AsyncMock()
    pool.get_connection, pool.release = mock.AsyncMock(return_value=connection), mock.AsyncMock()
    value = await call(redis.asyncio.Redis(connection_pool=pool))
    connection._writer = None
    return value


def subscriber_for(data: bytes, **options: object) -> Any:
    """Return a subscriber that receives these bytes, and then nothing."""
    import redis

    chunks = itertools.chain([data], itertools.repeat(TimeoutError))
    pool = redis.ConnectionPool(**options)
    connection = pool.make_connection()
    connection._connect = lambda: mock.Mock(recv=mock.Mock(side_effect=chunks))
    connection.on_connect = lambda **_: connection._parser.on_connect(connection)
    connection.on_connect_check_health = connection.on_connect
    connection.connect()
    pool.get_connection, pool.release = mock.Mock(return_value=connection), mock.Mock()
    subscriber = redis.client.PubSub(pool)
    subscriber.subscribe("news")
    return subscriber


async def after_cancelling(
    cancelled: Callable[[Any], Any], later: Callable[[Any], Any], given: int, **options: object
) -> object:
    """Cancel a request to echo "old" after `given` bytes of its reply, and make a later one.

    Return the reply to that one, or its exception.
    """
    import redis.asyncio

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer):
            while header := await reader.readline():
                lines = [await reader.readline() for _ in range(2 * int(header[1:]))]
                replies = {b"ECHO": b"".join(lines[2:]), b"HELLO": b"%1\r\n+proto\r\n:3\r\n"}
                reply = replies.get(lines[1].strip(), b"+OK\r\n" if lines[2:] else b"+PONG\r\n")
                writer.write(reply[:given])
                await asyncio.sleep(0.2 if b"old" in reply else 0)
                writer.write(reply[given:])

    with contextlib.closing(await asyncio.start_server(serve, "127.0.0.1", 0)) as server:
        host, port = server.sockets[0].getsockname()
        client = redis.asyncio.Redis(host=host, port=port, **options)
        await client.ping()
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(cancelled(client), 0.1)
        results = await asyncio.gather(later(client), return_exceptions=True)
        await client.connection_pool.disconnect()
        return results[0]
