"""Starts prepared processes; it imports next to nothing, so that the first one begins at once.

See `prepared` for what they are. `socket` and `subprocess` take as long to import as Python itself
to start, hence the modules behind them.
"""

from __future__ import annotations

import _socket
import os
import sys

from fuzzfarm.targets.support import descriptors

CODE = (
    "import sys; from fuzzfarm.harness.workers.__main__ import main; sys.exit(main(sys.argv[1:]))"
)
"""Program text of a child: what `-m fuzzfarm.harness.workers` would run, started 14 ms sooner."""

ROOT = __file__.removesuffix("/fuzzfarm/harness/early_start.py")
"""Folder that the farm is imported from."""
Started = tuple[int, _socket.socket, int]
"""Process id, our end of its socket, and a descriptor of what it prints before it has a job."""

first: list[Started] = []
"""The process that was started for the first job of a run, before that was known."""


def begin() -> None:
    """Start it: it imports while the run is planned."""
    descriptors.open_closed_streams()
    first.append(start(sys.executable))


def end() -> None:
    """Kill that process if no run has taken it over."""
    while first:
        pid, control, log_fd = first.pop()
        os.killpg(pid, 9)  # SIGKILL; `signal` takes long to import
        os.waitpid(pid, 0)
        control.close()
        os.close(log_fd)


def start(python: str) -> Started:
    """A process of this interpreter that has no job yet, the leader of its own process group."""
    ours, theirs = _socket.socketpair(_socket.AF_UNIX, _socket.SOCK_SEQPACKET)
    log_fd = descriptors.of_memory("log")
    os.set_inheritable(theirs.fileno(), True)
    pid = os.posix_spawn(
        python,
        [python, "-P", "-c", CODE, "fuzzfarm.harness.workers.fork_server", str(theirs.fileno())],
        variables(python),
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
    """Environment variables for a child that this interpreter runs: the parent's, made the same for
    every child so that replays agree."""
    found = {**os.environ, "PYTHONHASHSEED": "0", "PYTHONUNBUFFERED": "1"}
    found["FUZZ_COMMAND_PID"] = str(os.getpid())  # servers that jobs share end with this process
    theirs = found.pop("PYTHONPATH", "").split(os.pathsep)
    if python == sys.executable:
        # The farm's own interpreter finds it where this process did, and then what the user named.
        # This module runs before all others, so it does not import pathlib, which takes long.
        named = [os.path.abspath(path) for path in theirs if path]  # noqa: PTH100 - see above
        found["PYTHONPATH"] = os.pathsep.join(dict.fromkeys([ROOT, *named]))
    return found
