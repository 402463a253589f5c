"""Judges the calls with which native code changes a file's mode, which Landlock cannot restrict."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.sandbox.policy import Rules
from fuzzfarm.harness.sandbox.rehearsal import HERE, path_in_call

CALLS: Final = {
    "x86_64": {90: "chmod", 91: "fchmod", 268: "fchmodat", 452: "fchmodat"},
    "aarch64": {52: "fchmod", 53: "fchmodat", 452: "fchmodat"},
}.get(os.uname().machine, {})


def is_forbidden(pid: int, call: int, arguments: Sequence[int], rules: Rules) -> bool:
    """Return whether one of `CALLS` would change a file that the process may not write."""
    try:
        if CALLS[call] == "fchmod":
            path = f"/proc/{pid}/fd/{arguments[0] & 0xFFFF_FFFF}"
        elif CALLS[call] == "chmod":
            path = path_in_call(pid, HERE, arguments[0])
        else:
            path = path_in_call(pid, arguments[0], arguments[1])
        real = os.path.realpath(path, strict=True)
    except (OSError, ValueError, OverflowError):  # it is no file of the user's
        return False
    return not real.startswith("/dev/") and not rules.allows(real)
