"""The entry point of the `concurrent` check, which runs a plan and verifies its history."""

from __future__ import annotations

import threading
import weakref
from collections.abc import Callable, Iterator
from typing import Final, cast

from detangle import lin

from fuzzfarm.targets.kv.checks import rules
from fuzzfarm.targets.kv.checks.concurrent.clients import Crowd
from fuzzfarm.targets.kv.checks.concurrent.history import (
    DONE,
    Commands,
    TooManyOrders,
    explain,
    plain,
)
from fuzzfarm.targets.kv.checks.concurrent.plan import Plan, within
from fuzzfarm.targets.kv.checks.exchanges import Attempt, Exchange, Facts, Missing
from fuzzfarm.targets.kv.inputs.dialog import Send
from fuzzfarm.targets.kv.subjects.python_client import OutcomeUnknown, Own
from fuzzfarm.targets.kv.subjects.reference_in_process import Embedded
from fuzzfarm.targets.kv.subjects.servers import Pair, Private, watched
from fuzzfarm.targets.kv.subjects.shared_server import Shared, heed
from fuzzfarm.targets.toolkit import attempts, custom_coverage, resource
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.remarks import remark, untested
from fuzzfarm.targets.toolkit.servers.leftovers import cleaning
from fuzzfarm.targets.toolkit.wire.resp_client import UNKNOWN, Refusal, Reply
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided
from fuzzfarm.targets.toolkit.world.threads import at_once

TRIES: Final = 100
"""The number of times that a replay runs a plan, because races occur only by chance."""
TOO_MANY: Final = "too many commands overlapped to check their order: run on a less busy machine"
AT_ONCE: Final = "the clients run at once:"

_crowds: Final[weakref.WeakKeyDictionary[Private | Shared, Crowd]] = weakref.WeakKeyDictionary()


def _crowd(server: Private | Shared, address: tuple[str, int]) -> Crowd:
    """Return the cached connections to a server, or new ones if its address has changed."""
    found = _crowds.get(server)
    if found is None or found.address != address:
        found = Crowd(address, heed if isinstance(server, Shared) else None)
        _crowds[server] = found
    return found


def _players(subject: Pair | Own) -> Callable[[Plan], lin.History]:
    """Return a function that runs a plan on empty keys."""
    if isinstance(subject, Own):

        def with_threads(plan: Plan) -> lin.History:
            with cleaning(subject.rest):
                subject.clear()
                return _play_in_threads(within(plan, subject.takes), subject)

        return with_threads
    server = subject.networked

    def with_connections(plan: Plan) -> lin.History:
        server.clear()  # this may restart the server on another port
        plan = within(plan, server.dialect.takes)
        if isinstance(server, Private):
            return _crowd(server, server.address).play(plan, server, b"")
        server.admit(data=_written(plan))
        with cleaning(server.rest):
            return _crowd(server, server.address).play(plan, server, server.prefix)

    return with_connections


def _written(plan: Plan) -> bytes:
    """Return the commands of a plan as lines, each with the number of its client."""
    numbered = enumerate(plan, 1)
    return b"\n".join(b"%d: %b" % (n, b" ".join(words)) for n, own in numbered for words in own)


def check(plan: Plan, subject: Pair | Own) -> None:
    """Raise Violation if no sequential order of the commands explains all replies.

    A history with too many possible orders is counted as untested.
    """
    if isinstance(subject, Own):
        try:
            _check(plan, subject)
        except Undecided as nothing:
            nothing.remark()
        return
    with watched(subject.networked, step="concurrent"):
        _check(plan, subject)


def _cover_replies(history: lin.History) -> None:
    """Record the answered commands as coverage, because the reference runs in another process."""
    for operation in history.operations:
        if operation.status == lin.OK:
            custom_coverage.reach("answered", operation.arg[0])


def _check(plan: Plan, subject: Pair | Own) -> None:
    play = _players(subject)
    steps = [Send(words, client) for client, own in enumerate(plan, 1) for words in own]
    story: list[Exchange | str] = [AT_ONCE]
    story += [Exchange(step.words, Missing.UNREAD, step.speaker) for step in steps]
    attempts.record(Attempt(lambda: steps, lambda: story))
    for tries in range(1, (TRIES if resource.every <= 1 else 1) + 1):
        history = play(plan)
        if isinstance(subject, Pair) and isinstance(subject.subject, Embedded):
            _cover_replies(history)
        try:
            stuck, text = explain(history)
        except TooManyOrders:
            remark("histories undecided")
            untested(TOO_MANY)
            return
        if stuck:
            story[:] = [f"once in {tries} tries, {AT_ONCE}" if tries > 1 else AT_ONCE]
            story += _unexplained(history)
            what = "the replies" if stuck == "them" else f"the reply to {stuck}"
            error = Violation(
                f"no sequential order of the commands explains {what}",
                text,
                key=f"concurrent: no order explains {stuck}",
                check="concurrent",
                facts=Facts("the replies of some order of these commands", command=stuck),
            )
            raise rules.ATOMIC.broken(error)


def _unexplained(history: lin.History) -> Iterator[Exchange]:
    """Yield the commands for a key whose replies no order explains."""
    for operations in Commands().partition(history.operations):
        of_key = lin.History()
        of_key.operations = operations
        if explain(of_key)[0]:
            for operation in operations:
                if operation.status != lin.FAIL:
                    client = cast("int", operation.process) + 1
                    yield Exchange(operation.arg, _reply_of(operation), client)
            return


def _reply_of(operation: lin.Operation) -> Reply | Missing:
    if operation.status != lin.OK:
        return Missing.UNANSWERED
    match operation.output:
        case ("error", str(kind)):
            return Refusal(kind.encode())
        case int() | bytes() | None as reply:
            return reply
    return Missing.UNREAD


def _play_in_threads(plan: Plan, store: Own) -> lin.History:
    """Run a plan on a Python client. The store's errors propagate, except timeouts."""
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
