"""Obtains this run's MariaDB servers from the keeper process, and starts the keeper on first
use."""

from __future__ import annotations

import dataclasses
import json
import os
import socket
import struct
import subprocess
import time
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import require_linux
from fuzzfarm.targets.support.processes import python_children
from fuzzfarm.targets.support.processes.python_children import module_command, python_variables
from fuzzfarm.targets.toolkit.world.process import SHARED_VARIABLE

OWNER: Final = "FUZZ_COMMAND_PID"
"""The environment variable that gives child processes the PID of the fuzzfarm command."""
TRIES: Final = 5
ANSWER_S: Final = deadlines.scaled(600.0)
"""The time limit for the keeper's answer, which exceeds the sum of the keeper's own time limits."""


@dataclasses.dataclass(frozen=True, slots=True)
class Backends:
    """The ports and PIDs of the primary and the replica, in that order.

    `name` is both the user and the database.
    """

    ports: Sequence[int]
    pids: Sequence[int]
    name: str
    password: str = dataclasses.field(repr=False)
    trouble: str
    """The reason why the previous servers were replaced, such as `killed`."""


def backends() -> Backends:
    """Return healthy servers, which are restarted first if necessary.

    Raise MissingError if that fails.
    """
    require_linux("starting MariaDB")
    owner = os.environ.get(OWNER) or str(os.getpid())
    name = f"\0fuzzfarm-mariadb-{os.getuid()}-{owner}"
    for _ in range(TRIES):
        try:
            with socket.socket(socket.AF_UNIX) as manager:
                manager.connect(name)
                manager.settimeout(ANSWER_S)
                with manager.makefile("rb") as reply:
                    answer = json.loads(reply.read() if is_ours(manager) else b"")
        except (ConnectionError, ValueError):
            _start(name, owner)
            continue
        except TimeoutError:
            raise MissingError(
                f"the MariaDB manager process did not answer in {ANSWER_S:.0f} s; try again"
            ) from None
        if isinstance(answer, str):
            raise MissingError(answer)
        return Backends(**answer)
    raise MissingError("the MariaDB manager process does not start; run 'fuzz doctor' to check why")


def is_ours(connection: socket.socket) -> bool:
    """Return whether the peer runs as the current user.

    The check is needed because an abstract socket has no file permissions.
    """
    peer = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
    return bool(struct.unpack("iII", peer)[1] == os.geteuid())


def _start(name: str, owner: str) -> None:
    with socket.socket(socket.AF_UNIX) as listener:
        try:
            listener.bind(name)
        except OSError:  # another job bound the name first
            time.sleep(0.2)
            return
        listener.listen()
        # The keeper outlives this worker, so it must not depend on the worker's private folders.
        shared = {"TMPDIR": folder} if (folder := os.environ.get(SHARED_VARIABLE)) else {}
        python_children.start(
            module_command(str(__package__), str(listener.fileno()), owner),
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env={**os.environ, **python_variables(), **shared},
            cwd="/",
            pass_fds=[listener.fileno()],
            start_new_session=True,
        ).wait()
