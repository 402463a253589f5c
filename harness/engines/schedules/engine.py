"""The `Engine` record of the schedules engine."""

from __future__ import annotations

from fuzzfarm.harness.engines.interface import Capabilities, Engine, Forking, InputFormat
from fuzzfarm.harness.engines.python_program import (
    REPLAY,
    outside_python,
    python_program,
    subject_digest,
)
from fuzzfarm.harness.engines.reproducers import Failing, Line, Reproducer, Role, section
from fuzzfarm.targets.support.errors import FarmError

WORKER = "fuzzfarm.harness.engines.schedules.worker"


def _review(data: bytes, _selected: object, _is_seed: bool) -> str:
    from fuzzfarm.targets.frontends.cluster import schedules

    try:
        schedules.read(data)
    except FarmError as error:
        raise ValueError(str(error)) from None
    return ""


def _reproducer(failing: Failing) -> Reproducer | None:
    evidence = failing.failure.evidence
    if evidence is None:
        return None
    faults = [line.partition(" ")[2] for line in evidence.schedule[1:-1]]  # without seed and end
    short = Line("faults", " → ".join(faults) or "none", Role.STEP)
    return Reproducer(section("Fault schedule", evidence.schedule), short, is_encoded=True)


ENGINE = Engine(
    name="schedules",
    fuzz=python_program(WORKER),
    replay=REPLAY,
    digest=subject_digest,
    not_coverable=outside_python,
    inputs=InputFormat("schedules", review=_review, allows_empty=False),
    reproducer=_reproducer,
    # The nodes run in real time, and one worker runs several trials at once.
    capabilities=Capabilities(
        can_pause=False,
        runs_in_parallel=False,
        repeats_trials=True,
        execution_cost=1000,
        stop_s=2.0,
    ),
    is_python=True,
    forking=Forking(WORKER, waits_for_server=True),
    not_exportable="a fault schedule for a cluster",
)
