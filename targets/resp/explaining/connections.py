"""Explains the failures of `pubsub` and `cancel`, in which a connection gets out of step."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.library_helpers import with_helpers
from fuzzfarm.targets.resp.explaining import classes
from fuzzfarm.targets.resp.explaining.libraries import REDIS_PY, parser_class
from fuzzfarm.targets.resp.inputs.frames import Array, Bulk, encode
from fuzzfarm.targets.resp.subjects import offline
from fuzzfarm.targets.resp.subjects.redis_py import pubsub
from fuzzfarm.targets.resp.subjects.redis_py.async_clients import options_of
from fuzzfarm.targets.resp.subjects.redis_py.cancel import Cancelled
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Holds, Returns
from fuzzfarm.targets.toolkit.same_failure import error_of, is_same
from fuzzfarm.targets.toolkit.scripts import Setting, block

MOST_LINES: Final = 12
"""The number of lines of an input that are tried alone."""
_GET: Final = "subscriber.get_message()"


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
        owed = Holds(f'message["data"] == {literal(data)}')
        script = writing.script(setting, {"message": _GET}, owed)
        return Explanation(function=function, expected=f"the data {literal(data)}", script=script)
    lines = (line + b"\r\n" for line in data.split(b"\r\n")[:MOST_LINES])
    stuck = (line for line in lines if is_same(error_of(pubsub.check, line, None), failed.error))
    data = next(stuck, data)
    setting = _subscribed(data)
    calls = data.count(b"\n") + 1  # each call must consume at least one line
    earlier = block(f"for _ in range({calls}):", writing.unless_rejected(setting, _GET))
    test = [earlier, *writing.check(setting, _GET, Returns((None,)))]
    return Explanation(
        function=function,
        expected="one error for the reply, and then None",
        needs=("a reply that causes an exception",),
        script=setting.script([_GET] * min(calls + 1, 4), test),
    )


def _subscribed(data: bytes) -> Setting:
    parser = parser_class("_RESP2Parser")
    protocol = "protocol=2, " if parser.__name__ == "_RESP2Parser" else ""
    creation = f"subscriber_for({literal(data)}, {protocol}parser_class={parser.__name__})"
    # The check `parse` reports the reply for which a parser lets the ValueError of `int` pass.
    errors = "contextlib.suppress(redis.RedisError, ValueError)"
    imports = ["import redis", f"from {parser.__module__} import {parser.__name__}"]
    setting = Setting(imports, [f"subscriber = {creation}"], rejecting=errors)
    return with_helpers(setting, offline.subscriber_for)


def explain_cancelling(failed: FailedCase) -> Explanation | None:
    """Return a request that is cancelled while a slow server answers it, and the next request."""
    cancelled = failed.attempt
    is_pipelined = bool(failed.facts)
    if not isinstance(cancelled, Cancelled):
        return None
    arguments = [
        f"lambda client: {_request('old', cancelled.commands if cancelled.is_pipelined else 0)}",
        f"lambda client: {_request('new', int(is_pipelined))}",
        f"given={min(cancelled.given_bytes, len(encode(Bulk(b'old'))) - 1)}",
        *(f"{name}={value}" for name, value in options_of(failed.data[0]).items() if value),
    ]
    call = f"asyncio.run(after_cancelling({', '.join(arguments)}))"
    reply = literal([b"new"] if is_pipelined else b"new")
    owed = Holds(f"reply == {reply} or isinstance(reply, redis.RedisError)")
    setting = with_helpers(REDIS_PY, offline.after_cancelling)
    return Explanation(
        function=f"redis.asyncio.client.{'Pipeline.execute' if is_pipelined else 'Redis.echo'}",
        expected=f"{reply}, or an error",
        needs=(f"a cancelled {'pipeline' if cancelled.is_pipelined else 'command'}",),
        script=writing.script(setting, {"reply": call}, owed),
    )


def _request(text: str, pipelined: int) -> str:
    """Return one ECHO command, or a pipeline of this many."""
    echo = f'.echo("{text}")'
    if pipelined:
        return f"client.pipeline(transaction=False){echo * pipelined}.execute()"
    return f"client{echo}"
