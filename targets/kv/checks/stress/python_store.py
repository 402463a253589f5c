"""The `storm` and `ends` scenarios for a user's Python store."""

from __future__ import annotations

import time
from typing import Final

from fuzzfarm.targets.kv.checks.stress.expiry import LATE_MS, expiry_deadline
from fuzzfarm.targets.kv.subjects.python_client import Own
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.leftovers import cleaning
from fuzzfarm.targets.toolkit.world.threads import at_once

CLIENTS: Final = 20
KEYS: Final = 1000
"""The number of keys that each client writes at scale 1."""
LATE_S: Final = LATE_MS / 1000


def storm(store: Own, scale: float) -> str:
    """Have 20 clients write 1,000 keys each concurrently, and then read back all of their keys."""
    keys = max(1, int(KEYS * scale))
    began_s = time.monotonic()
    left = [range(0)] * CLIENTS  # for each client, the numbers of the keys that it has to delete

    def write(number: int) -> None:
        put = store.client(number).put
        for key in range(keys):
            if is_ending():
                return
            left[number] = range(key + 1)
            put(b"%d:%d" % (number, key), b"value %d" % key)

    def read(number: int) -> None:
        client = store.client(number)
        for key in left[number]:
            if is_ending():
                return
            name = b"%d:%d" % (number, key)
            found = client.get(name)
            if found != b"value %d" % key:
                raise Violation(
                    "storm: a value is lost or wrong",
                    f"key {name!r}",
                    check="stress",
                    expected=b"value %d" % key,
                    actual=found,
                )
            client.delete(name)
            left[number] = left[number][1:]

    def delete(number: int) -> None:
        store.rest((b"%d:%d" % (number, key) for key in left[number]), number)

    with cleaning(lambda: at_once(CLIENTS, delete)) as is_ending:
        at_once(CLIENTS, write)
        at_once(CLIENTS, read)
    rate = 3 * CLIENTS * keys / (time.monotonic() - began_s)
    return f"{CLIENTS * keys:,} keys, {rate:,.0f} calls/s"


def ends(store: Own, scale: float) -> str:
    """Check that keys with lifetimes of 100 to 500 ms are gone 200 ms after the last one
    expires."""
    client = store.client(0)
    if client.expire is None:
        return "left out: the store has no expire function"
    count = max(5, int(100 * scale))
    lives = {b"end:%d" % number: 0.1 + 0.4 * number / count for number in range(count)}
    with cleaning(lambda: store.rest(lives)):
        for key, life_s in lives.items():
            client.put(key, b"x")
            client.expire(key, life_s)
        ended_s = time.monotonic() + max(lives.values())
        time.sleep(max(lives.values()) + LATE_S)
        deadline, late = expiry_deadline(), list(lives)
        while late:
            waited_s = time.monotonic() - ended_s
            late = [key for key in late if client.get(key) is not None]
            if late and deadline.is_over(waited_s):
                raise Violation(
                    "ends: a key expires too late",
                    f"{len(late)} of {count} keys still exist {LATE_MS} ms after the last expiry",
                    key="stress: ends: a key outlives its end",
                    check="stress",
                )
    deadline.require_measured()
    return f"{count} keys, all gone {LATE_S * 1000:.0f} ms after the last expiry"
