"""Names the cause of a process's exit.

This module imports very little, because every run loads it.
"""

from __future__ import annotations

import signal

EXTERNAL = ("SIGKILL", "SIGTERM", "SIGINT", "SIGHUP", "exit 0")
"""The exit causes that another process or the user may have requested.

They count as a crash only if they happen again.
"""
REPLAY_TIMERS = ("SIGVTALRM", "SIGPROF")
"""The signals of fuzzfarm's timers in a replay of Python code, which has no wall-clock timer."""
WORKER_TIMERS = (*REPLAY_TIMERS, "SIGALRM")
"""The signals of fuzzfarm's timers in a worker.

They end a process that has lost their handlers. Without fuzzfarm, that process would have gone on,
so its end is no crash.
"""


def timer_problem(cause: str) -> str:
    """Return why an input has no verdict if the signal of a timer has ended its process."""
    return (
        f"{cause}, which fuzzfarm's timers use, ended the process: "
        "keep the code under test from resetting that signal's handler and from calling exec"
    )


def cause_of(code: int) -> str:
    """Return a name such as `SIGSEGV` or `exit 3` for a return code of `subprocess.Popen`."""
    if code >= 0:
        return f"exit {code}"
    try:
        return signal.Signals(-code).name
    except ValueError:
        return f"signal {-code}"
