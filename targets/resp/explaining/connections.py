"""Explains the failures of `pubsub` and `cancel`, in which a connection gets out of step."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.resp.explaining import classes
from fuzzfarm.targets.resp.explaining.libraries import parser_class
from fuzzfarm.targets.resp.inputs.frames import Array, Bulk, encode
from fuzzfarm.targets.resp.subjects.redis_py import pubsub
from fuzzfarm.targets.resp.subjects.redis_py.async_clients import options_of
from fuzzfarm.targets.resp.subjects.redis_py.cancel import Cancelled
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.scripts import Setting

MOST_LINES: Final = 12
"""The number of lines of an input that are tried alone."""
_SUBSCRIBER: Final = """\
def subscriber_for(data):
    chunks = itertools.chain([data], itertools.repeat(TimeoutError))
    pool = redis.ConnectionPool({options})
    connection = pool.make_connection()
    connection._connect = lambda: Mock(recv=Mock(side_effect=chunks))
    connection.on_connect = lambda **_: connection._parser.on_connect(connection)
    connection.on_connect_check_health = connection.on_connect
    connection.connect()
    pool.get_connection, pool.release = Mock(return_value=connection), Mock()
    subscriber = redis.client.PubSub(pool)
    subscriber.subscribe("news")
    return subscriber"""
_SLOW_SERVER: Final = """\
async def serve(reader, writer):
    with contextlib.closing(writer):
        while header := await reader.readline():
            lines = [await reader.readline() for _ in range(2 * int(header[1:]))]
            replies = {{b"ECHO": b"".join(lines[2:]), b"HELLO": b"%1\\r\\n+proto\\r\\n:3\\r\\n"}}
            reply = replies.get(lines[1].strip(), b"+OK\\r\\n" if lines[2:] else b"+PONG\\r\\n")
            writer.write(reply[:{given}])
            await asyncio.sleep(0.2 if b"old" in reply else 0)
            writer.write(reply[{given}:])"""
_CANCELLING: Final = """\
async def echo_after_cancelling():
    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    client = redis.asyncio.Redis(host="127.0.0.1", port=server.sockets[0].getsockname()[1], \
{options})
    with contextlib.closing(server):
        await client.ping()
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for({old}, 0.1)
        [reply] = await asyncio.gather({new}, return_exceptions=True)
        await client.connection_pool.disconnect()
    return reply"""


def assess_subscriber(failed: FailedCase) -> Assessment:
    """Classify the bytes after the first message, unless that message is the failure."""
    if isinstance(failed.facts, pubsub.Lost) or failed.violation is None:
        return Assessment()
    return Assessment(classes.class_of(failed.subject, failed.data[: pubsub.MOST_BYTES]))


def explain_subscriber(failed: FailedCase) -> Explanation:
    """Return the calls of `get_message` that lose a message, or that repeat a reply."""
    function = "redis.client.PubSub.get_message"
    data = failed.data[: pubsub.MOST_BYTES]
    if failed.violation is None or isinstance(failed.facts, pubsub.Lost):
        setting = _subscribed(encode(Array((Bulk(b"message"), Bulk(b"news"), Bulk(data)))))
        assertion = f'message["data"] == {literal(data)}'
        script = scripts.asserting(setting, {"message": "subscriber.get_message()"}, assertion)
        return Explanation(function=function, expected=f"the data {literal(data)}", script=script)
    lines = (line + b"\r\n" for line in data.split(b"\r\n")[:MOST_LINES])
    data = next((line for line in lines if _is_stuck(line, failed.violation)), data)
    calls = data.count(b"\n") + 1  # each call must consume at least one line
    test = [f"for _ in range({calls}):", "    with contextlib.suppress(Exception):"]
    test += ["        subscriber.get_message()", "assert subscriber.get_message() is None"]
    return Explanation(
        function=function,
        expected="one error for the reply, and then None",
        needs=("a reply that causes an exception",),
        script=_subscribed(data).script(["subscriber.get_message()"] * min(calls + 1, 4), test),
    )


def _is_stuck(data: bytes, original: Violation) -> bool:
    try:
        pubsub.check(data, None)
    except Exception as error:  # another failure is no example of this one
        return isinstance(error, Violation) and error.oracle == original.oracle
    return False


def _subscribed(data: bytes) -> Setting:
    parser = parser_class("_RESP2Parser")
    protocol = "protocol=2, " if parser.__name__ == "_RESP2Parser" else ""
    imports = (
        *(f"import {module}" for module in ("contextlib", "itertools", "redis")),
        "from unittest.mock import Mock",
        f"from {parser.__module__} import {parser.__name__}",
    )
    definition = _SUBSCRIBER.format(options=f"{protocol}parser_class={parser.__name__}")
    return Setting(imports, [f"subscriber = subscriber_for({literal(data)})"], [definition])


def explain_cancelling(failed: FailedCase) -> Explanation | None:
    """Return a request that is cancelled while a slow server answers it, and the next request."""
    cancelled = failed.attempt
    is_pipelined = bool(failed.facts)
    if not isinstance(cancelled, Cancelled):
        return None
    options = options_of(failed.data[0])
    definitions = [
        _SLOW_SERVER.format(given=min(cancelled.given_bytes, len(b"$3\r\nold\r\n") - 1)),
        _CANCELLING.format(
            options=", ".join(f"{name}={value}" for name, value in options.items() if value),
            old=_request("old", cancelled.commands if cancelled.is_pipelined else 0),
            new=_request("new", int(is_pipelined)),
        ),
    ]
    imports = ("import asyncio", "import contextlib", "import redis.asyncio")
    expected = literal([b"new"] if is_pipelined else b"new")
    results = {"reply": "asyncio.run(echo_after_cancelling())"}
    return Explanation(
        function=f"redis.asyncio.client.{'Pipeline.execute' if is_pipelined else 'Redis.echo'}",
        expected=f"{expected}, or an error",
        needs=(f"a cancelled {'pipeline' if cancelled.is_pipelined else 'command'}",),
        script=scripts.asserting(
            Setting(imports, (), definitions),
            results,
            f"reply == {expected} or isinstance(reply, redis.RedisError)",
        ),
    )


def _request(text: str, pipelined: int) -> str:
    """Return one ECHO command, or a pipeline of this many."""
    echo = f'.echo("{text}")'
    if pipelined:
        return f"client.pipeline(transaction=False){echo * pipelined}.execute()"
    return f"client{echo}"
