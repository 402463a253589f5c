"""A server process of the farm's own: started on a free loopback port, watched, never left behind.

It belongs to the process group of whoever started it, which the supervisor ends as a whole, and it
dies with that process whatever happens to the supervisor. What it prints stays in memory, so that a
death can be told with its last words.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import pathlib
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
"""Wall seconds that a server has to answer for the first time: machines may be busy."""
_LONGEST_TRY_S: Final = 2.0
TRIES: Final = 5
"""Ports that are tried: another process may take one before the server does."""
STOP_S: Final = 2.0
MEMORY_BYTES: Final = 8 << 30
"""Address space of a server: right ones need far less, and reserve some at a client's word."""
_PR_SET_PDEATHSIG: Final = 1
_PF_EXITING: Final = 4
"""Flag of a process that the kernel takes down."""
_LIBC: Final = ctypes.CDLL(None, use_errno=True)
KILLED: Final = frozenset(
    -number for number in (signal.SIGKILL, signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
)
"""Exit codes of a server that somebody else ended: a person, or the kernel for want of memory."""
Command = Callable[[int], Sequence[str]]
"""Function from a port to the words of the command line that serves it."""


class StartError(RuntimeError):
    """The error of a server that did not come up; its text has the last lines that it printed."""


def free_port() -> int:
    """The number of a TCP port of 127.0.0.1 that nobody has just now."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
        return port


def listens(port: int) -> bool:
    """True when a port of 127.0.0.1 takes a connection; else OSError."""
    with socket.create_connection(("127.0.0.1", port)):
        return True


def allow_many_files() -> None:
    """Let this process have thousands of connections; the usual limit is 1,024."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 8192)), hard))


def python_variables(path: Sequence[str] = ()) -> dict[str, str]:
    """Environment variables with which a Python program finds what is in these folders, or else
    what this process can import, and the compiled code that is kept for it."""
    found = {"PYTHONPATH": os.pathsep.join(folder for folder in path or sys.path if folder)}
    if sys.pycache_prefix is not None and not sys.dont_write_bytecode:
        found |= {"PYTHONPYCACHEPREFIX": sys.pycache_prefix, "PYTHONDONTWRITEBYTECODE": ""}
    return found


class ServerProcess:
    """One running server. `answers(port)` says whether it is ready; OSError counts as not yet."""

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
                # Whoever starts a server has one thread: the engines fork, too.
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
        """Id of the process."""
        return self._process.pid

    @property
    def is_ending(self) -> bool:
        """Whether it has ended, or is about to: its connections are closed before it is gone."""
        try:
            stat = pathlib.Path(f"/proc/{self.pid}/stat").read_text(encoding="utf-8")
        except OSError:
            return True
        fields = stat.rpartition(")")[2].split()
        return fields[0] in "ZX" or bool(int(fields[6]) & _PF_EXITING)

    def ended(self, patience_s: float = 0.0) -> int | None:
        """The exit code, negative for a signal; None when it still runs after so many seconds: one
        that dies may write a long report first."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(patience_s)
        return self._process.returncode

    def last_words(self, lines: int = 5) -> str:
        """The last lines that it printed."""
        size = os.fstat(self._log_fd).st_size
        text = os.pread(self._log_fd, 1 << 16, max(0, size - (1 << 16))).decode("utf-8", "replace")
        return "\n".join(line.strip() for line in text.splitlines()[-lines:])

    def stop(self) -> None:
        """End it, by force if it does not go at once."""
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
    process.send_signal(signal.SIGCONT)  # one that was frozen hears nothing else
    process.terminate()
    try:
        process.wait(STOP_S)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def _prepare() -> None:
    """In the new process: it dies with its parent, and has a limit of memory of its own, as that of
    a worker is for code within the worker."""
    _LIBC.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    _, hard = resource.getrlimit(resource.RLIMIT_AS)
    most = MEMORY_BYTES if hard == resource.RLIM_INFINITY else min(hard, MEMORY_BYTES)
    resource.setrlimit(resource.RLIMIT_AS, (most, hard))
