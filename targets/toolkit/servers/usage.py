"""Helpers for targets that accept a server by its command as well as by its address."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from fuzzfarm.targets.support.errors import ServerGoneError
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.launcher import Server


@contextlib.contextmanager
def watched(server: Server, *, client_examines: bool = False) -> Iterator[None]:
    """Run one execution in `server.watch()`, for a client that notices a lost server itself.

    If a server at an address is gone without a report, the client's own error stands, because it
    shows the last input or becomes a crash. `client_examines` states that the client examines a
    started server after each lost connection, so that a wrong reply need not wait for a death.
    """
    if not server.settings.command and not server.settings.log:
        yield
        return
    own: Exception | None = None
    try:
        with server.watch():
            try:
                yield
            except Exception as error:  # raised again, here or after the block
                own = error
                is_verdict = isinstance(error, Violation) and not isinstance(error, ServerFailure)
                if not (is_verdict and client_examines and server.settings.command):
                    raise
    except ServerGoneError:
        if own is None:
            raise
    if own is not None:
        raise own
