"""Decides which jobs of a run can share one collection by pytest.

Each test file of a project is a job. Starting pytest and importing the project for each of them
would take longer than their tests.
"""

from __future__ import annotations

import collections
import pathlib
import shlex
from collections.abc import Hashable, Iterable
from typing import TYPE_CHECKING

from fuzzfarm.targets.discovery.pytest_settings import ROOT_FILES
from fuzzfarm.targets.toolkit.kinds import spelled

if TYPE_CHECKING:
    from fuzzfarm.harness.jobs.plan import Job


def groups_of(jobs: Iterable[Job]) -> dict[str, tuple[str, ...]]:
    """Return the test files to collect together, by the name of each selection that shares them.

    pytest must choose the same root and settings for a group as for each of its files, because the
    names of tests depend on that. A job with options for pytest is collected by itself.
    """
    groups = collections.defaultdict[Hashable, dict[str, str]](dict)
    for job in jobs:
        file = file_of(job.selected.subject_name) if job.engine.capabilities.tests_project else None
        if file is not None and (root := _root_of(file)) is not None:
            key = (root, job.engine.name, job.environment, tuple(job.variables.values()))
            groups[key][job.selected.name] = file
    shared = (group for group in groups.values() if len(group) > 1)
    return {name: tuple(group.values()) for group in shared for name in group}


def file_of(subject: str) -> str | None:
    """Return the test file that a suite consists of, or None if it has other arguments."""
    try:
        [word] = shlex.split(spelled(subject).argument)
    except ValueError:
        return None
    return word if word.endswith(".py") and pathlib.Path(word).is_file() else None


def _root_of(file: str) -> pathlib.Path | None:
    """Return a folder that is the same for files with the same root, or None if that is unclear."""
    path, start = pathlib.Path(file).absolute(), pathlib.Path.cwd()
    if ".." in path.parts:
        path = path.resolve()
    for folder in path.parents:
        if any((folder / name).is_file() for name in ROOT_FILES):
            return folder
    return start if path.is_relative_to(start) else None
