"""The entry point of the workers for programs."""

from __future__ import annotations

import sys

from fuzzfarm.harness.engines.atheris.worker import probe
from fuzzfarm.harness.engines.programs.searching import ProgramsWorker
from fuzzfarm.harness.workers import lifecycle
from fuzzfarm.harness.workers.context import WorkerContext


def _worker(context: WorkerContext) -> ProgramsWorker:
    if not context.spec.comparison:
        return ProgramsWorker(context)
    from fuzzfarm.harness.engines.programs.comparing import ComparingWorker  # few runs need it

    return ComparingWorker(context)


DRIVE = lifecycle.Drive(_worker, probe=probe, compares=False)


def main(arguments: list[str]) -> int:
    """Run the job in the spec file named by the only argument."""
    return lifecycle.main(arguments, DRIVE)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
