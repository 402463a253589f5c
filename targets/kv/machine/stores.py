"""The check `machine` for a subject of the target, or for a store of yours."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from typing import Final

from hypothesis import reject
from hypothesis.stateful import RuleBasedStateMachine

from fuzzfarm.targets.kv.embedded import Embedded
from fuzzfarm.targets.kv.machine.guarded import Guarded
from fuzzfarm.targets.kv.machine.steps import Steps, Store, prefixed, words
from fuzzfarm.targets.kv.own import Own
from fuzzfarm.targets.kv.play import Server
from fuzzfarm.targets.kv.reference.session import COMMANDS
from fuzzfarm.targets.kv.servers import Pair, watched
from fuzzfarm.targets.kv.shared import Shared
from fuzzfarm.targets.kv.talk import Reply
from fuzzfarm.targets.toolkit import liveness
from fuzzfarm.targets.toolkit.leftovers import cleaning
from fuzzfarm.targets.toolkit.world.clock import Clock, RealClock

LARGE_BYTES: Final = 1 << 16
"""Size of a command before which a user's server is asked for its free memory again."""
SHOWN_BYTES: Final = 40
COPIES: Final = 4
"""Bytes of memory for each byte that was sent: strings grow by doubling, and replies copy them."""


class Tidy(Steps):
    """The machine on a store that holds other data. Each test case removes its keys."""

    store: Own | Shared

    def __init__(self) -> None:
        super().__init__()
        self._cleanup = contextlib.ExitStack()
        self._cleanup.enter_context(cleaning(self.store.rest))

    def teardown(self) -> None:
        """Remove the keys of this test case."""
        self._cleanup.close()


class Served(Steps):
    """The machine on a server of its own, which may die."""

    store: Server

    def begin(self) -> None:
        """Forget what the last test case has left; a server that cannot do so shows nothing."""
        emptied = False
        with watched(self.store):
            super().begin()
            emptied = True
        if not emptied:
            reject()

    def asked(self, words: Sequence[bytes]) -> Reply:
        """The reply to a command. Violation when the server is gone by itself; if somebody else
        ended it, the test case shows nothing."""
        replies: list[Reply] = []
        with watched(self.store):
            replies.append(super().asked(words))
        return replies[0] if replies else reject()


class Attached(Tidy, Served):
    """The machine on a server of the user's."""

    store: Shared
    _sent_bytes = 0
    _lines = b""
    """The last commands of this test case."""

    def asked(self, words: Sequence[bytes]) -> Reply:
        """Send a command with prefixed keys. Reject the test case if the server lacks memory."""
        size = sum(map(len, words))
        is_admitted = self._sent_bytes > 0 and size < LARGE_BYTES
        self._sent_bytes += size
        if not is_admitted:
            with watched(self.store):
                self.store.admit(COPIES * self._sent_bytes)
                is_admitted = True
        if not is_admitted:
            reject()
        self._lines += b" ".join(word[:SHOWN_BYTES] for word in words) + b"\n"
        self.store.last_input = self._lines = self._lines[-liveness.SHOWN_BYTES :]
        return super().asked(prefixed(words, self.store.prefix))


def machine(subject: Pair | Store) -> type[RuleBasedStateMachine]:
    """The state machine for a subject; the reference has a clock that can be moved."""
    store = subject.subject if isinstance(subject, Pair) else subject
    if isinstance(store, Embedded):
        return type("ReferenceMachine", (Guarded,), {"lacks": set(), "commands": words(COMMANDS)})

    def make() -> tuple[Store, Clock]:
        return store, RealClock()

    terms = {"make": staticmethod(make), "lacks": set(), "commands": words()}
    kind: type[Steps] = Served if isinstance(subject, Pair) else Steps
    if isinstance(store, Own | Shared):
        kind = Tidy if isinstance(store, Own) else Attached
    return type("StoreMachine", (kind,), terms)
