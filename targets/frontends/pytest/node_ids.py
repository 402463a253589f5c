"""Finds the file and the test that a pytest ID names, without collecting tests."""

from __future__ import annotations

import glob
import pathlib
import re

from fuzzfarm.targets.support.user_code import project_root


def has_test(test: str) -> bool:
    """Return whether the file in a pytest ID exists and mentions the test's outermost name."""
    file, _, names = test.partition("[")[0].partition("::")
    if path := _below_a_root(file):
        text = path.read_text("utf-8", "replace")
        return bool(re.search(rf"\b{re.escape(names.partition('::')[0])}\b", text))
    return not names or file_of_test(test) is not None


def file_of_test(test: str) -> pathlib.Path | None:
    """Return the file in a pytest ID, or None if the project lacks it."""
    file = test.partition("::")[0]
    # pytest's root may be a folder of the project that has a configuration of its own.
    return _below_a_root(file) or min(project_root().glob(f"*/{glob.escape(file)}"), default=None)


def _below_a_root(file: str) -> pathlib.Path | None:
    roots = (project_root(), *pathlib.Path.cwd().parents, pathlib.Path.cwd())
    return next((root / file for root in roots if (root / file).is_file()), None)
