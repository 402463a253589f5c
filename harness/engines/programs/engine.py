"""The `Engine` record of the programs engine."""

from __future__ import annotations

import dataclasses

from fuzzfarm.harness.engines.atheris.engine import ENGINE as ATHERIS
from fuzzfarm.harness.engines.interface import Capabilities, Forking, InputFormat
from fuzzfarm.harness.engines.python_program import python_program

WORKER = "fuzzfarm.harness.engines.programs.worker"

ENGINE = dataclasses.replace(
    ATHERIS,
    name="programs",
    fuzz=python_program(WORKER),
    inputs=InputFormat("programs"),
    capabilities=Capabilities(learns_from_tests=True),
    forking=Forking(WORKER, "fuzzfarm.harness.engines.programs.loader:load_programs"),
)
