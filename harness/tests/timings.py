"""A pytest plugin that limits and reports the CPU time of tests. It is named in pyproject.toml.

CPU time includes the child processes that a test has waited for. Unlike wall time, it hardly
depends on the tests that run at the same moment.
"""

from __future__ import annotations

import collections
import math
import os
import time
import timeit
from collections.abc import Generator

import pytest

from fuzzfarm.harness.tests import command_server

TOO_SLOW = "The test is too slow"
SAMPLE_WORK = "sorted(map(str, range(500_000)))"
SAMPLE_CPU_S = 0.045
"""What that work was measured to take on the machine for which the limit is stated."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--max-cpu-seconds",
        type=float,
        default=math.inf,
        metavar="N",
        help="Fail a test that is not nightly if its body uses more than N CPU seconds. "
        "A slow machine gets more in proportion.",
    )
    parser.addoption(
        "--slowest-files",
        type=int,
        default=0,
        metavar="N",
        help="Show the CPU and wall time of the N test files that used the most CPU time.",
    )


def pytest_configure(config: pytest.Config) -> None:
    timings = Timings(config.getoption("slowest_files"), config.getoption("max_cpu_seconds"))
    config.pluginmanager.register(timings)


def used_cpu_s() -> float:
    """Return the CPU time of this process and of the children that it has waited for."""
    times = os.times()
    children_s = times.children_user + times.children_system + command_server.cpu_s
    return times.user + times.system + children_s


def slowness() -> float:
    """Return how many times longer this machine takes for the same work, and at least 1.

    The runners of CI differ by a factor of three, which must not decide whether a test passes.
    """
    took_s = timeit.timeit(SAMPLE_WORK, timer=time.process_time, number=1)
    return max(1.0, took_s / SAMPLE_CPU_S)


class Timings:
    """The time of each test file. Workers of pytest-xdist measure it, and their parent adds it."""

    def __init__(self, shown: int, max_cpu_s: float) -> None:
        self._shown = shown
        self._max_cpu_s = max_cpu_s
        self._last_cpu_s = 0.0
        self._cpu_s = collections.defaultdict(float)
        self._wall_s = collections.defaultdict(float)

    def pytest_runtest_logstart(self) -> None:
        self._last_cpu_s = used_cpu_s()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        now_s = used_cpu_s()
        report.cpu_s = now_s - self._last_cpu_s  # pytest-xdist passes on extra attributes
        self._last_cpu_s = now_s
        # A fixture is left out, because many tests may share it.
        is_limited = report.when == "call" and report.passed and "nightly" not in report.keywords
        if not is_limited or report.cpu_s <= self._max_cpu_s:
            return report
        limit_s = self._max_cpu_s * slowness()
        if report.cpu_s > limit_s:
            report.outcome = "failed"
            report.longrepr = (
                f"{TOO_SLOW}: it used {report.cpu_s:.1f} CPU seconds, and the limit on this "
                f"machine is {limit_s:.1f}. Make it cheaper, or mark it `nightly`."
            )
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        file = report.nodeid.partition("::")[0]
        self._cpu_s[file] += getattr(report, "cpu_s", 0.0)
        self._wall_s[file] += report.duration

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if not self._shown:
            return
        terminalreporter.section("slowest files")
        terminalreporter.line(f"{'CPU s':>8} {'wall s':>8}")
        for file in sorted(self._cpu_s, key=self._cpu_s.get, reverse=True)[: self._shown]:
            terminalreporter.line(f"{self._cpu_s[file]:8.1f} {self._wall_s[file]:8.1f}  {file}")
        cpu_s, wall_s = sum(self._cpu_s.values()), sum(self._wall_s.values())
        terminalreporter.line(f"{cpu_s:8.1f} {wall_s:8.1f}  all {len(self._cpu_s)} files")
