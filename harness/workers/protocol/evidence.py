"""The kinds of things that a command has to account for."""

from __future__ import annotations

import enum
from typing import Final

REPLAY_PASSED: Final = "it was replayed and passed"
"""The text by which event logs distinguish a kept input that passed from one that failed."""
LEFT_OUT: Final = "left out: "
"""The start of the result of a scenario that does not apply to its subject."""


class Owed(enum.StrEnum):
    """The kind of an item. The values appear in JSON."""

    JOB = "job"
    COMPARISON = "comparison"
    """A comparison of a subject with the base. Only one that is incomplete has an item."""
    TEST = "test"
    """A Hypothesis test of a pytest suite, or a file whose tests pytest has not collected."""
    BROKEN_TESTS = "broken tests"
    """A file that pytest cannot collect, and was allowed to pass over. Its item is a `TEST`."""
    EXAMPLES = "examples"
    """The explicit examples of a test, which run first. Its item is a `TEST`."""
    SCENARIO = "scenario"
    """One scenario of a `Suite` check."""
    KEPT_INPUT = "kept input"
    """A regression input. Evidence names it by its file name, which is usually a crash ID."""
    UNSELECTED_INPUT = "unselected input"
    """A regression input of a test that the job's own paths or options leave out."""
    OPEN_CRASH = "open crash"
    """A stored crash that is not fixed. Evidence names it by its ID."""
    FINDING = "finding"
    """A failure that still had to be confirmed, or a program that had to be compared."""
    HELD_BACK = "held back"
    """A failure that the sandbox may or may not have caused. Its item is a `FINDING`."""
    CHECK = "check"
    """An exception of a built-in check itself, which has left inputs without a verdict."""
    FILE = "changed file"
    STATEMENT = "changed statement"
    """Evidence names it by its index in `Focus.points`."""
    MODULE = "public module"
    PACKAGE = "package"
    """A package in which most modules cannot be imported. Other packages have no item."""
    OPERATION = "operation"
    """An operation of an HTTP API, such as `GET /notes/{id}`."""
    SUCCESS = "success"
    """A response with status 2xx or 3xx. The account adds its absence to the operation's item."""
