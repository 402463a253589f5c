"""The `Engine` record of the programs engine."""

from __future__ import annotations

import dataclasses
from typing import TYPE_CHECKING

from fuzzfarm.harness.engines.atheris.engine import ENGINE as ATHERIS
from fuzzfarm.harness.engines.interface import Capabilities, Forking, InputFormat
from fuzzfarm.harness.engines.programs.reproducer import reproducer
from fuzzfarm.harness.engines.python_program import python_program
from fuzzfarm.targets.toolkit import front_ends

if TYPE_CHECKING:
    from fuzzfarm.harness.failures.failure import Failure
    from fuzzfarm.targets.discovery.selection import Selected

WORKER = "fuzzfarm.harness.engines.programs.worker"


def _rank_fatal(selected: Selected, failure: Failure, data: bytes) -> bytes:
    if failure.kind not in ("death", "memory") or not front_ends.is_of_package(selected.name):
        return data
    from fuzzfarm.harness.engines.programs.ranking import program_doubts  # few runs need it

    return program_doubts.ranked(data, failure)


ENGINE = dataclasses.replace(
    ATHERIS,
    name="programs",
    fuzz=python_program(WORKER),
    inputs=InputFormat("programs"),
    reproducer=reproducer,
    capabilities=Capabilities(learns_from_tests=True),
    rank_fatal=_rank_fatal,
    forking=Forking(WORKER, "fuzzfarm.harness.engines.programs.loader:load_programs"),
)
