"""The pipe on which a child process sends messages to the supervisor."""

from __future__ import annotations

import contextlib
import os
import posix  # the functions of `os` may be those of a fake file system
import threading
import time
from typing import Final

from fuzzfarm.harness.workers.protocol.messages import Message, PossibleSecrets, Ready, to_line
from fuzzfarm.targets.support.platform import end_own_group
from fuzzfarm.targets.support.unpatched import unpatched

SIZE_BYTES = 4
"""The bytes before each request to a fork server that give its size."""
_inodes: Final[dict[int, int]] = {}
"""The inode of each channel's descriptor.

It detects a descriptor that was closed and then reused for another file.
"""
_is_connected = True
_latest: Channel | None = None
"""The channel that was opened or used last. A fork server has one for each job."""
_unsent: Final[list[Message]] = []


def send_environment(
    variables: dict[str, str], folders: tuple[str, ...], files: tuple[str, ...] = ()
) -> None:
    """Send `PossibleSecrets` at once if a channel is free, or else before the next message."""
    _send_if_free(PossibleSecrets(variables, folders, files))


def send_soon(message: Message) -> None:
    """Send a message from any thread and at any time: at once, or before the next message."""
    if threading.current_thread() is threading.main_thread():
        _send_if_free(message)
    else:
        _unsent.append(message)


@unpatched
def _send_if_free(message: Message) -> None:
    if _latest is not None and _latest.is_free():
        _latest.send(message)
    else:
        _unsent.append(message)


def disconnect() -> None:
    """Close every channel in this process.

    Call this in a fork that the code under test has made.
    """
    global _is_connected  # noqa: PLW0603 - the state applies to the whole process
    _is_connected = False
    while _inodes:
        fd, inode = _inodes.popitem()
        with contextlib.suppress(OSError):
            if posix.fstat(fd).st_ino == inode:
                posix.close(fd)


class Channel:
    """The writing end of the pipe, with one message per line.

    It leaves stdout and stderr to the code under test.
    """

    def __init__(self, fd: int) -> None:
        global _latest
        self._fd, _latest = fd, self
        self.busy = False
        """Whether a line is being written.

        A signal handler must not send a message during that time.
        """
        with contextlib.suppress(OSError):
            _inodes[fd] = posix.fstat(fd).st_ino

    def is_free(self) -> bool:
        """Return whether the descriptor is still this channel's, and no line is being written."""
        with contextlib.suppress(OSError):
            return not self.busy and posix.fstat(self._fd).st_ino == _inodes.get(self._fd)
        return False

    def send_ready(self) -> None:
        """Report that the first execution begins, with a timestamp in case the message is read
        late.
        """
        self.send(Ready(time.monotonic()))

    def send(self, message: Message) -> None:
        """Send one message. If the supervisor has gone away, end this process."""
        global _latest
        line, _latest = to_line(message), self
        while _unsent:
            line = to_line(_unsent.pop()) + line
        self.busy = True
        try:
            while line and _is_connected:
                line = line[posix.write(self._fd, line) :]
        except BrokenPipeError:
            end_own_group()
            os._exit(0)
        finally:
            self.busy = False
