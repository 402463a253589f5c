"""Reports the tests that a worker does not run and the code that it does not instrument, for the
summary.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Literal

from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import LeftOut

Kind = Literal[
    "test", "package", "module", "function", "guidance", "direct", "server", "provider", "argument"
]
_channel: Channel | None = None
_reported: Final[list[LeftOut]] = []


def connect(channel: Channel) -> None:
    """Send all omissions on this channel, including those reported before this process was
    forked."""
    global _channel  # noqa: PLW0603 - a process works for one job at a time
    _channel = channel
    for message in _reported:
        channel.send(message)


def concern_code() -> bool:
    """Return whether any code of this process was reported as not instrumented."""
    return any(message.what in ("package", "module", "function") for message in _reported)


def report(kind: Kind, names: Iterable[str], reason: str) -> None:
    """Report that tests are not run, or that code is not instrumented.

    The summary has one line for each reason, such as "2 tests were left out (a, b): REASON". The
    reason should therefore not contain the names, and should end with the fix if there is one.
    """
    message = LeftOut(kind, tuple(names), reason)
    if message.names and message not in _reported:
        _reported.append(message)
        if _channel is not None:
            _channel.send(message)
