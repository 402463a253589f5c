"""Runs a plan on a user's Python store, with one thread for each client."""

from __future__ import annotations

import threading

from detangle import lin

from fuzzfarm.targets.kv.concurrent.history import DONE, plain
from fuzzfarm.targets.kv.concurrent.plan import Plan
from fuzzfarm.targets.kv.own import Own
from fuzzfarm.targets.kv.talk import UNKNOWN, Refusal
from fuzzfarm.targets.toolkit.world.threads import at_once


def play(plan: Plan, store: Own) -> lin.History:
    """Run a plan and return its history. Exceptions from the store's functions propagate."""
    history, lock = lin.History(), threading.Lock()

    def run(number: int) -> None:
        for words in plan[number]:
            with lock:
                operation = history.invoke(number, words[0].decode(), words)
            reply = store.ask(*words, client=number + 1)
            with lock:
                if isinstance(reply, Refusal) and reply.startswith(UNKNOWN):
                    history.fail(operation)
                elif words[0] == b"DEL" and isinstance(reply, int):
                    # The count comes from a `get` before the `delete`, and the two are not atomic.
                    history.ok(operation, DONE)
                else:
                    history.ok(operation, plain(reply))

    for number in range(len(plan)):
        # Connect first, or early clients would finish before late ones start.
        store.client(number + 1)
    at_once(len(plan), run)
    return history
