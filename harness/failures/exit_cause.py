"""How a process ended, in one word; imports next to nothing, as every run begins with a worker."""

from __future__ import annotations

import signal

EXTERNAL = ("SIGKILL", "SIGTERM", "SIGINT", "SIGHUP", "exit 0")
"""Ends of a process that somebody else may have asked for: no crash unless seen again."""


def cause_of(code: int) -> str:
    """`SIGSEGV` or `exit 3`, for an exit code as `subprocess.Popen` gives it."""
    if code >= 0:
        return f"exit {code}"
    try:
        return signal.Signals(-code).name
    except ValueError:
        return f"signal {-code}"
