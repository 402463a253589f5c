"""Decides which servers and processes an isolated job may reach: only those that it started."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.support.platform import host

SETTING: Final = "isolated = false"
SIGNAL, START = "signal", "start"


def family(root: int) -> set[int]:
    """Return a process, the members of its group, and their descendants."""
    stats = [*filter(None, map(host.status, host.process_ids()))]
    found, size = {root, *(it.pid for it in stats if it.group == root)}, 0
    while size != len(found):
        size = len(found)
        found.update([it.pid for it in stats if it.parent in found])
    return found


def is_own_server(root: int, address: int | str) -> bool:
    """Return whether only the family of `root` serves a port, or the path of a Unix socket."""
    return host.serves_alone(family(root), address)
