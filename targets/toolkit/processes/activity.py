"""Reads from /proc what the processes of a server are doing."""

from __future__ import annotations

import contextlib
import os
import pathlib
from collections.abc import Iterable, Iterator, Sequence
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
    rows = _sockets("/proc/net", ("tcp", "tcp6"))
    sockets = {name for address, name in rows if address.endswith(f":{port:04X}")}
    return [pid for pid in pids if not sockets.isdisjoint(_files(pid))]


def serves(pids: Sequence[int]) -> bool:
    """Return whether any of the processes holds a listening TCP socket or a UDP socket."""
    rows = _sockets(f"/proc/{pids[0]}/net", ("tcp", "tcp6", "udp", "udp6")) if pids else ()
    sockets = {name for _, name in rows}
    return bool(sockets) and any(not sockets.isdisjoint(_files(pid)) for pid in pids)


def _sockets(folder: str, tables: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the local address and the file name of each socket that waits for peers."""
    for table in tables:
        with contextlib.suppress(OSError), pathlib.Path(folder, table).open("rb") as rows:
            next(rows, None)
            for row in rows:
                fields = row.decode().split()
                if table.startswith("tcp") and fields[3] != _LISTENING:
                    break  # listeners come first, and thousands of others may follow
                yield fields[1], f"socket:[{fields[9]}]"


def _files(pid: int) -> list[str]:
    found = []
    with contextlib.suppress(OSError):
        for link in pathlib.Path(f"/proc/{pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                found.append(str(link.readlink()))
    return found
