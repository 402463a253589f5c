"""The variants of the `machine` check for private servers, users' servers and Python stores."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import Final

from hypothesis import reject
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, precondition, rule

from fuzzfarm.targets.kv.checks import deaths
from fuzzfarm.targets.kv.checks.machine.in_process import machine_for
from fuzzfarm.targets.kv.checks.machine.reference_rules import Guarded
from fuzzfarm.targets.kv.checks.machine.steps import (
    KEYS,
    SHORT_MS,
    Steps,
    StoreAccess,
    prefixed,
    words,
)
from fuzzfarm.targets.kv.checks.sending import CommandServer
from fuzzfarm.targets.kv.reference.session import COMMANDS
from fuzzfarm.targets.kv.subjects.python_client import OutcomeUnknown, Own
from fuzzfarm.targets.kv.subjects.reference_in_process import Embedded
from fuzzfarm.targets.kv.subjects.servers import Pair, watched
from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.kv.subjects.shared_server import Shared
from fuzzfarm.targets.toolkit.servers import liveness
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.leftovers import cleaning
from fuzzfarm.targets.toolkit.wire.resp_client import Reply
from fuzzfarm.targets.toolkit.world.clock import Clock, RealClock

LARGE_BYTES: Final = 1 << 16
"""The command size from which a user's server is asked again for its free memory."""
SHOWN_BYTES: Final = 40
COPIES: Final = 4
"""The estimated memory per byte sent. Strings grow by doubling, and replies copy them."""


class Tidy(Steps):
    """The state machine for a store that holds other data. Each test case removes its keys."""

    store: Own | Shared

    def __init__(self) -> None:
        super().__init__()
        self._cleanup = contextlib.ExitStack()
        self._cleanup.enter_context(cleaning(self.store.rest))

    def teardown(self) -> None:
        """Remove the keys of this test case."""
        self._cleanup.close()


class Owned(Tidy):
    """The state machine for a Python store. A timeout ends the test case without a verdict."""

    def begin(self) -> None:
        """Remove the keys of the previous test case."""
        with _rejecting():
            super().begin()

    def send_command(self, words: Sequence[bytes]) -> Reply:
        """Run a command and return its reply."""
        with _rejecting():
            return super().send_command(words)

    # With four arguments, Hypothesis orders this rule last, so stored inputs keep their meaning.
    @precondition(lambda self: b"PEXPIRE" not in self.lacks)
    @rule(
        key=st.sampled_from(KEYS),
        ms=st.integers(2, SHORT_MS),
        is_overwritten=st.booleans(),
        is_renewed=st.booleans(),
    )
    def outlive(self, key: bytes, ms: int, is_overwritten: bool, is_renewed: bool) -> None:
        """Let a deadline pass between two calls. No read in between removes the expired key."""
        self.holds((b"SET", key, b"1"))
        if not self.holds((b"PEXPIRE", key, b"%d" % ms)):
            return
        if is_overwritten:
            self.holds((b"SET", key, b"2"))
        self.clock.wait(ms + 2)
        if is_renewed and not is_overwritten and isinstance(self.store, Own):
            with _rejecting():
                self.store.expire_missing(key)
        self.holds((b"GET", key), behind=b"SET" if is_overwritten else b"PEXPIRE")


@contextlib.contextmanager
def _rejecting() -> Iterator[None]:
    try:
        yield
    except OutcomeUnknown as error:
        error.remark()
        reject()


class Served(Steps):
    """The state machine for a server that may crash or hang."""

    store: CommandServer
    _sent_words: tuple[Sequence[bytes], ...] = ()

    def begin(self) -> None:
        """Remove the keys of the previous test case.

        Reject this test case if that is impossible.
        """
        emptied = False
        with self._watched("machine"):
            super().begin()
            emptied = True
        if not emptied:
            reject()

    def send_command(self, words: Sequence[bytes]) -> Reply:
        """Send a command and return its reply. Raise Violation if the server crashes or hangs.

        Reject the test case if the server was only slow, or was stopped from outside.
        """
        replies: list[Reply] = []
        self._sent_words += (words,)
        with self._watched(f"machine: {words[0].decode()}"):
            replies.append(super().send_command(words))
        return replies[0] if replies else reject()

    @contextlib.contextmanager
    def _watched(self, step: str) -> Iterator[None]:
        try:
            with watched(self.store, step=step):
                yield
        except ServerFailure as failure:
            if deaths.is_silent(failure):
                index = deaths.deadly_command(self.store, self._sent_words)
                if index != len(self._sent_words) - 1:
                    failure.step = ""
            raise


class SharedServerMachine(Tidy, Served):
    """The state machine for a user's running server."""

    store: Shared
    _sent_bytes = 0
    _lines = b""
    """The last commands of this test case."""

    def send_command(self, words: Sequence[bytes]) -> Reply:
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
        return super().send_command(prefixed(words, self.store.prefix))


def machine(subject: Pair | StoreAccess | OwnStore) -> type[RuleBasedStateMachine]:
    """Return the state machine class for a subject. The reference server gets a virtual clock."""
    if isinstance(subject, OwnStore):
        return machine_for(subject)
    store = subject.subject if isinstance(subject, Pair) else subject
    if isinstance(store, Embedded):
        return type("ReferenceMachine", (Guarded,), {"lacks": set(), "commands": words(COMMANDS)})

    def make() -> tuple[StoreAccess, Clock]:
        return store, RealClock()

    terms = {"make": staticmethod(make), "lacks": set(), "commands": words()}
    kind: type[Steps] = Served if isinstance(subject, Pair) else Steps
    if isinstance(store, Own | Shared):
        kind = Owned if isinstance(store, Own) else SharedServerMachine
    return type("StoreMachine", (kind,), terms)
