"""The keeper, a process that owns the MariaDB servers for the duration of one fuzzfarm command.

Workers are paused and killed together with their children, so no worker can own shared servers. The
keeper's arguments are the file descriptor of its socket and the PID of its owner. It exits when the
owner does.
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
from fuzzfarm.targets.support.platform import guardian, host, procfs
from fuzzfarm.targets.support.temporary_folders import own_folder

LOOK_S = 0.05
"""The interval in seconds at which the keeper checks that its owner is alive."""


class ServerManager:
    """The manager of the servers, which starts them on first use and restarts them after a
    failure."""

    def __init__(self) -> None:
        self._servers: Servers | None = None
        self._folder: pathlib.Path | None = None
        self._trouble = ""

    def answer(self) -> object:
        """Return the fields of `Backends` as a dict, or an error message if the servers cannot
        run."""
        try:
            self._folder = self._folder or own_folder("fuzzfarm-mariadb-")
            if self._servers is not None and (trouble := self._servers.trouble()):
                self._trouble = trouble
                self.stop()
            servers = self._servers = self._servers or Servers(self._folder / "data")
        except MissingError as error:
            return str(error)
        except OSError as error:
            return f"cannot create a folder for MariaDB: {error}; set TMPDIR to a writable folder"
        ports, pids = servers.ports, servers.pids
        return dataclasses.asdict(Backends(ports, pids, NAME, servers.password, self._trouble))

    def stop(self) -> None:
        """Stop the servers."""
        if self._servers is not None:
            self._servers.stop()
            self._servers = None


def main(descriptor: int, owner: int) -> None:
    """Answer each connection with the servers' details until the owner process exits."""

    def look(*_: object) -> None:
        if (stat := procfs.stat(owner)) is None or stat.state == "Z":
            _leave()

    guardian.tag(0, None)  # this process outlives a run, to remove the servers' files
    host.limit_address_space(None)  # that limit was meant for the worker that started it
    manager, listener = ServerManager(), socket.socket(fileno=descriptor)
    signal.signal(signal.SIGTERM, _leave)
    # A timer also detects the owner's exit during server start-up, which takes seconds.
    connects.defer_signals()
    signal.signal(signal.SIGALRM, look)
    signal.setitimer(signal.ITIMER_REAL, LOOK_S, LOOK_S)
    try:
        while True:
            with contextlib.suppress(OSError), listener.accept()[0] as asker:
                if is_ours(asker):
                    asker.sendall(json.dumps(manager.answer()).encode())
    finally:
        manager.stop()


def _leave(*_: object) -> None:
    """Exit, and let no further signal interrupt the cleanup."""
    signal.setitimer(signal.ITIMER_REAL, 0)
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    sys.exit()


if __name__ == "__main__" and os.fork() == 0:  # fork, so the caller need not wait
    main(*map(int, sys.argv[1:]))
