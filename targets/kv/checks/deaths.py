"""Finds the command at which a server dies without a report, so that it can name the crash."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kv.subjects.servers import Private
from fuzzfarm.targets.toolkit.servers import reports
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Hung, Malformed

PAUSE_S: Final = 0.2
"""The time that a server has to survive the earlier commands before one is blamed."""
Commands = Sequence[Sequence[bytes]]


def is_silent(failure: ServerFailure) -> bool:
    """Return whether a server has died without a report."""
    return failure.code is not None and not reports.shows_bug(failure.output)


def deadly_command(server: object, commands: Commands) -> int | None:
    """Return the index of the command that ends a new server at once, or None.

    A late death interrupts whichever command follows, so that name would divide one bug.
    """
    if not isinstance(server, Private):
        return None
    index = _first_lost(server, commands)
    if not index:
        return index
    # The server has to answer this PING, and still die at the command after it.
    paused = [*commands[:index], (b"PING",), commands[index]]
    return index if _first_lost(server, paused, pause_before=index) == index + 1 else None


def _first_lost(server: Private, commands: Commands, pause_before: int | None = None) -> int | None:
    """Send the commands one by one, and return the index of the one that loses the connection."""
    try:
        with contextlib.closing(server.connect()) as talk:
            for index, words in enumerate(commands):
                if index == pause_before:
                    time.sleep(PAUSE_S)
                try:
                    talk.ask(*words)
                except Closed:
                    return index
    except (Closed, Hung, Malformed):  # another bug has come first
        return None
    finally:
        server.stop()
    return None
