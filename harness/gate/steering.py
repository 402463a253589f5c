"""Describes the changed lines of Python to the gate's workers, which steer towards them."""

from __future__ import annotations

import dataclasses
import os
import pathlib
from collections.abc import Sequence

from fuzzfarm.harness.changes.hunks import change_of
from fuzzfarm.harness.engines.python_program import outside_python
from fuzzfarm.harness.gate.changes import Changes
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.frontends.pyfunction.seeds.files import is_test
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.inventory.file_kinds import Kind, kind_of

MOST_FILES, MOST_NEIGHBOURS = 300, 400
"""The numbers of changed files above which nothing is steered, and of modules that are read."""


def steered(jobs: Sequence[Job], change: Changes, file: pathlib.Path) -> list[Job]:
    """Return the jobs with a focus on the change, which is written to `file`."""
    paths = [it.relative_to(change.root) for it in change.files]
    paths = [it for it in paths if kind_of(it) in (Kind.CODE, Kind.DATA) and not is_test(it)]
    if len(paths) > MOST_FILES or not any(map(_runs_in_worker, jobs)):
        return list(jobs)
    before = {change.root / it: _content(change, it) for it in paths}
    # Most callers of changed code, and most readers of a data file, are in the same folder.
    folders = sorted({it.parent for it in before})
    modules = [it for folder in folders for it in sorted(folder.glob("*.py"))]
    focus = change_of(before, modules[:MOST_NEIGHBOURS]).focus
    if not focus.points:
        return list(jobs)
    focus.write(file)
    return [dataclasses.replace(it, focus=str(file)) if _runs_in_worker(it) else it for it in jobs]


def _runs_in_worker(job: Job) -> bool:
    engine = job.usual_engine
    return engine.is_python and (
        engine.capabilities.tests_project or not outside_python(job.selected)
    )


def _content(change: Changes, path: pathlib.Path) -> bytes:
    return os.fsencode(
        git.output_or_empty(change.root, "cat-file", "blob", f"{change.commit}:{path}")
    )
