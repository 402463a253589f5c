"""Runs a command so that it and all of its descendants can be signalled, watched and ended.

This layer knows nothing about ports, readiness or scratch folders.
"""

from __future__ import annotations

import contextlib
import fcntl
import marshal
import os
import select
import signal
import socket
import subprocess
import sys
import weakref
from collections.abc import Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.platform import guardian, host, require_linux
from fuzzfarm.targets.support.processes import python_children, waits
from fuzzfarm.targets.support.processes.log import Log

MEMORY_MIB: Final = 4096
ANSWER_S: Final = deadlines.scaled(30.0)
"""The seconds that the guardian may take to start or to end the processes."""
_LISTENING_MS: Final = 20
"""The wait for an answer between two polls. Unlike their sleep, it ends as the answer arrives."""


class ProcessTree:
    """A slot in which one command runs at a time. Its processes end with the creating process.

    The folders in `temporary` are removed at that point, too. `log` has the command's stdout and
    stderr, across restarts. With `log_file`, they are appended to that file instead, which is never
    shortened. With `grace_s`, processes get SIGTERM that long before they are killed. With
    `keeps_earlier`, a new command leaves the processes of earlier ones running.
    """

    def __init__(
        self,
        temporary: Sequence[str] = (),
        *,
        log_file: str = "",
        grace_s: float = 0.0,
        keeps_earlier: bool = False,
    ) -> None:
        require_linux("starting a server")
        self._log_file = log_file
        self._keeps_earlier = keeps_earlier
        output = host.memory_file("server-log")
        fcntl.fcntl(output, fcntl.F_SETFL, os.O_APPEND)
        self.log = Log(output)
        self._socket, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with theirs:
            self._guardian = python_children.start(
                [sys.executable, "-I", "-S", guardian.__file__, str(grace_s), *temporary],
                stdin=theirs.fileno(),
                stdout=output,
                stderr=output,
                cwd="/",
                process_group=0,
            )
        self._closing = weakref.finalize(
            self, _close, os.getpid(), self._socket, self._guardian, output
        )
        self._news = select.poll()
        self._news.register(self._socket, select.POLLIN)
        self._received: dict[int, int] = {}
        self.pid = 0
        """The process ID of the command."""
        self.is_closed = False
        """Whether the slot is unusable, because it was closed or its guardian was killed."""

    def start(
        self,
        command: Sequence[str],
        environment: Mapping[str, str],
        folder: str,
        memory_mib: int = MEMORY_MIB,
        logs: Sequence[str] = (),
        *,
        stdout: str = "",
    ) -> None:
        """End any earlier command, and start this one in `folder`. Raise OSError if that fails.

        All processes are killed if one has more than `memory_mib` of resident memory. Only the end
        of the files in `logs` is kept. `stdout` is a file that receives stdout in place of the log.
        """
        if not self._keeps_earlier:
            self.kill()
        self._received.clear()
        request = (list(command), dict(environment), folder, memory_mib << 20, list(logs))
        self._ask(
            (guardian.START, *request, stdout, self._log_file), guardian.STARTED, guardian.FAILED
        )
        if guardian.STARTED not in self._received:
            number = self._received.get(guardian.FAILED, 0)
            raise OSError(number, os.strerror(number) if number else "its parent process ended")
        self.pid = self._received[guardian.STARTED]

    def exit_code(self) -> int | None:
        """Return the command's exit code (negative for a signal), or None while it is running."""
        while not self.is_closed and self._news.poll(0):
            try:
                data = self._socket.recv(guardian.MESSAGE_BYTES)
            except ConnectionError:
                data = b""
            if data:
                self._received.update([marshal.loads(data)])
            else:  # the command dies with its guardian
                self._received.setdefault(guardian.EXITED, -signal.SIGKILL)
                self.is_closed = True
        return self._received.get(guardian.EXITED)

    @property
    def is_too_big(self) -> bool:
        """Whether the processes were killed for exceeding the memory limit."""
        return guardian.TOO_BIG in self._received

    def members(self) -> list[int]:
        """Return the IDs of the command and all its descendants, each before its own children."""
        return [] if self.is_closed else guardian.descendants(self._guardian.pid)

    def send(self, number: signal.Signals) -> None:
        """Send a signal to all members."""
        guardian.send(self.members(), number)

    def kill(self) -> None:
        """Kill all members, and wait until they are gone."""
        self._received.pop(guardian.CLEAN, None)
        self._ask((guardian.KILL,), guardian.CLEAN)
        self._received.setdefault(guardian.EXITED, -signal.SIGKILL)

    def close(self) -> None:
        """Kill all members, remove the temporary folders and release the log."""
        self.is_closed = True
        self._closing()

    def _ask(self, request: tuple[Any, ...], *answers: int) -> None:
        with contextlib.suppress(OSError):  # the guardian is gone, which the next read shows
            self._socket.send(marshal.dumps(request))
        for _ in waits.polls(ANSWER_S):
            if not self.is_closed:
                self._news.poll(_LISTENING_MS)
            self.exit_code()
            if self.is_closed or any(it in self._received for it in answers):
                return


def _close(owner: int, channel: socket.socket, child: python_children.Child, log: int) -> None:
    if os.getpid() == owner:  # a fork must not end its parent's server
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            channel.shutdown(socket.SHUT_RDWR)
            child.wait(ANSWER_S)
    channel.close()
    os.close(log)
