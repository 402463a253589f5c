"""Provides the ports, environment variables and errors that servers in child processes share."""

from __future__ import annotations

import os
import pathlib
import resource
import signal
import socket
from collections.abc import Callable, Sequence
from typing import Final

SHARED_VARIABLE: Final = "FUZZ_SHARED_TMP"
"""The variable in which the sandbox names a folder that all processes of a command share."""
PORT_PREFIX: Final = "port-"
"""The beginning of the name of a file in that folder which marks a port as the command's own."""
TRIES: Final = 5
"""The number of ports to try. Another process may take a free port before the server binds it."""
KILLED: Final = frozenset(
    -number for number in (signal.SIGKILL, signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
)
"""The exit codes of a server that was ended from outside, by a person or the out-of-memory
killer."""
Command = Callable[[int], Sequence[str]]
"""A function that takes a port and returns the command line of a server for that port."""


class StartError(RuntimeError):
    """A server did not start. The message holds the last lines of its output."""


def free_port() -> int:
    """Return a TCP port of 127.0.0.1 that is currently free, and let the sandbox allow it."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
    if folder := os.environ.get(SHARED_VARIABLE):
        pathlib.Path(folder, f"{PORT_PREFIX}{port}").touch()
    return port


def listens(port: int) -> bool:
    """Return True if this port of 127.0.0.1 accepts a connection, and otherwise raise OSError."""
    with socket.create_connection(("127.0.0.1", port)):
        return True


def allow_many_files() -> None:
    """Raise this process's limit on open files from the usual 1,024 to 8,192, if allowed."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 8192)), hard))
