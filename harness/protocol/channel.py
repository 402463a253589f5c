"""The pipe on which a child process sends messages to the supervisor."""

from __future__ import annotations

import contextlib
import os
import posix  # the functions of `os` may be those of a fake file system
import time
from typing import Final

from fuzzfarm.harness.protocol.messages import Message, Ready, to_line

_inodes: Final[dict[int, int]] = {}
"""The inode of each channel's descriptor.

It detects a descriptor that was closed and then reused for another file.
"""
_is_connected = True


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
        self._fd = fd
        self.busy = False
        """Whether a line is being written.

        A signal handler must not send a message during that time.
        """
        with contextlib.suppress(OSError):
            _inodes[fd] = posix.fstat(fd).st_ino

    def say_ready(self) -> None:
        """Report that the first execution begins, with a timestamp in case the message is read
        late.
        """
        self.say(Ready(time.monotonic()))

    def say(self, message: Message) -> None:
        """Send one message. If the supervisor has gone away, exit this process with code 0."""
        line = to_line(message)
        self.busy = True
        try:
            while line and _is_connected:
                line = line[os.write(self._fd, line) :]
        except BrokenPipeError:
            os._exit(0)
        finally:
            self.busy = False
