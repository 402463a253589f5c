"""The options, the stop signal and the output of a `fuzz run` that a benchmark measures."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import signal
from typing import Final

READY: Final = b'"JobReady"'
"""The text in the line that marks the first execution."""
STOP: Final = ((signal.SIGINT, 60.0),)
"""The way to end a run as a user would, so that it saves its corpus and crashes."""
WALL_FACTOR: Final = 50
"""A run's own time limit as a multiple of its CPU budget, which is meant to end it first."""


def options(home: pathlib.Path, seed: int) -> list[str]:
    """Return the options for one worker, a state directory, a seed and events on stdout."""
    return ["--jobs", "1", "--home", str(home), "--seed", str(seed), "--json"]


def time_of(line: bytes) -> float | None:
    """Return the Unix time of an event, or None if the line is no event."""
    try:
        return float(json.loads(line)["time_s"])
    except (ValueError, KeyError, TypeError):
        return None


@dataclasses.dataclass(slots=True)
class Events:
    """The figures and problems in the output of `fuzz run --json`."""

    executions: int = 0
    restarts: int = 0
    problem: str = ""
    last: str = ""

    def read(self, line: bytes) -> None:
        """Take the next line."""
        try:
            event = json.loads(line)
        except ValueError:
            event = None
        match event:
            case {"event": "Progress" | "JobFinished", "executions": int(executions)}:
                self.executions = max(self.executions, executions)
            case {"event": "JobStarted", "restarts": int(restarts)}:
                self.restarts = restarts
            case {"event": "JobRefused", "message": str(problem)}:
                self.problem = problem
            case {"event": "JobNotTested", "cause": str(problem)}:
                self.problem = self.problem or problem
            case {"event": _}:
                pass
            case _:
                self.last = line.decode(errors="replace").strip() or self.last
