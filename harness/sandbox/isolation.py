"""Decides which servers and processes an isolated job may reach: only those that it started."""

from __future__ import annotations

import contextlib
import math
import os
import re
from time import monotonic
from typing import Final

from fuzzfarm.harness.sandbox.denials import Peer
from fuzzfarm.targets.support.platform import host

SIGNAL, START = "signal", "start"
TRUSTED_S: Final = 5.0
"""The time for which a server counts as the job's own without another look at all processes.

That look takes milliseconds, and Django connects to its database for every request.
"""
MAX_TRUSTED: Final = 1000
_SYSTEM_SOCKET: Final = re.compile(
    r"/dev/log$|(/var)?/run/(syslog$|nscd/|systemd/(journal|userdb)/)"
)
"""The sockets of the system's log and list of users, which hold no data of the user."""

_seen_s: Final[dict[tuple[int, int | str], float]] = {}


def family(root: int) -> set[int]:
    """Return a process, the members of its group, and their descendants."""
    found = {root, *host.descendants(root)}
    for pid in host.process_ids():
        with contextlib.suppress(OSError):  # the process has ended
            if pid not in found and pid > 0 and os.getpgid(pid) == root:
                found.update((pid, *host.descendants(pid)))
    return found


def may_signal(root: int, pid: int) -> bool:
    """Return whether a process is in the family of `root`, or has ended."""
    return pid in family(root) or (pid > 0 and host.status(pid) is None)


def may_reach(root: int, address: int | str) -> bool:
    """Return whether the family of `root` may connect to a port or a Unix socket."""
    if monotonic() - _seen_s.get((root, address), -math.inf) < TRUSTED_S:
        return True
    if isinstance(address, str) and _SYSTEM_SOCKET.match(address):
        return True
    if not host.serves_alone(family(root), address):
        return False
    if len(_seen_s) >= MAX_TRUSTED:
        _seen_s.clear()
    _seen_s[root, address] = monotonic()
    return True


def is_foreign_server(root: int, address: int | str) -> bool:
    """Return whether a process outside the family of `root` listens at an address."""
    # A server of the family that ends in between would otherwise seem to be another's.
    return host.is_served(address) and not may_reach(root, address) and host.is_served(address)


def foreign_peer(root: int, address: int | str) -> Peer | None:
    """Return what is at an address on this machine, or None if `may_reach` allows it."""
    if may_reach(root, address):
        return None
    if not host.is_served(address):
        return Peer.ABSENT
    return None if may_reach(root, address) else Peer.LOCAL  # it may have started just now
