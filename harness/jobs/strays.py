"""Ends the processes that the code under test leaves behind, wherever they have moved.

Each child of the command gets a tag, which all of its descendants inherit; see `guardian.tag`.
"""

from __future__ import annotations

import atexit
import functools
import os
import subprocess
import sys

from fuzzfarm.targets.support.processes import guardian


class _Sweeper:
    """The tag of this command, and a process that ends its bearers if the command is killed."""

    def __init__(self) -> None:
        self.tag = int.from_bytes(os.urandom(7)) | 1 << 56
        self._owner = os.getpid()
        # A shell waits for the pipe to close, because it costs much less than an interpreter.
        script = ["/bin/sh", "-c", 'read _; exec "$@"', "sh", sys.executable, "-I", "-S"]
        self._process = subprocess.Popen(
            [*script, guardian.__file__, guardian.SWEEP, str(self.tag)],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            cwd="/",
            start_new_session=True,
        )

    def close(self) -> None:
        if os.getpid() == self._owner:
            guardian.kill_tagged(self.tag)
            self._process.kill()
            self._process.communicate()


_sweeper = functools.cache(_Sweeper)


def watch(pid: int) -> None:
    """Make a new child and all that it starts end with this command."""
    guardian.tag(pid, _sweeper().tag)


@atexit.register
def end() -> None:
    """Kill all watched processes that are left."""
    if _sweeper.cache_info().currsize:
        _sweeper().close()
        _sweeper.cache_clear()
