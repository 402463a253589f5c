"""Runs many inputs in one process, and answers with the numbers of those that pass.

The argument is a specification file, whose only input has one input in hexadecimal on each line.
The inputs may affect each other, so each result has to be confirmed in a clean process.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import signal

from fuzzfarm.harness.workers import confinement, limits, startup
from fuzzfarm.harness.workers.loading import load_job
from fuzzfarm.harness.workers.protocol import answers
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.timing import time_limit
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import resource


def main(arguments: list[str]) -> int:
    """Run the inputs of the job, and write the answer."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(arguments[0]))
    lines = pathlib.Path(spec.inputs[0]).read_text("ascii").split("\n")
    resource.every = resource.NEVER  # measurements are slow, and the clean replay has them
    confinement.begin_loading(spec)
    result: dict[str, object] | FarmError
    try:
        result = {"passing": _passing(spec, [*map(bytes.fromhex, lines)])}
    except FarmError as error:
        result = error
    answers.write(pathlib.Path(spec.folder), result)
    os.killpg(os.getpid(), signal.SIGKILL)  # the subject's threads and processes must end too
    return 0


def _passing(spec: Spec, inputs: list[bytes]) -> list[int]:
    loaded = load_job(spec, instrumented=False)
    startup.loaded()
    confinement.begin_executing(spec, pathlib.Path(spec.folder))
    limits.limit_unwatched_memory(loaded.check.memory_mib)
    passing = []
    for number, data in enumerate(inputs):
        with contextlib.suppress(BaseException):  # any exception from the check is a failure
            with time_limit.for_one_case(time_limit.HANG_S):
                loaded.run(data, loaded.adapter)
            passing.append(number)
    loaded.shut_down()
    return passing
