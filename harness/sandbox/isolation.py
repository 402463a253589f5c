"""Decides which servers and processes an isolated job may reach: only its own, and named ones."""

from __future__ import annotations

import contextlib
import math
import os
import posix  # the functions of `os` look for private copies first, which is slower
import re
from collections.abc import Callable, Sequence
from time import monotonic
from typing import Final, NamedTuple

from fuzzfarm.harness.sandbox import addresses
from fuzzfarm.harness.sandbox.denials import Peer
from fuzzfarm.harness.sandbox.policy import SHARED, is_within
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.toolkit.world.process import PORT_PREFIX

SIGNAL, START = "signal", "start"
TRUSTED_S: Final = 5.0
"""The time for which a server counts as the job's own without another look at all processes.

That look takes milliseconds, and Django connects to its database for every request.
"""
MAX_TRUSTED: Final = 1000
_SYSTEM_SOCKET: Final = re.compile(
    r"/dev/log$|/var/lib/sss/pipes/|(/var)?/run/(syslog$|nscd/|systemd/(journal|userdb)/)"
    r"|\0fuzzfarm-"
)
"""The sockets of the system's log and list of users, and the farm's own. They hold no data."""

_seen_s: Final[dict[tuple[int, int | str, str], float]] = {}


class Reach(NamedTuple):
    """The servers that an isolated job may reach."""

    root: int
    """The confined process. The servers of its family are the job's own."""
    folder: str
    """The command's temporary folder. The Unix sockets and the ports in it are the job's own."""
    addresses: Sequence[str]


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


def foreign_peer(
    reach: Reach, address: int | str, alias: str = "", is_private: Callable[[], bool] = bool
) -> Peer | None:
    """Return what is at a port or a Unix socket of this machine, or None if the job may reach it.

    `alias` is that of `addresses.alias_of`. `is_private` returns whether the caller's socket is in
    a network namespace of its own, which has other ports.
    """
    key = (reach.root, address, alias)
    if monotonic() - _seen_s.get(key, -math.inf) < TRUSTED_S:
        return None
    if _is_granted(reach, address) or is_private():
        return None
    for _ in range(2):  # a server of the family may start between the two questions
        if host.serves_alone(family(reach.root), address, alias):
            break
        if not host.is_served(address, alias):
            if not alias:
                return Peer.ABSENT
            break  # the nodes of a cluster keep calling those that are down
    else:
        return Peer.LOCAL
    if len(_seen_s) >= MAX_TRUSTED:
        _seen_s.clear()
    _seen_s[key] = monotonic()
    return None


def _is_granted(reach: Reach, address: int | str) -> bool:
    """Return whether an address is allowed whoever listens there."""
    if isinstance(address, int):
        is_named = addresses.key_of(addresses.LOOPBACK, address) in reach.addresses
        return is_named or posix.access(f"{reach.folder}/{SHARED}/{PORT_PREFIX}{address}", os.F_OK)
    if _SYSTEM_SOCKET.match(address):
        return True
    path = addresses.real_path(address)
    return path in reach.addresses or is_within(path, reach.folder)
