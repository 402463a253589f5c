"""Names the cause of a process's exit.

This module imports very little, because every run loads it.
"""

from __future__ import annotations

import signal

EXTERNAL = ("SIGKILL", "SIGTERM", "SIGINT", "SIGHUP", "exit 0")
"""The exit causes that another process or the user may have requested.

They count as a crash only if they happen again.
"""


def cause_of(code: int) -> str:
    """Return a name such as `SIGSEGV` or `exit 3` for a return code of `subprocess.Popen`."""
    if code >= 0:
        return f"exit {code}"
    try:
        return signal.Signals(-code).name
    except ValueError:
        return f"signal {-code}"
