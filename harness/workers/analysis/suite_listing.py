"""Lists the files with Hypothesis tests in the sandbox, and exits.

The arguments are a specification file and the folder in which pytest starts. The specification's
only input is a JSON list of the files that need not be collected.
"""

from __future__ import annotations

import json
import os
import pathlib
import signal
import sys
from typing import Final

from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.protocol import answers
from fuzzfarm.harness.workers.protocol.spec import read
from fuzzfarm.targets.frontends.pytest import listing
from fuzzfarm.targets.support.errors import FarmError

MEMORY_MIB: Final = 16 << 10
"""The limit of the address space. Numerical libraries reserve much more than they use."""


def main(arguments: list[str]) -> int:
    """Answer with the fields of a `Listing`, or with the reason why pytest fails."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(arguments[0]))
    irrelevant = json.loads(pathlib.Path(spec.inputs[0]).read_bytes())
    os.environ.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", spec.folder)  # and not in the project
    confinement.begin_loading(spec)
    limits.configure(spec.memory_limit)
    limits.limit_unwatched_memory(MEMORY_MIB)
    sys.path.extend(path for path in spec.sys_path if path not in sys.path)
    os.chdir(arguments[1])
    result: dict[str, object] | FarmError
    try:
        result = listing.collect(irrelevant)._asdict()
    except FarmError as error:
        result = error
    answers.write(pathlib.Path(spec.folder), result)
    # Threads and processes that an import has started must end too.
    os.killpg(os.getpid(), signal.SIGKILL)
    return 0
