"""Starts fork servers, and imports almost nothing so that the first one starts at once.

See `jobs.fork_servers` for what a fork server is. Importing `socket` and `subprocess` takes as long
as starting Python, so this module uses the low-level modules underneath them.
"""

from __future__ import annotations

import _socket
import os
import sys

from fuzzfarm.targets.support import descriptors
from fuzzfarm.targets.support.platform import host

CODE = (
    "import sys; from fuzzfarm.harness.workers.__main__ import main; sys.exit(main(sys.argv[1:]))"
)
"""The child's program. It equals `-m fuzzfarm.harness.workers`, but starts 14 ms sooner."""

ROOT = __file__.removesuffix("/fuzzfarm/harness/support/early_start.py")
"""The folder from which fuzzfarm is imported."""
_RANDOM = int.from_bytes(os.urandom(7)) | 1 << 56
Started = tuple[int, _socket.socket, int]
"""A fork server's process ID, our end of its socket, and the descriptor of its startup output."""

first: list[Started] = []
"""The fork server that was started for a run's first job before that job was known."""


def begin() -> None:
    """Start the first fork server, which does its imports while the run is being planned."""
    descriptors.open_closed_streams()
    first.append(start(sys.executable))


def tag() -> int:
    """Return the number that marks the descendants of this command; see `jobs.strays`."""
    return _RANDOM ^ os.getpid()


def names_program(arguments: list[str]) -> bool:
    """Return whether the first argument is a compiled program, which needs no fork server."""
    path = arguments[0] if arguments else ""
    if not (os.path.isfile(path) and os.access(path, os.R_OK | os.X_OK)):  # noqa: PTH113
        return False
    with open(path, "rb") as file:  # noqa: PTH123 - pathlib is slow to import
        return file.read(4) == b"\x7fELF"


def end() -> None:
    """Kill the first fork server if no run has taken it over."""
    while first:
        pid, control, log_fd = first.pop()
        os.kill(pid, 9)  # SIGKILL; the `signal` module is slow to import
        os.waitpid(pid, 0)
        control.close()
        os.close(log_fd)


def start(python: str, more: dict[str, str] | None = None) -> Started:
    """Start a fork server with this interpreter, in its own process group and without a job.

    `more` are further environment variables.
    """
    ours, theirs = _socket.socketpair(_socket.AF_UNIX, _socket.SOCK_STREAM)
    log_fd = host.memory_file("log")
    os.set_inheritable(theirs.fileno(), True)
    pid = os.posix_spawn(
        python,
        [python, "-P", "-c", CODE, "fuzzfarm.harness.workers.fork_server", str(theirs.fileno())],
        variables(python) | (more or {}),
        file_actions=[
            (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0),
            (os.POSIX_SPAWN_DUP2, log_fd, 1),
            (os.POSIX_SPAWN_DUP2, log_fd, 2),
        ],
        setpgroup=0,
    )
    theirs.close()
    return pid, ours, log_fd


def variables(python: str) -> dict[str, str]:
    """Return the environment variables for a child process that runs the interpreter `python`.

    They are the parent's variables plus fixed settings, so that replays are reproducible.
    """
    found = {**os.environ, "PYTHONHASHSEED": "0", "PYTHONUNBUFFERED": "1"}
    found["FUZZ_COMMAND_PID"] = str(os.getpid())  # shared servers stop when this process exits
    found |= host.child_variables(tag())
    theirs = found.pop("PYTHONPATH", "").split(os.pathsep)
    if python == sys.executable:
        # A child of the same interpreter imports fuzzfarm from the same folder as this process,
        # followed by the user's PYTHONPATH. This module avoids pathlib, which is slow to import.
        named = [os.path.abspath(path) for path in theirs if path]  # noqa: PTH100 - see above
        found["PYTHONPATH"] = os.pathsep.join(dict.fromkeys([ROOT, *named]))
    return found
