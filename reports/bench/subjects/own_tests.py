"""Runs the tests of a package's source distribution on a fault."""

from __future__ import annotations

import pathlib
import shutil
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.runs.run_status import FAILED
from fuzzfarm.reports.bench import driver
from fuzzfarm.reports.bench.subjects.catalog import Package
from fuzzfarm.reports.bench.suites import installing, mutations
from fuzzfarm.reports.bench.suites.cases import Suite
from fuzzfarm.reports.bench.suites.mutations import Fault
from fuzzfarm.targets.support.errors import FarmError

LONGEST_S: Final = 30.0
"""The CPU seconds after which the tests count as hanging."""


def run(package: Package, fault: Fault, envs: pathlib.Path, log: pathlib.Path) -> tuple[int, float]:
    """Return 1 if the tests fail or hang, or else 0, and their CPU seconds.

    Raise FarmError if they fail without the fault.
    """
    suite = Suite(package.pin, package.tests, extras=tuple(package.test_needs))
    installed = installing.prepare(suite, envs)
    passed = log.with_name("tests-pass")
    if not passed.exists():
        if _pytest(installed, (), log).exit_code:
            raise FarmError(f"the tests of {package.pin} fail without a fault: see {log}")
        passed.touch()
    ran = _pytest(installed, [fault], log)
    return FAILED if ran.exit_code else 0, ran.cpu_s


def _pytest(
    installed: installing.Installed, faults: Sequence[Fault], log: pathlib.Path
) -> driver.Metered:
    with installed.scratch() as scratch, log.open("wb") as output:
        folder = shutil.copytree(installed.sources, scratch / "sources")
        code = folder / "src" if (folder / "src").is_dir() else folder
        mutations.inject(faults, code)
        options = ["-x", "-q", "-o", "addopts=", *installed.suite.tests.split()]
        variables = installed.variables(scratch) | {"PYTHONPATH": str(code)}
        arguments = [installed.python, "-m", "pytest", *options]
        command = driver.Command(arguments, folder, variables, reads_stdout=True)
        return driver.run(
            command, driver.in_total(LONGEST_S), lambda line: output.writelines((line, b"\n"))
        )
