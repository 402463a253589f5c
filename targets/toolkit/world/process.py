"""Runs a server as a child process on a free loopback port, and makes sure that it is stopped.

The server joins the process group of its parent, which the supervisor ends as a whole. It also dies
with its parent, whatever happens to the supervisor. Its output is kept in memory, so that a crash
report can include the last lines.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import resource
import signal
import socket
import subprocess
import sys
import time
import weakref
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.support import descriptors

START_S: Final = 20.0
"""The wall-clock seconds that a server gets to become ready. This allows for a busy machine."""
_LONGEST_TRY_S: Final = 2.0
TRIES: Final = 5
"""The number of ports to try. Another process may take a free port before the server binds it."""
STOP_S: Final = 2.0
MEMORY_BYTES: Final = 8 << 30
"""The address space limit of a server.

Correct servers use far less, but may reserve memory for a size that a client announces.
"""
_PR_SET_PDEATHSIG: Final = 1
_LIBC: Final = ctypes.CDLL(None, use_errno=True)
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
    """Return a TCP port of 127.0.0.1 that is currently free."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
        return port


def listens(port: int) -> bool:
    """Return True if this port of 127.0.0.1 accepts a connection, and otherwise raise OSError."""
    with socket.create_connection(("127.0.0.1", port)):
        return True


def allow_many_files() -> None:
    """Raise this process's limit on open files from the usual 1,024 to 8,192, if allowed."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 8192)), hard))


def python_variables(path: Sequence[str] = ()) -> dict[str, str]:
    """Return environment variables that let a child Python process import from `path`.

    `path` defaults to this process's `sys.path`. The child also shares this process's bytecode
    cache.
    """
    found = {"PYTHONPATH": os.pathsep.join(folder for folder in path or sys.path if folder)}
    if sys.pycache_prefix is not None and not sys.dont_write_bytecode:
        found |= {"PYTHONPYCACHEPREFIX": sys.pycache_prefix, "PYTHONDONTWRITEBYTECODE": ""}
    return found


class ServerProcess:
    """A running server process. Creating it waits until the server is ready, or raises StartError.

    `answers(port)` returns whether the server is ready. An OSError from it means "not yet".
    """

    def __init__(
        self,
        command: Command,
        answers: Callable[[int], bool],
        environment: Mapping[str, str] | None = None,
    ) -> None:
        self._log_fd = descriptors.of_memory("server-log")
        self._closing = weakref.finalize(self, os.close, self._log_fd)
        for left in reversed(range(TRIES)):
            self.port = free_port()
            self._process = subprocess.Popen(
                command(self.port),
                stdin=subprocess.DEVNULL,
                stdout=self._log_fd,
                stderr=self._log_fd,
                cwd="/",
                env=None if environment is None else {**os.environ, **environment},
                # Callers are single-threaded, which the engines also need in order to fork.
                preexec_fn=_prepare,  # noqa: PLW1509 - see above
            )
            self._stopping = weakref.finalize(self, _stop, self._process)
            if self._wait(answers):
                return
            self.stop()
            if not left or "ddress already in use" not in self.last_words():
                break
        raise StartError(self.last_words() or "it printed nothing")

    @property
    def pid(self) -> int:
        """The process ID of the server."""
        return self._process.pid

    def ended(self, patience_s: float = 0.0) -> int | None:
        """Return the exit code (negative for a signal), or None if the server is still running.

        Wait up to `patience_s` seconds, because a crashing server may first write a long report.
        """
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(patience_s)
        return self._process.returncode

    def last_words(self, lines: int = 5) -> str:
        """Return the last lines of the server's output."""
        size = os.fstat(self._log_fd).st_size
        text = os.pread(self._log_fd, 1 << 16, max(0, size - (1 << 16))).decode("utf-8", "replace")
        return "\n".join(line.strip() for line in text.splitlines()[-lines:])

    def stop(self) -> None:
        """Terminate the server, and kill it if it has not exited after `STOP_S` seconds."""
        self._stopping()

    def _wait(self, answers: Callable[[int], bool]) -> bool:
        left_s = START_S
        while self._process.poll() is None and left_s > 0:
            began_s = time.monotonic()
            try:
                if answers(self.port):
                    return True
            except OSError:
                pass
            time.sleep(0.002)
            # The server is paused with its worker while other jobs run, and that must not count.
            left_s -= min(time.monotonic() - began_s, _LONGEST_TRY_S)
        return False


def _stop(process: subprocess.Popen[bytes]) -> None:
    if process.poll() is not None:
        return
    # A stopped process does not act on SIGTERM until it continues.
    process.send_signal(signal.SIGCONT)
    process.terminate()
    try:
        process.wait(STOP_S)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def _prepare() -> None:
    """Make the new process die with its parent, and give it its own memory limit.

    The inherited limit is meant only for code that runs inside the worker.
    """
    _LIBC.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    _, hard = resource.getrlimit(resource.RLIMIT_AS)
    most = MEMORY_BYTES if hard == resource.RLIM_INFINITY else min(hard, MEMORY_BYTES)
    resource.setrlimit(resource.RLIMIT_AS, (most, hard))
