"""Asks pytest which files have Hypothesis tests that it would run."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Collection
from typing import Any, NamedTuple

from fuzzfarm.targets.frontends.pytest.suite import DESELECTED, TestSuite
from fuzzfarm.targets.support.errors import ChangedLibraryError, FarmError
from fuzzfarm.targets.support.libraries import pytest_internals


class Listing(NamedTuple):
    """The result of a collection. All paths are relative to the folder in which pytest started."""

    selected: list[str]
    """The files with a Hypothesis test that would run."""
    deselected: list[str]
    visited: list[str]
    """All files in which pytest has looked for tests."""
    skipped: dict[str, str]
    """The reason for each file or folder with skipped tests."""
    broken: dict[str, str]
    """The error of each file or folder that cannot be collected."""


class _Narrowing:
    """A pytest plugin that saves the import of the files which cannot have a Hypothesis test."""

    def __init__(self, irrelevant: Collection[pathlib.Path]) -> None:
        self._irrelevant = irrelevant
        self.visited: set[pathlib.Path] = set()

    def pytest_ignore_collect(self, collection_path: pathlib.Path) -> bool | None:
        # pytest 7 collects a whole package through its `__init__.py`.
        if collection_path in self._irrelevant and collection_path.name != "__init__.py":
            return True
        return None

    def pytest_collectstart(self, collector: Any) -> None:
        self.visited.add(collector.path)


def collect(irrelevant: Collection[str]) -> Listing:
    """Collect as `pytest` without arguments does, apart from the `irrelevant` files.

    Raise FarmError if pytest fails as a whole.
    """
    start = pathlib.Path.cwd()
    narrowing = _Narrowing({start / name for name in irrelevant})
    suite = TestSuite(["--continue-on-collection-errors", "--assert=plain"], [narrowing])

    def file_of(node_id: str) -> str:
        return os.path.relpath(suite.root / node_id.partition("::")[0], start)

    try:
        suite.configure()
        suite.gather()
    except ChangedLibraryError:
        raise
    except FarmError as error:  # its message begins with arguments that the user has not given
        raise FarmError(str(error).partition(": ")[2]) from error
    selected = set()
    skipped = {file_of(name): reason for name, reason in suite.skipped.items()}
    for item in map(suite.item, suite.tests):
        file = os.path.relpath(item.path, start)
        if (reason := _skip_reason(item)) is None:
            selected.add(file)
        else:
            skipped[file] = reason
    return Listing(
        selected=sorted(selected),
        deselected=sorted(set(map(file_of, suite.left_out.get(DESELECTED, ())))),
        visited=sorted(os.path.relpath(path, start) for path in narrowing.visited),
        skipped={file: reason for file, reason in skipped.items() if file not in selected},
        broken={file_of(name): error for name, error in suite.broken.items()},
    )


def _skip_reason(item: Any) -> str | None:
    """Return why a mark or one of unittest's decorators skips a test, or None if none does."""
    import pytest

    for owner in (getattr(item, "cls", None), item.obj):
        if getattr(owner, "__unittest_skip__", False):
            return str(getattr(owner, "__unittest_skip_why__", ""))
    try:
        return pytest_internals.skip_reason(item)
    except (Exception, pytest.fail.Exception):  # the test's job reports a malformed condition
        return None
