"""Detects and reports the loss of a server that the farm did not start."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Final, TypeVar

from fuzzfarm.targets.support.errors import ServerGoneError

T = TypeVar("T")
RETRIES = 12
"""The number of retries to reach a server, which a service manager may be restarting."""
PAUSE_S: Final = 0.25
SHOWN_BYTES: Final = 1000


def patiently(attempt: Callable[[], T], *errors: type[Exception]) -> T:
    """Return the result of `attempt`, retrying for about three seconds while it raises `errors`.

    The limit is a number of attempts rather than a deadline, because the clock keeps running while
    a worker is paused.
    """
    for _ in range(RETRIES):
        try:
            return attempt()
        except errors:
            time.sleep(PAUSE_S)
    return attempt()


def gone(server: str, cause: object, last_input: bytes | None = None) -> ServerGoneError:
    """Return the error for a lost server. `server` is a phrase like `the proxy at HOST:PORT`."""
    message = (
        f"{server} does not answer any more; start it again, and look for the cause in its log "
        f"({str(cause) or 'it closed the connection'})"
    )
    if last_input is not None:
        message += f"; the last input that this job sent was {shown(last_input)}"
    return ServerGoneError(message)


def shown(data: bytes) -> str:
    """Return an input as a one-line Python literal, truncated if it is long."""
    more = len(data) - SHOWN_BYTES
    return repr(data[:SHOWN_BYTES]) + (f" and {more:,} more bytes" if more > 0 else "")
