"""A supervisor that runs the commands of an application and then ends all of their processes.

It needs only the standard library and runs in its own session, so it sees the end of its input
however fuzzfarm exits. It then ends all descendants, including daemons, and removes the
application's scratch folder.

Each input line is a command as a JSON list of arguments. The reply is the command's exit code, or
the reason why it could not be started.
"""

from __future__ import annotations

import contextlib
import ctypes
import io
import json
import os
import pathlib
import resource
import select
import shutil
import signal
import sys
import time
from typing import Final

_PR_SET_CHILD_SUBREAPER: Final = 36
TERM_S: Final = 3.0
"""The wall-clock seconds that processes get to exit after SIGTERM."""
KILL_S: Final = 10.0
"""The wall-clock seconds after which the supervisor gives up on processes that do not exit."""


def family(top: int) -> list[int]:
    """Return the IDs of all descendants of a process, excluding zombies."""
    children: dict[int, list[int]] = {}
    for folder in pathlib.Path("/proc").iterdir():
        if folder.name.isdecimal():
            with contextlib.suppress(OSError):  # the process has exited
                state, parent = (folder / "stat").read_bytes().rpartition(b")")[2].split()[:2]
                if state not in b"ZX":
                    children.setdefault(int(parent), []).append(int(folder.name))
    found = [top]
    for pid in found:
        found += children.get(pid, ())
    return found[1:]


def _start(words: list[str]) -> int:
    """Start a process that writes to the log, and return its ID.

    Raise OSError if it cannot start.
    """
    log = sys.stderr.fileno()
    actions = [
        (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0),
        (os.POSIX_SPAWN_DUP2, log, 1),
    ]
    usual = [signal.SIGPIPE, signal.SIGXFSZ]  # Python ignores these, which children would inherit
    return os.posix_spawnp(words[0], words, os.environ, file_actions=actions, setsigdef=usual)


def _ended() -> dict[int, int]:
    """Reap the children that have exited, and return their exit codes by process ID."""
    found = {}
    with contextlib.suppress(ChildProcessError):
        while (one := os.waitpid(-1, os.WNOHANG))[0]:
            found[one[0]] = os.waitstatus_to_exitcode(one[1])
    return found


def _serve() -> None:
    """Run commands until the input ends."""
    woken, waker = os.pipe()
    os.set_blocking(waker, False)
    signal.set_wakeup_fd(waker)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    # Unbuffered, because a buffer would hide lines from select.
    orders = io.FileIO(0, closefd=False)
    running = 0
    while True:
        ready, _, _ = select.select([0, woken], [], [])
        if woken in ready:
            os.read(woken, 1 << 12)
            codes = _ended()
            if running in codes:
                print(json.dumps(codes[running]), flush=True)
        if 0 in ready:
            line = orders.readline()
            if not line:
                return
            try:
                running = _start(json.loads(line))
            except OSError as error:
                print(json.dumps(error.strerror), flush=True)


def _end_all() -> None:
    """End every descendant with SIGTERM, and with SIGKILL if it does not exit in time."""
    began_s, asked = time.monotonic(), set[int]()
    while (left := family(os.getpid())) and (waited_s := time.monotonic() - began_s) < KILL_S:
        for pid in left:
            with contextlib.suppress(OSError):  # the process has exited or changed its user
                if waited_s > TERM_S:
                    os.kill(pid, signal.SIGKILL)
                elif pid not in asked:
                    os.kill(pid, signal.SIGTERM)
                    os.kill(pid, signal.SIGCONT)  # a stopped process cannot handle SIGTERM
            asked.add(pid)
        _ended()
        time.sleep(0.005)


def main(scratch: str) -> None:
    """Run commands until the input ends, then end all descendants and remove `scratch`."""
    ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1)
    _, hard = resource.getrlimit(resource.RLIMIT_AS)
    resource.setrlimit(resource.RLIMIT_AS, (hard, hard))  # the soft limit is meant for workers only
    try:
        _serve()
    finally:
        _end_all()
        shutil.rmtree(scratch, ignore_errors=True)


if __name__ == "__main__":
    main(sys.argv[1])
