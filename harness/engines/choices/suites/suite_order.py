"""Chooses the test at which a suite's worker starts, and counts the workers that tests kill."""

from __future__ import annotations

import functools
import json
import pathlib
from collections.abc import Mapping
from typing import Final

from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.frontends.pytest import node_ids
from fuzzfarm.targets.frontends.pytest.stored import test_of

GOLDEN: Final = 0.618
DEATHS: Final = 5
"""The number of processes that a test may kill before it is no longer scheduled."""


def wanted(tests: tuple[str, ...], spec: Spec) -> tuple[str, ...]:
    """Return the tests to run. The check of a fix keeps to those of the crash, if they exist."""
    if spec.cases_by_test:
        return tuple(test for test in tests if test in spec.cases_by_test) or tests
    if not spec.checks_fix:
        return tests
    files = (file for folder in spec.seeds for file in pathlib.Path(folder).iterdir())
    failed = {(test_of(file.read_bytes()) or "").partition("[")[0] for file in files}
    return tuple(test for test in tests if test.partition("[")[0] in failed) or tests


def ordered(tests: tuple[str, ...], job: str, killed: Mapping[str, int]) -> tuple[str, ...]:
    """Return the tests in the order for this worker, so that a job's workers start far apart.

    A worker that replaces another continues after the test that last killed a process.
    """
    lane = int(job.rpartition("#")[2]) if job.rpartition("#")[2].isdecimal() else 1
    first = int(len(tests) * ((lane - 1) * GOLDEN % 1))
    if killed:
        first = 1 + tests.index([*killed][-1])
    return tests[first:] + tests[:first]


def deaths(folder: pathlib.Path) -> dict[str, int]:
    """Update and return the number of this worker's forks that each test has killed.

    The test that killed the latest fork is last.
    """
    path = folder / "deaths.json"
    found: dict[str, int] = {}
    if path.is_file():
        found.update(json.loads(path.read_text(encoding="utf-8")))
    last = last_input.read(folder)
    name = None if last is None else test_of(last)
    if name is not None:
        found[name] = found.pop(name, 0) + 1
        path.write_text(json.dumps(found), encoding="utf-8")
    return found


@functools.cache
def was_deleted(test: str) -> bool:
    """Return whether a test that was not collected is gone, rather than skipped or broken."""
    try:
        return not node_ids.has_test(test)
    except (OSError, ValueError):
        return False
