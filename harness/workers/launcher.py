"""Applies a worker's limits and sandbox to this process, and replaces it with another program.

The kernel's part of the sandbox and the parent-death signal both survive `exec`.
"""

from __future__ import annotations

import os
import pathlib
import signal

from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import Begun, Refused
from fuzzfarm.harness.workers.protocol.spec import read
from fuzzfarm.targets.support.errors import MissingError


def main(arguments: list[str]) -> int:
    """Run `SPEC-FILE MEMORY-MIB PROGRAM ARGUMENT...`, with its output on the statistics pipe."""
    spec_file, memory_mib, *command = arguments
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(spec_file))
    channel = Channel(spec.event_fd)
    confinement.begin_loading(spec)
    confinement.begin_executing(spec, pathlib.Path(spec.folder))
    channel.send(Begun(os.getpid()))
    for fd in (1, 2):
        os.dup2(spec.stats_fd, fd)
    os.set_inheritable(spec.stats_fd, False)
    # A pipe without a writer is always readable, and the supervisor's wait would never block.
    os.set_inheritable(spec.event_fd, True)
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, and exec keeps that
        signal.signal(number, signal.SIG_DFL)
    limits.configure(spec.memory_limit)
    limits.limit_memory(int(memory_mib))
    try:
        os.execvp(command[0], command)
    except OSError as error:
        text = (
            f"{spec.job}: cannot run {command[0]}: {error.strerror}; build it, or correct the path"
        )
        channel.send(Refused(text, MissingError.exit_code))
        return 0
