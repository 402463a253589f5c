"""Runs `fuzz run` on a suite for a CPU budget, and notes when it stores each confirmed example."""

from __future__ import annotations

import json
import os
import pathlib
import shlex
from typing import Any

from fuzzfarm.harness.crashes import folder
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.planning.project_python import switch
from fuzzfarm.harness.planning.project_python.interpreter import probe
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.bench import driver, farm_runs
from fuzzfarm.reports.bench.suites.baselines import Orders
from fuzzfarm.reports.bench.suites.installing import Installed
from fuzzfarm.reports.bench.suites.results import Example, Observed
from fuzzfarm.reports.command import fuzz
from fuzzfarm.targets.frontends.pytest.stored import test_of
from fuzzfarm.targets.toolkit import input_sequences


class Farm:
    """One run of fuzzfarm. A crash that it confirms after the budget does not count."""

    def __init__(self, installed: Installed, orders: Orders, programs: pathlib.Path | None) -> None:
        self._programs = programs
        """The folder with the commands of another installation, or None for this one."""
        self._installed, self._orders = installed, orders
        self._events = farm_runs.Events()
        self._tests: dict[str, dict[str, Any]] = {}
        """The last event of each test."""
        self._examples: dict[bytes, Example] = {}
        self._confirmed: set[str] = set()
        """The fingerprints of the confirmed crashes."""
        self._changed_ns: dict[pathlib.Path, int] = {}

    def run(self, scratch: pathlib.Path) -> Observed:
        """Fuzz with a new state directory in `scratch`."""
        home, seconds = Home(scratch / "home"), self._orders.seconds
        ran = driver.run(self._command(home, scratch), driver.in_total(seconds), self._read)
        if not ran.stopped:
            self._poll(home, ran.cpu_s)
        failures = list(self._examples.values())
        shown = {example.test for example in failures}
        for test, event in self._tests.items():
            # Without an example of its own, a test's failure is known only from the summary.
            if test not in shown and self._confirmed.intersection(event["failures"]):
                failures.append(Example(test, "", min(ran.cpu_s, seconds)))
        cases = {test: event["executions"] for test, event in self._tests.items()}
        error = ""
        if not ran.stopped and ran.exit_code not in (0, 1):
            error = f"exited with code {ran.exit_code}: {self._events.problem or self._events.last}"
        elif ran.stopped and ran.cpu_s < seconds and not self._has_enough():
            error = "stopped working"
        return Observed(failures, cases, ran.cpu_s, error)

    def _command(self, home: Home, scratch: pathlib.Path) -> driver.Command:
        installed, orders = self._installed, self._orders
        options = farm_runs.options(home.root, orders.seed)
        options += ["--seconds", f"{orders.seconds * farm_runs.WALL_FACTOR:.0f}"]
        variables = installed.variables(scratch)
        if self._programs:
            start = [str(self._programs / "fuzz"), "run", "--python", installed.python]
            variables = switch.without_farm(variables)
        else:
            start = fuzz("run", python=installed.python)
            lent = switch.variables_for(probe(installed.python)).items()
            variables |= {name: value for name, value in lent if os.environ.get(name) != value}
        return driver.Command(
            [*start, "--pytest", shlex.join(installed.tests), *options],
            installed.sources,
            variables,
            stop=farm_runs.STOP,
            reads_stdout=True,
            is_done=lambda cpu_s: self._poll(home, cpu_s),
        )

    def _read(self, line: bytes) -> None:
        self._events.read(line)
        if line.startswith(b"{") and b'"SuiteTestFinished"' in line:
            event = json.loads(line)
            self._tests[event["test"]] = event

    def _has_enough(self) -> bool:
        if self._orders.only_starts:
            return self._events.executions > 0
        return self._orders.ends_at_failure and bool(self._examples)

    def _poll(self, home: Home, cpu_s: float) -> bool:
        """Read the crashes that have changed, and return whether to end the run."""
        for file in home.crashes.glob("crash-*/crash.json"):
            try:
                changed_ns = file.stat().st_mtime_ns
            except FileNotFoundError:  # the crash is being replaced
                continue
            if self._changed_ns.get(file) == changed_ns:
                continue
            if isinstance(crash := folder.read(file.parent), Crash):
                self._changed_ns[file] = changed_ns
                if crash.example.failed and crash.kind != "leak":
                    self._take(crash, min(cpu_s, self._orders.seconds))
        return self._has_enough()

    def _take(self, crash: Crash, cpu_s: float) -> None:
        self._confirmed.add(crash.fingerprint)
        for stored in (crash.data, *(sample.data for sample in crash.other_samples)):
            data = input_sequences.split(stored)[-1]
            if test := test_of(data):
                choices = data.partition(b"\0")[2]
                self._examples.setdefault(data, Example(test, choices.hex(), cpu_s))
