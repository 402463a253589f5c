"""Chooses how the farm asks the operating system about processes, descriptors and memory.

Code that runs on every platform uses `host`, and no feature of Linux's own. `interface.Platform`
describes it. This package is imported before the first child starts, so it imports very little.
"""

from __future__ import annotations

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from fuzzfarm.targets.support.platform.interface import Platform

VARIABLE, PORTABLE = "FUZZ_PLATFORM", "portable"
"""The variable and its value that select the portable implementation on Linux, too."""
IS_LINUX = sys.platform == "linux" and os.environ.get(VARIABLE) != PORTABLE
"""Whether Linux's own features may be used."""
UNWRITABLE_FILE = (
    "/System/Library/CoreServices/SystemVersion.plist"
    if sys.platform == "darwin"
    else "/proc/version"
)
"""A file of the system that not even its administrator can change."""

host: Platform
if IS_LINUX:
    from fuzzfarm.targets.support.platform import linux as _linux

    host = _linux
else:
    from fuzzfarm.targets.support.platform import portable as _portable

    host = _portable


def lack_of_linux(feature: str) -> str:
    """Return the line with which a feature that needs Linux is rejected, or "" on Linux."""
    fix = f"unset {VARIABLE}" if sys.platform == "linux" else "use a Linux container or machine"
    return "" if IS_LINUX else f"{feature} needs Linux: {fix}"


def require_linux(feature: str) -> None:
    """Raise MissingError unless Linux's own features may be used."""
    if line := lack_of_linux(feature):
        from fuzzfarm.targets.support.errors import MissingError

        raise MissingError(line)


def end_own_group() -> None:
    """Kill this process and the group that it leads, except on Linux.

    A child calls this before it exits because its command is gone. Without their leader,
    `host.kill_tagged` would miss the members whose environment the system hides.
    """
    if not IS_LINUX and os.getpgrp() == os.getpid():
        os.killpg(os.getpid(), 9)  # SIGKILL; the `signal` module is slow to import
