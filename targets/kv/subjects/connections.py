"""Manages the numbered connections to one server. After a fork, each process opens its own."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.kv.subjects.dialect import Dialect
from fuzzfarm.targets.kv.subjects.dialect_connection import Adapted
from fuzzfarm.targets.kv.subjects.key_prefix import key_prefix
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.launcher import Server
from fuzzfarm.targets.toolkit.wire.resp_client import PATIENCE_S, Closed, Hung, Refusal, Reply, Talk
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

REDIS: Final = Dialect()
"""The dialect of the built-in subjects, which are not probed."""
_RELEASE_S: Final = 2.0
"""The time for which a busy server may still count closed connections against its limit."""


class NumberedConnections:
    """The numbered connections to a server.

    Number 0 is the control connection, unused by inputs.
    """

    is_users = False
    """Whether this is a user's server, and not a built-in subject or the oracle."""

    def __init__(self) -> None:
        self._talks: dict[int, Talk | Adapted] = {}
        self._pid = os.getpid()

    def connect(self, patience_s: float = PATIENCE_S) -> Talk:
        """Open a connection. Raise Closed if the server does not accept it."""
        raise NotImplementedError

    def connect_up_to(self, count: int) -> list[Talk]:
        """Open as many of `count` connections as the server's limit allows."""
        talks: list[Talk] = []
        end_s = time.monotonic() + deadlines.scaled(_RELEASE_S)
        while len(talks) < count:
            if (talk := self._connect_if_served()) is not None:
                talks.append(talk)
            elif len(talks) < 2 and time.monotonic() < end_s:  # no race shows with one client
                time.sleep(0.05)
            else:
                break
        return talks

    def _connect_if_served(self) -> Talk | None:
        with contextlib.ExitStack() as stack, contextlib.suppress(Closed, Hung):
            talk = stack.enter_context(contextlib.closing(self.connect()))
            if not isinstance(talk.ask(b"DEL", key_prefix()), Refusal):
                stack.pop_all()
                return talk
        return None

    @property
    def dialect(self) -> Dialect:
        """The features of the server."""
        return REDIS

    @property
    def is_confined(self) -> bool:
        """Whether inputs must keep to the keys that `clear` deletes by name."""
        return False

    @property
    def reporter(self) -> Server | None:
        """The launcher's handle of a server whose own output names its failures, or None."""
        return None

    @contextlib.contextmanager
    def watch(self) -> Iterator[None]:
        """Run one execution. Raise ServerFailure if the `reporter` has died or panicked."""
        reporter = self.reporter
        if reporter is None:
            yield
            return
        verdict: Exception | None = None
        try:
            with reporter.watch():
                try:
                    yield
                except (Violation, Undecided) as error:
                    # The check has examined a server that lost a connection. Waiting for its death
                    # after every wrong reply would make the search slow.
                    verdict = error
        except ServerFailure as failure:
            verdict = verdict if isinstance(verdict, ServerFailure) else failure
            self.stop()
        if verdict is not None:
            raise verdict

    def stop(self) -> None:
        """Close all connections, and stop the server if it is private."""
        self.hang_up_all()

    def forget(self) -> None:
        """Drop the state that was inherited from the parent process."""
        self._talks = {}

    def talk(self, speaker: int) -> Talk | Adapted:
        """Return the connection with this number, and open it if necessary."""
        self.settle()
        found = self._talks.get(speaker)
        if found is None:
            dialect = self.dialect
            found = self.connect() if dialect.is_usual else Adapted(self.connect, dialect)
            self._talks[speaker] = found
        return found

    def hang_up(self, speaker: int) -> None:
        """Close the connection with this number."""
        talk = self._talks.pop(speaker, None)
        if talk is not None:
            talk.close()

    def hang_up_all(self) -> None:
        """Close all connections."""
        for speaker in list(self._talks):
            self.hang_up(speaker)

    def ask(self, *words: bytes) -> Reply:
        """Send one command on the control connection and return its reply."""
        try:
            return self.talk(0).ask(*words)
        except Closed:
            self.hang_up(0)  # some servers close the connection after an error
            return self.talk(0).ask(*words)
        except Hung:
            self.hang_up(0)  # otherwise the next command would read the late reply
            raise

    def settle(self) -> None:
        """Drop inherited connections if this process has been forked since they were opened."""
        if self._pid != os.getpid():
            self._pid = os.getpid()
            self.forget()


def dialect_of(server: object) -> Dialect:
    """Return the dialect of a server, which may also be one that runs in this process."""
    return server.dialect if isinstance(server, NumberedConnections) else REDIS
