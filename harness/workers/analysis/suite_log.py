"""The log of what a Hypothesis suite does with its library.

Each entry is written at once, so a test case that kills its process loses nothing, and the next
process continues after it.
"""

from __future__ import annotations

import collections
import enum
import json
import os
import pathlib
from typing import Any


class SuiteEvent(enum.StrEnum):
    """The kinds of entries. Each docstring lists the values."""

    PROJECT = "project"
    """pytest's root folder, and whether the suite tests third-party packages."""
    PACKAGE = "package"
    """The name of a package under test, and the folder or file from which it is imported."""
    COLLECTED = "collected"
    """A test."""
    LOADING_ARC = "loading arc"
    """A file and two lines, which ran in this order while the tests were collected."""
    ARC = "arc"
    """A file and two lines, which ran in this order in a test."""
    OPTIONAL = "optional"
    """The file and first line of a function that was called, and an optional parameter."""
    VARIED = "varied"
    """The file and first line of a function, and a parameter that got a non-default value."""
    STARTED = "started"
    """A test, for each process that runs it."""
    STEP = "step"
    """A test, and the name of a part of it that has begun."""
    INPUT = "input"
    """A test, and the index of a stored input that has begun."""
    PASSED = "passed"
    """A test, and the index of a stored input that has ended without a failure."""
    GENERATED = "generated"
    """A test, and whether it has discarded the test case that was generated."""
    HUNG = "hung"
    """A test whose sample was ended by a hang."""
    LATE = "late"
    """A test that the deadline has cut short or left out."""
    REACHED = "reached"
    """A test, and a file whose code one of its test cases has called."""
    FINISHED = "finished"
    """A test, and the reason why it could not run, which is usually empty."""


Entries = collections.defaultdict[SuiteEvent, list[tuple[Any, ...]]]


class Writer:
    """The end of the log, which also works while a test has patched `os` or `json`."""

    def __init__(self, path: pathlib.Path) -> None:
        self._descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        self._write, self._encode = os.write, json.JSONEncoder().encode

    def add(self, kind: SuiteEvent, *values: object) -> None:
        """Append an entry."""
        self._write(self._descriptor, f"{self._encode([kind, *values])}\n".encode())


def read(path: pathlib.Path) -> Entries:
    """Return the values of the entries of each kind, in their order."""
    entries: Entries = collections.defaultdict(list)
    for kind, *values in _in_order(path):
        entries[SuiteEvent(kind)].append(tuple(values))
    return entries


def arcs_by_test(path: pathlib.Path) -> dict[str, list[tuple[str, int, int]]]:
    """Return the file and the lines of each arc, under the test that was the first to take it."""
    arcs, test = collections.defaultdict(list), ""
    for kind, *values in _in_order(path):
        if kind == SuiteEvent.STARTED:
            (test,) = values
        elif kind == SuiteEvent.ARC:
            file, start, end = values
            arcs[test].append((file, start, end))
    return arcs


def _in_order(path: pathlib.Path) -> list[list[Any]]:
    lines = path.read_bytes().split(b"\n")[:-1]  # the last line is empty or incomplete
    return [json.loads(line) for line in lines]
