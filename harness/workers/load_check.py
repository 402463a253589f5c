"""Loads a job as a worker would, and exits without running an input.

The argument is a specification file. `fuzz doctor` finds missing imports, callables that cannot
be inspected and broken fixtures this way.
"""

from __future__ import annotations

import itertools
import os
import pathlib
import signal
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.loading import load_job
from fuzzfarm.harness.workers.protocol import answers
from fuzzfarm.harness.workers.protocol.spec import read
from fuzzfarm.targets.support.errors import FarmError

if TYPE_CHECKING:
    from fuzzfarm.targets.frontends.pytest.suite import TestSuite

MOST_TESTS: Final = 12


def _failed_setup(suite: TestSuite) -> str:
    """Set up one test for each of a few sets of fixtures, and describe the first that fails."""
    by_fixtures = {frozenset(suite.item(test).fixturenames): test for test in suite.tests[::-1]}
    try:
        for test in itertools.islice(by_fixtures.values(), MOST_TESTS):
            ended = suite.turn(test, lambda _call: None, None, lambda _label: False)
            if ended.reason and not ended.meant:
                return f"{test}: {ended.reason}; run it with pytest for the details"
    finally:
        suite.close()
    return ""


def main(arguments: list[str]) -> int:
    """Answer with what limits the job, or with the reason why it cannot be loaded."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(arguments[0]))
    os.environ.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", spec.folder)  # and not in the project
    confinement.begin_loading(spec)
    result: dict[str, object] | FarmError
    try:
        loaded = load_job(spec, instrumented=False)
        problem = "; ".join(loaded.failed_imports().values())
        result = {
            "failed_imports": problem,
            "unguided": loaded.unguided,
            "uninspectable": dict(loaded.inspect_all()),
        }
        if loaded.suite is not None:
            confinement.begin_executing(spec, pathlib.Path(spec.folder))
            result["failed_setup"] = _failed_setup(loaded.suite)
    except FarmError as error:
        result = error
    answers.write(pathlib.Path(spec.folder), result)
    # Threads and processes that the import or the adapter has started must end too.
    os.killpg(os.getpid(), signal.SIGKILL)
    return 0
