"""The keeper: a process that has the servers for as long as a command of the farm runs.

Workers are paused and killed with all their children, so none of them can own what others use.
Its arguments are the descriptor of its socket, and the id of the process that it ends with.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import signal
import socket
import sys

from fuzzfarm.targets.mysql_proxy.backends.mariadb import NAME, Servers
from fuzzfarm.targets.mysql_proxy.backends.shared import Backends, is_ours
from fuzzfarm.targets.support import connects
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.temporary_folders import own_folder

LOOK_S = 0.05
"""Seconds between two looks at the owner."""


class Keeper:
    """The servers: started when they are first asked for, and anew after trouble."""

    def __init__(self) -> None:
        self._servers: Servers | None = None
        self._folder: pathlib.Path | None = None
        self._trouble = ""

    def answer(self) -> object:
        """The fields of `Backends`, or a text that says why there are none."""
        try:
            self._folder = self._folder or own_folder("fuzzfarm-mariadb-")
            if self._servers is not None and (trouble := self._servers.trouble()):
                self._trouble = trouble
                self.stop()
            servers = self._servers = self._servers or Servers(self._folder / "data")
        except MissingError as error:
            return str(error)
        except OSError as error:
            return f"MariaDB has no folder: {error}; set TMPDIR"
        ports, pids = zip(*((one.port, one.pid) for one in servers.processes), strict=True)
        return dataclasses.asdict(Backends(ports, pids, NAME, servers.password, self._trouble))

    def stop(self) -> None:
        """End the servers."""
        if self._servers is not None:
            self._servers.stop()
            self._servers = None


def _lives(pid: int) -> bool:
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_bytes().rpartition(b") ")[2][:1] != b"Z"
    except OSError:
        return False


def main(descriptor: int, owner: int) -> None:
    """Answer whoever connects, until the owner has ended."""

    def look(*_: object) -> None:
        if not _lives(owner):
            _leave()

    keeper, listener = Keeper(), socket.socket(fileno=descriptor)
    signal.signal(signal.SIGTERM, _leave)
    # A timer also notices the owner's end while the servers start, which takes seconds.
    connects.defer_signals()
    signal.signal(signal.SIGALRM, look)
    signal.setitimer(signal.ITIMER_REAL, LOOK_S, LOOK_S)
    try:
        while True:
            with contextlib.suppress(OSError), listener.accept()[0] as asker:
                if is_ours(asker):
                    asker.sendall(json.dumps(keeper.answer()).encode())
    finally:
        keeper.stop()


def _leave(*_: object) -> None:
    """Exit, and let no further signal interrupt the cleanup."""
    signal.setitimer(signal.ITIMER_REAL, 0)
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    sys.exit()


if __name__ == "__main__" and os.fork() == 0:  # whoever started it need not wait for its end
    main(*map(int, sys.argv[1:]))
