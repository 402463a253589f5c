"""The `Engine` record of the atheris engine."""

from __future__ import annotations

from fuzzfarm.harness.engines.interface import Capabilities, Engine, Forking
from fuzzfarm.harness.engines.python_program import (
    MINIMIZE,
    REPLAY,
    outside_python,
    python_program,
    subject_digest,
)

WORKER = "fuzzfarm.harness.engines.atheris.worker"

ENGINE = Engine(
    name="atheris",
    fuzz=python_program(WORKER),
    replay=REPLAY,
    minimize=MINIMIZE,
    measure=python_program("fuzzfarm.harness.engines.atheris.measure"),
    digest=subject_digest,
    not_coverable=outside_python,
    capabilities=Capabilities(defers_seeds=True, replays_open_crashes=True),
    is_python=True,
    forking=Forking(WORKER),
    not_exportable="",
)
