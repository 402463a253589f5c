"""Reads from /proc what the processes of a server are doing."""

from __future__ import annotations

import contextlib
import os
import pathlib
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.targets.toolkit.processes.guardian import status

TICKS: Final = os.sysconf("SC_CLK_TCK")
_LISTENING: Final = "0A"


def states(pids: Iterable[int], without: str = "") -> set[str]:
    """Return the states of all threads, as the letters that `ps` shows, except thread `without`."""
    found = set()
    for pid in pids:
        with contextlib.suppress(OSError):
            for thread in os.listdir(f"/proc/{pid}/task"):  # noqa: PTH208 - pathlib is slower
                if thread != without and (fields := status(f"{pid}/task/{thread}")):
                    found.add(fields[0].decode())
    return found


def cpu_s(pids: Iterable[int]) -> float:
    """Return the CPU seconds that these processes have used."""
    return sum(int(ticks) for pid in pids for ticks in status(str(pid))[11:13]) / TICKS


def is_alive(pid: int) -> bool:
    """Return whether any thread of a process has not exited yet."""
    return bool(states([pid]) - {"Z", "X"})


def listeners(pids: Sequence[int], port: int) -> list[int]:
    """Return those of the processes that hold a listening TCP socket on a port."""
    sockets = set()
    for table in ("tcp", "tcp6"):
        with contextlib.suppress(OSError), pathlib.Path("/proc/net", table).open("rb") as rows:
            next(rows, None)
            for row in rows:
                fields = row.decode().split()
                if fields[3] != _LISTENING:  # they come first, and thousands of others may follow
                    break
                if fields[1].endswith(f":{port:04X}"):
                    sockets.add(f"socket:[{fields[9]}]")
    return [pid for pid in pids if not sockets.isdisjoint(_files(pid))]


def _files(pid: int) -> list[str]:
    found = []
    with contextlib.suppress(OSError):
        for link in pathlib.Path(f"/proc/{pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                found.append(str(link.readlink()))
    return found
