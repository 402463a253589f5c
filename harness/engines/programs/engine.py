"""The `Engine` record of the programs engine."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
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


def _rank(selected: Selected, failure: Failure, data: bytes) -> bytes:
    from fuzzfarm.harness.engines.programs import reported_programs  # few runs need it
    from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings

    package = ""
    if front_ends.is_of_package(selected.name):
        package = FunctionSettings.of_subject(selected.subject).module
    return reported_programs.ranked(data, failure, package)


def _shrink_fatal(data: bytes, fails: Callable[[bytes], bool]) -> None:
    from fuzzfarm.harness.engines.programs import reported_programs

    reported_programs.shrink(data, fails)


ENGINE = dataclasses.replace(
    ATHERIS,
    name="programs",
    fuzz=python_program(WORKER),
    inputs=InputFormat("programs"),
    reproducer=reproducer,
    capabilities=Capabilities(learns_from_tests=True),
    rank=_rank,
    shrink_fatal=_shrink_fatal,
    forking=Forking(WORKER, "fuzzfarm.harness.engines.programs.loader:load_programs"),
)
