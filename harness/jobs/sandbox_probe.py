"""Finds out which protections of the sandbox work on this machine."""

from __future__ import annotations

import subprocess
import sys
from typing import Final

from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.jobs.prerequisites import Prerequisite
from fuzzfarm.harness.sandbox import landlock
from fuzzfarm.harness.support.early_start import variables
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.processes import python_children

_TIMEOUT_S: Final = deadlines.scaled(60.0)


def protections() -> list[Prerequisite]:
    """Report which protections of the sandbox are active on this machine."""
    try:
        mode = permissions.mode()
        permissions.project()
    except FarmError as error:
        return [Prerequisite("sandbox", "broken", str(error), required=True)]
    unset = f"unset {permissions.VARIABLE}"
    if mode == permissions.OFF:
        return [Prerequisite("sandbox", "missing", "turned off", unset)]
    if fix := permissions.lacks_landlock():
        detail = (
            "Python-level guard only, so native code, servers and subprocesses are not confined"
        )
        return [Prerequisite("sandbox", "missing", detail, fix)]
    network = "seccomp filter and Python-level guard"
    if not _succeeds("from fuzzfarm.harness.sandbox import seccomp; seccomp.new_listener()"):
        network = "Python-level guard only, because seccomp notifications are not available"
    return [
        Prerequisite(
            "sandbox files", "ok", f"Landlock (ABI {landlock.abi()}) and Python-level guard"
        ),
        Prerequisite("sandbox network", "ok", network),
    ]


def _succeeds(program: str) -> bool:
    """Return whether a Python program succeeds in a child process, which it may alter freely."""
    try:
        done = python_children.run(
            [sys.executable, "-P", "-c", program], _TIMEOUT_S, env=variables(sys.executable)
        )
    except subprocess.TimeoutExpired:
        return False
    return done.returncode == 0
