"""Writes the call that a stored input of a function encodes as plain Python, without making it.

The argument is a specification file with the paths of one input and of its error. Only a process
that has imported the function can do this, because the arguments depend on its signature.
"""

from __future__ import annotations

import dataclasses
import json
import pathlib
import sys

from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.loading import load_job
from fuzzfarm.harness.workers.protocol import answers, last_input
from fuzzfarm.harness.workers.protocol.spec import read
from fuzzfarm.targets.frontends.pyfunction.exporting import Failed, script_of
from fuzzfarm.targets.support.errors import FarmError


def main(arguments: list[str]) -> int:
    """Answer with the fields of the script, or with the reason why there is none."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(arguments[0]))
    folder, data = pathlib.Path(spec.folder), pathlib.Path(spec.inputs[0]).read_bytes()
    confinement.begin_loading(spec)
    try:
        loaded = load_job(spec, instrumented=False)
        confinement.begin_executing(spec, folder)
        last_input.write(last_input.create(folder, len(data)), data)
        failed = Failed(*json.loads(pathlib.Path(spec.inputs[1]).read_bytes()))
        script = script_of(loaded.run, data, loaded.adapter, failed)
        answers.write(folder, dataclasses.asdict(script))
    except FarmError as error:
        answers.write(folder, error)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
