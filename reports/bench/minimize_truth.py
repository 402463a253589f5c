"""Determines which injected bug an input triggers, without fingerprints, to check every
minimizer."""

from __future__ import annotations

import faulthandler
import os
import signal
from collections.abc import Callable

from fuzzfarm.harness.workers import limits
from fuzzfarm.reports.bench.minimize_planted import CHECKS, plant
from fuzzfarm.targets.toolkit.kinds import Fuzz
from fuzzfarm.targets.toolkit.references import load

PACKAGE = "fuzzfarm.reports.bench.minimize_planted"
NAMES = tuple(CHECKS)


def reader(name: str) -> Callable[[bytes, object], object]:
    """Return the parser that contains the injected bug `name`."""
    found: Callable[[bytes, object], object] = load(CHECKS[name].check)
    return found


def shows(name: str, data: bytes) -> str | None:
    """Run `data` in a fork, and return the name of the bug that it triggers, or None if it
    passes."""
    check, read = CHECKS[name], reader(name)
    read_fd, write_fd = os.pipe()
    pid = os.fork()
    if pid == 0:
        os.close(read_fd)
        _execute(check, read, data, write_fd)
    os.close(write_fd)
    try:
        with os.fdopen(read_fd, "rb") as pipe:
            names = pipe.read().decode("ascii").splitlines()
    finally:
        _, status = os.waitpid(pid, 0)
    return names[-1] if names and status else None


def _execute(check: Fuzz, read: Callable[[bytes, object], object], data: bytes, fd: int) -> None:
    code = 1
    try:
        faulthandler.disable()  # the traceback of a fatal signal is not needed
        plant.log_to(fd)
        signal.signal(signal.SIGALRM, signal.SIG_DFL)
        signal.setitimer(signal.ITIMER_REAL, check.timeout_s)
        limits.no_core_file()
        limits.limit_memory(check.memory_mib)
        read(data, None)
        code = 0
    finally:
        os._exit(code)
