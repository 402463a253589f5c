"""Loads a job as a worker would, and exits without running an input.

The argument is a specification file. `fuzz doctor` finds missing imports this way.
"""

from __future__ import annotations

import os
import pathlib
import signal

from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.loading import load_job
from fuzzfarm.harness.workers.protocol import answers
from fuzzfarm.harness.workers.protocol.spec import read
from fuzzfarm.targets.support.errors import FarmError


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
        result = {"failed_imports": problem, "unguided": loaded.unguided}
    except FarmError as error:
        result = error
    answers.write(pathlib.Path(spec.folder), result)
    # Threads and processes that the import or the adapter has started must end too.
    os.killpg(os.getpid(), signal.SIGKILL)
    return 0
