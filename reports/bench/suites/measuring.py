"""Measures one tool on one subject, with warm caches."""

from __future__ import annotations

import dataclasses
import pathlib
from typing import Final

from fuzzfarm.reports.bench.suites import faults
from fuzzfarm.reports.bench.suites.baselines import Baseline, Orders
from fuzzfarm.reports.bench.suites.farm import Farm
from fuzzfarm.reports.bench.suites.installing import PYTHON, Installed, digest
from fuzzfarm.reports.bench.suites.mutations import Fault
from fuzzfarm.reports.bench.suites.results import Example, Key, Observed, Run, Tool

WARM_UP_S: Final = 30.0
"""The most CPU seconds of a run that fills the caches."""
_FARMS: Final = (Tool.OURS, Tool.OTHER)


@dataclasses.dataclass(frozen=True, slots=True)
class Subject:
    """A suite on a library that may have injected bugs."""

    name: str
    installed: Installed
    has_one_bug: bool = False
    """Whether a run ends at the first failure."""
    faults: tuple[Fault, ...] = ()
    unchanged: Installed | None = None
    """The suite without `faults`, if there are any."""
    programs: pathlib.Path | None = None
    """The folder with the commands of `Tool.OTHER`."""

    def key(self, tool: Tool, seconds: float, seed: int) -> Key:
        """Return the key of a run."""
        installed = self.installed
        content = digest(installed.sources.name, installed.environment.name, installed.tests)
        if tool is Tool.OTHER:
            content = digest(content, str(self.programs))
        return Key(self.name, content, PYTHON, seconds, seed, tool.value)


def warm_up(subject: Subject, tool: Tool) -> None:
    """Run pytest once and start the tool, so that no measured run has to compile its imports."""
    installed = subject.installed
    for step in dict.fromkeys((Tool.PYTEST, tool)):
        mark = installed.environment / f"warm-{step}-{installed.sources.name}"
        if step in _FARMS or not mark.exists():  # fuzzfarm's own code may have changed
            orders = Orders(WARM_UP_S, 0, rounds=1, only_starts=step is not Tool.PYTEST)
            if not _observe(subject, step, orders).error:
                mark.touch()


def measure(subject: Subject, tool: Tool, seconds: float, seed: int) -> Run:
    """Run a tool for `seconds` of CPU time, and return what it has found."""
    orders = Orders(seconds, seed, subject.has_one_bug, hides_failures=bool(subject.faults))
    observed = _observe(subject, tool, orders)
    first: dict[str, Example] = {}
    if subject.unchanged is None:
        for example in observed.failures:
            first.setdefault(example.test, example)
    else:
        first = faults.attribute(subject.unchanged, subject.faults, observed.failures)
    error = observed.error
    if not (error or observed.failures or any(observed.cases.values())):
        error = "ran no test case"
    return Run(
        found={name: round(example.cpu_s, 2) for name, example in first.items()},
        in_first_run=[name for name, example in first.items() if example.is_of_first_run],
        cases=observed.cases,
        cpu_s=round(observed.cpu_s, 2),
        error=error,
    )


def _observe(subject: Subject, tool: Tool, orders: Orders) -> Observed:
    installed, programs = subject.installed, subject.programs if tool is Tool.OTHER else None
    runner = (
        Farm(installed, orders, programs) if tool in _FARMS else Baseline(tool, installed, orders)
    )
    with installed.scratch() as scratch:
        return runner.run(scratch)
