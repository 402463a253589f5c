"""The file through which a session steers its supervisor."""

from __future__ import annotations

import json
import pathlib
from collections.abc import Mapping
from typing import Final, NamedTuple

from fuzzfarm.harness.support.home import write_atomic

NAME: Final = "course.json"
"""The file's name in the state directory, which the sandbox protects from the code under test."""


class Course(NamedTuple):
    """The current work of a supervisor. Times are values of the machine's monotonic clock."""

    weights: Mapping[str, float]
    end_s: float
    """The end of the run's budget."""
    report_s: float
    """The time of the next report, from which the lease is counted."""
    is_last: bool = False


def write(home: pathlib.Path, course: Course) -> None:
    """Replace the course in a state directory."""
    write_atomic(home / NAME, json.dumps(course).encode(), durable=False)


def read(home: pathlib.Path) -> Course:
    """Return the course in a state directory."""
    return Course(*json.loads((home / NAME).read_bytes()))
