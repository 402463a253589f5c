"""The pipe on which a child speaks to the supervisor."""

from __future__ import annotations

import contextlib
import os
import posix  # the functions of `os` may be those of a fake file system
import time
from typing import Final

from fuzzfarm.harness.protocol.messages import Message, Ready, to_line

_inodes: Final[dict[int, int]] = {}
"""The inode of each channel's descriptor. A closed descriptor may be in use for another file."""
_is_connected = True


def disconnect() -> None:
    """Silence every channel in this process, which the code under test has forked."""
    global _is_connected  # noqa: PLW0603 - it holds for the whole process
    _is_connected = False
    while _inodes:
        fd, inode = _inodes.popitem()
        with contextlib.suppress(OSError):
            if posix.fstat(fd).st_ino == inode:
                posix.close(fd)


class Channel:
    """Writes one message a line; stdout and stderr stay with the code under test."""

    def __init__(self, fd: int) -> None:
        self._fd = fd
        self.busy = False
        """A line is being written: a signal handler must not write between its parts."""
        with contextlib.suppress(OSError):
            _inodes[fd] = posix.fstat(fd).st_ino

    def say_ready(self) -> None:
        """The first execution begins now: whoever hears of it later can tell when that was."""
        self.say(Ready(time.monotonic()))

    def say(self, message: Message) -> None:
        """Send one message; a supervisor that is gone is no error, the child is about to end."""
        line = to_line(message)
        self.busy = True
        try:
            while line and _is_connected:
                line = line[os.write(self._fd, line) :]
        except BrokenPipeError:
            os._exit(0)
        finally:
            self.busy = False
