"""The `Engine` record of the wire engine."""

from __future__ import annotations

from fuzzfarm.harness.engines.interface import Engine, Forking, InputFormat
from fuzzfarm.harness.engines.python_program import (
    MINIMIZE,
    REPLAY,
    outside_python,
    python_program,
    subject_digest,
)

WORKER = "fuzzfarm.harness.engines.wire.worker"

ENGINE = Engine(
    name="wire",
    fuzz=python_program(WORKER),
    replay=REPLAY,
    minimize=MINIMIZE,
    digest=subject_digest,
    not_coverable=outside_python,
    inputs=InputFormat("messages"),
    forking=Forking(WORKER, waits_for_server=True),
    not_exportable="",
)
