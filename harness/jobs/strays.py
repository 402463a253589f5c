"""Ends the processes that the code under test leaves behind, wherever they have moved.

Each child of the command gets a tag, which all of its descendants inherit; see `Platform.tag`.
"""

from __future__ import annotations

import atexit
import functools
import os
import subprocess
import sys

from fuzzfarm.harness.support import early_start
from fuzzfarm.targets.support.platform import IS_LINUX, host


class _Sweeper:
    """A process that ends the bearers of this command's tag if the command is killed."""

    def __init__(self) -> None:
        self.tag = early_start.tag()
        self._owner = os.getpid()
        # A shell waits for the pipe to close, because it costs much less than an interpreter.
        script = ["/bin/sh", "-c", 'read _; exec "$@"', "sh", sys.executable]
        self._process = subprocess.Popen(
            [*script, *host.sweeper(self.tag)],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            cwd="/",
            start_new_session=True,
        )

    def close(self) -> None:
        if os.getpid() == self._owner:
            host.kill_tagged(self.tag)
            self._process.kill()
            self._process.communicate()


_sweeper = functools.cache(_Sweeper)


def tag() -> int:
    """Return the tag with which a new child, and all that it starts, ends with this command."""
    return _sweeper().tag


def expect() -> None:
    """Make the next children end with this command where they cannot die with their parent."""
    if not IS_LINUX:
        _sweeper()


@atexit.register
def end() -> None:
    """Kill all tagged processes that are left."""
    if _sweeper.cache_info().currsize:
        _sweeper().close()
        _sweeper.cache_clear()
