"""Decides whether a server that has ignored an input has stopped answering altogether.

The protocol is unknown, so silence alone shows nothing: a request may be incomplete, or may block
on purpose. The probes are requests that the server has answered before, each in another way.
"""

from __future__ import annotations

import contextlib
import select
import socket
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.toolkit.wire.connections import CONNECT_S, Connection
from fuzzfarm.targets.toolkit.world.hang_detection import FROZEN, LOOK_S, Patience, disturbed

MOST_PROBES: Final = 8
LONGEST_BYTES: Final = 4096
PAUSE_S: Final = min(deadlines.scaled(2.0), 4.0)
"""The seconds for which a server may pause. A wait for a CPU does not count.

A server at an address, whose waits are unknown, gets three times as long.
"""
_KEY_BYTES: Final = 4
_MOST_TIMEOUTS: Final = 3


class Probes:
    """The requests to which one server has responded."""

    def __init__(self) -> None:
        self._by_reply: dict[bytes, bytes] = {}
        """The shortest request for each start of a reply. An empty reply stands for a close."""

    @property
    def requests(self) -> list[bytes]:
        """The probes. A close counts only for a server that has never replied."""
        replied = [request for reply, request in self._by_reply.items() if reply]
        return replied or [*self._by_reply.values()]

    def learn(self, request: bytes, reply: bytes) -> None:
        """Remember a request that got a reply, or else made the server close the connection."""
        key = reply[:_KEY_BYTES]
        known = self._by_reply.get(key)
        has_room = known is not None or len(self._by_reply) < MOST_PROBES
        if has_room and 0 < len(request) < (len(known) if known else LONGEST_BYTES):
            self._by_reply[key] = request


def are_answered(
    requests: Sequence[bytes], connect: Callable[[], Connection], pid: int | None
) -> bool:
    """Return whether the server responds to any request within `PAUSE_S`.

    Without requests, it only has to accept a connection. Raise Undecided if it is frozen.
    """
    patience = None if pid is None else Patience(pid)
    waiting = [*requests] or [b""]
    opened: list[Connection] = []
    paused_s, timeouts = 0.0, 0
    try:
        for _ in range(int(3 * PAUSE_S / LOOK_S)):
            try:
                if waiting:
                    opened.append(connect())
                    opened[-1].send(waiting.pop())
                    with contextlib.suppress(OSError):  # the server may have reset the connection
                        opened[-1].socket.shutdown(socket.SHUT_WR)
            except ConnectionRefusedError:
                pass
            except (TimeoutError, BlockingIOError):  # its backlog is full
                timeouts += 1
                paused_s += CONNECT_S if patience and patience.look() else 0.0
                if timeouts >= _MOST_TIMEOUTS:
                    break
            if opened and not requests:
                return True
            ready, _, _ = select.select([it.socket for it in opened], (), (), LOOK_S)
            if ready or any(connection.has_response for connection in opened):
                return True
            for listener in waits.listeners:
                listener()
            state = patience.look() if patience else ""
            if state == FROZEN:
                raise disturbed(FROZEN)
            paused_s += LOOK_S if state else 0.0
            if paused_s >= PAUSE_S:
                return False
    finally:
        for connection in opened:
            connection.socket.close()
    # A watched server still waits for a CPU or has exited, and the next exchange asks again.
    return patience is not None
