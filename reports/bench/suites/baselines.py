"""Runs repeated pytest or `hypothesis fuzz` for a CPU budget, and reads the observer's log."""

from __future__ import annotations

import collections
import dataclasses
import json
import pathlib
from typing import BinaryIO, Final

from fuzzfarm.reports.bench import driver
from fuzzfarm.reports.bench.suites.installing import Installed
from fuzzfarm.reports.bench.suites.results import Example, Observed, Tool

PYTEST_OPTIONS: Final = ("-q", "--tb=no", "-p", "no:cacheprovider", "-p", "no:faulthandler")
_PROGRAMS: Final = {
    Tool.PYTEST: ("-m", "pytest", "-m", "hypothesis"),
    Tool.HYPOFUZZ: (
        "-c",
        "from hypothesis.extra.cli import main; main()",
        "fuzz",
        "--no-dashboard",
        "-n",
        "1",
        "--",
    ),
}


@dataclasses.dataclass(frozen=True, slots=True)
class Orders:
    """The settings of one run."""

    seconds: float
    seed: int
    ends_at_failure: bool = False
    hides_failures: bool = False
    """Whether a baseline takes its failing test cases for passed, and so keeps searching."""
    rounds: int | None = None
    """The most runs of pytest."""
    records_cases: bool = False
    only_starts: bool = False
    """Whether the run ends as soon as it has executed test cases."""


class Output:
    """The line of a program's output that best explains why it has ended."""

    def __init__(self) -> None:
        self._error = ""

    def read(self, line: bytes) -> None:
        """Take the next line."""
        if not self._error and line.startswith((b"ERROR", b"E   ")):
            self._error = line.decode(errors="replace").strip()

    def reason(self, ran: driver.Metered) -> str:
        """Return the reason why the program ended early."""
        how = "stopped working" if ran.stopped else f"exited with code {ran.exit_code}"
        return f"{how}: {self._error or ran.last_line}"[:300]


class Baseline:
    """One run of a baseline. After a fatal signal, it restarts without the tests that failed."""

    def __init__(self, tool: Tool, installed: Installed, orders: Orders) -> None:
        self._tool, self._installed, self._orders = tool, installed, orders
        self.recorded: list[Example] = []
        """All test cases, if the orders ask for them."""
        self._failures: list[Example] = []
        self._cases: collections.Counter[str] = collections.Counter()
        self._ended: set[str] = set()
        """The tests that are no longer run."""
        self._test, self._round = "", 0
        self._has_died = False
        self._spent_s = 0.0
        self._rest = b""

    def run(self, scratch: pathlib.Path) -> Observed:
        """Run the tool with its files in `scratch`."""
        error = ""
        with (scratch / "log").open("w+b") as log:
            while not (error or self._is_finished()):
                self._has_died, self._test, output = False, "", Output()
                ran = driver.run(
                    self._command(scratch, log),
                    driver.in_total(self._orders.seconds - self._spent_s),
                    output.read,
                )
                self._poll(log, ran.cpu_s)
                self._spent_s += ran.cpu_s
                if self._has_died or self._is_finished():
                    continue
                if self._round == self._orders.rounds and ran.exit_code in (0, 1):
                    break
                error = output.reason(ran)
        return Observed(self._failures, dict(self._cases), self._spent_s, error)

    def _is_finished(self) -> bool:
        if self._ended and self._ended.issuperset(self._cases):
            return True
        if self._failures and self._orders.ends_at_failure:
            return True
        if self._orders.only_starts and self._cases.total():
            return True
        return self._spent_s >= self._orders.seconds

    def _command(self, scratch: pathlib.Path, log: BinaryIO) -> driver.Command:
        installed = self._installed
        orders = dataclasses.asdict(self._orders) | {"log": log.name, "without": [*self._ended]}
        arguments = [installed.python, "-P", *_PROGRAMS[self._tool], *PYTEST_OPTIONS]
        return driver.Command(
            [*arguments, "-p", "bench_observer", *installed.tests],
            installed.sources,
            # pytest cuts its summary of an error to the width of the terminal.
            installed.variables(scratch) | {"SUITE_BENCH": json.dumps(orders), "COLUMNS": "300"},
            reads_stdout=True,
            is_done=lambda cpu_s: self._poll(log, cpu_s),
        )

    def _poll(self, log: BinaryIO, process_s: float) -> bool:
        """Read the new lines of the log, and return whether to end the process."""
        cpu_s = min(self._spent_s + process_s, self._orders.seconds)
        *lines, self._rest = (self._rest + log.read()).split(b"\n")
        for line in lines:
            if line.startswith(b"Fatal Python error") and self._test:
                self._has_died = True
                self._ended.add(self._test)
                self._failures.append(Example(self._test, "", cpu_s, self._round == 1))
            elif line.startswith(b"{"):
                self._take(line, cpu_s)
        return self._has_died or self._is_finished()

    def _take(self, line: bytes, cpu_s: float) -> None:
        entry = json.loads(line)
        self._round = entry["round"]
        match entry:
            case {"tests": tests}:
                self._cases.update(dict.fromkeys(tests, 0))
            case {"test": test, "cases": cases, "following": following}:
                self._test = following
                if cases:
                    self._cases[test] += cases
            case {"ran": test, "choices": choices}:
                self.recorded.append(Example(test, choices, cpu_s, self._round == 1))
            case {"failed": test, "choices": choices}:
                self._failures.append(Example(test, choices, cpu_s, self._round == 1))
                if not (self._orders.hides_failures and choices):
                    self._ended.add(test)
