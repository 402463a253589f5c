"""The kinds of things that a command has to account for."""

from __future__ import annotations

import enum


class Owed(enum.StrEnum):
    """The kind of an item. The values appear in JSON."""

    JOB = "job"
    KEPT_INPUT = "kept input"
    """A regression input. Evidence names it by its file name, which is usually a crash ID."""
    UNSELECTED_INPUT = "unselected input"
    """A regression input of a test that the job's own paths or options leave out."""
    OPEN_CRASH = "open crash"
    """A stored crash that is not fixed. Evidence names it by its ID."""
    FINDING = "finding"
    """A failure that still had to be confirmed, or a program that had to be compared."""
    CHECK = "check"
    """An exception of a built-in check itself, which has left inputs without a verdict."""
    FILE = "changed file"
    STATEMENT = "changed statement"
    """Evidence names it by its index in `Focus.points`."""
    MODULE = "public module"
    OPERATION = "operation"
    """An operation of an HTTP API, such as `GET /notes/{id}`."""
    SUCCESS = "success"
    """A response with status 2xx or 3xx. The account adds its absence to the operation's item."""
