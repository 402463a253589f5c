"""The `ends` scenario: keys with sub-second lifetimes expire neither too early nor too late."""

from __future__ import annotations

import contextlib
import time
from typing import Final

from fuzzfarm.targets.kv.checks.exchanges import Exchange, Facts, Missing, Story, shown
from fuzzfarm.targets.kv.checks.stress.storm import KEY_BYTES, TOGETHER
from fuzzfarm.targets.kv.subjects.connections import NumberedConnections
from fuzzfarm.targets.kv.subjects.shared_server import Shared
from fuzzfarm.targets.toolkit import machine_load, scenario
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.leftovers import cleaning
from fuzzfarm.targets.toolkit.wire.resp_client import Talk, encode

KEYS: Final = 1000
SHORTEST_MS: Final = 100
LONGEST_MS: Final = 500
EARLY_MS: Final = 50
"""The number of milliseconds by which a key may expire too early."""
LATE_MS: Final = 200
"""The number of milliseconds by which a key may expire too late."""


def ends(server: NumberedConnections, scale: float) -> str:
    """Let 1,000 keys expire after 100 to 500 ms, and return how far off they were at most."""
    count = max(10, int(KEYS * scale))
    prefix = server.prefix if isinstance(server, Shared) else b""
    lives = {
        b"%bend:%d" % (prefix, number): SHORTEST_MS + number * (LONGEST_MS - SHORTEST_MS) // count
        for number in range(count)
    }
    with contextlib.ExitStack() as stack:
        if isinstance(server, Shared):
            # Half of it is for the pipeline, which holds all commands at once.
            server.require_room("scenario ends", 2 * KEY_BYTES * count, "lower --scale")
            server.last_input = b"ends %g" % scale
            stack.enter_context(cleaning(lambda: _delete(server, list(lives))))
        off_ms = _watch(stack.enter_context(contextlib.closing(server.connect())), lives)
    return f"{count:,} keys expired within {off_ms:.0f} ms of their expiry times"


def expiry_deadline() -> machine_load.Deadline:
    """Return the deadline for a key that has expired. Removing it takes a timer and little work."""
    return machine_load.Deadline(LATE_MS / 1000, "a key expired late", idle_s=0.9 * LATE_MS / 1000)


def _delete(server: Shared, keys: list[bytes]) -> None:
    starts = range(0, len(keys), TOGETHER)
    server.delete(keys[first : first + TOGETHER] for first in starts)


def _watch(talk: Talk, lives: dict[bytes, int]) -> float:
    """Set keys with these times to live in milliseconds, and return the largest error."""
    before_s = time.monotonic()
    talk.send(b"".join(encode((b"SET", key, b"x", b"PX", b"%d" % ms)) for key, ms in lives.items()))
    for _ in lives:
        talk.read()
    set_s = time.monotonic()
    left, errors, looked_s = list(lives), [], before_s
    deadline = expiry_deadline()
    while left:
        sent_s = time.monotonic()
        talk.send(b"".join(encode((b"EXISTS", key)) for key in left))
        there = [bool(talk.read()) for _ in left]
        now_s = time.monotonic()
        waiting = []
        for key, is_there in zip(left, there, strict=True):
            life_ms = lives[key]
            # The key was set between `before_s` and `set_s`, and expired after the last poll.
            with scenario.separately():
                if is_there and deadline.is_over(sent_s - set_s - life_ms / 1000):
                    raise _too_late(key, life_ms, (sent_s - set_s) * 1000)
                if is_there:
                    waiting.append(key)
                    continue
                early_ms = life_ms - (now_s - before_s) * 1000
                errors.append(max(early_ms, (looked_s - set_s) * 1000 - life_ms, 0.0))
                if early_ms > EARLY_MS:
                    raise _too_early(key, life_ms, early_ms)
        left = waiting
        looked_s = sent_s
    deadline.require_measured()
    return max(errors, default=0.0)


def _too_late(key: bytes, life_ms: int, after_ms: float) -> Violation:
    return Violation(
        "stress: ends: a key expires too late",
        f"it still exists over {LATE_MS} ms after its lifetime of {life_ms} ms",
        key="stress: ends: a key outlives its end",
        facts=Facts(shown(0), _story(key, life_ms, after_ms, 1)),
    )


def _too_early(key: bytes, life_ms: int, early_ms: float) -> Violation:
    return Violation(
        "stress: ends: a key expires too early",
        f"it is gone {early_ms:.0f} ms before its lifetime of {life_ms} ms is over",
        key="stress: ends: a key is gone before its end",
        facts=Facts(shown(1), _story(key, life_ms, life_ms - early_ms, 0)),
    )


def _story(key: bytes, life_ms: int, after_ms: float, exists: int) -> Story:
    write = Exchange((b"SET", key, b"x", b"PX", b"%d" % life_ms), Missing.UNREAD)
    return [write, f"{after_ms:.0f} ms later", Exchange((b"EXISTS", key), exists)]
