"""Runs a plan on a user's Python store, with one thread for each client."""

from __future__ import annotations

import threading

from detangle import lin

from fuzzfarm.targets.kv.checks.concurrent.history import DONE, plain
from fuzzfarm.targets.kv.checks.concurrent.plan import Plan
from fuzzfarm.targets.kv.subjects.python_client import OutcomeUnknown, Own
from fuzzfarm.targets.toolkit.remarks import remark
from fuzzfarm.targets.toolkit.wire.resp_client import UNKNOWN, Refusal
from fuzzfarm.targets.toolkit.world.threads import at_once


def play(plan: Plan, store: Own) -> lin.History:
    """Run a plan and return its history. The store's errors propagate, except timeouts."""
    history, lock = lin.History(), threading.Lock()
    unknown: list[OutcomeUnknown] = []

    def run(number: int) -> None:
        for words in plan[number]:
            with lock:
                operation = history.invoke(number, words[0].decode(), words)
            try:
                reply = store.ask(*words, client=number + 1)
            except OutcomeUnknown as error:
                with lock:
                    history.info(operation)
                    unknown.append(error)
                return  # the call stays open, so this client cannot make another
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
    if unknown and not any(operation.status == lin.OK for operation in history.operations):
        raise unknown[0]  # every order would explain this history
    if unknown:
        remark(str(unknown[0]))
    return history
