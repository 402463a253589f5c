"""A pytest plugin that gives a few failed integration tests one more run, each by itself.

A test that passes then does not fail the run, but is still a fault to find: the cause may be a race
in the product. pytest-rerunfailures would repeat it in the same process, next to the other tests.
The plugin is named in pyproject.toml.
"""

from __future__ import annotations

import pathlib
import subprocess
import sys
from collections.abc import Generator

import pytest

from fuzzfarm.harness.tests import leaked_state, timings

MAX_RERUNS = 3
MAX_SLOW_RERUNS = 12
"""Cold caches and busy neighbours cost CPU time, so a test is too slow only if it is so alone."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--rerun-alone",
        type=pathlib.Path,
        metavar="FILE",
        help=f"Rerun up to {MAX_RERUNS} failed integration tests once, and list them in FILE.",
    )


def pytest_configure(config: pytest.Config) -> None:
    log = config.getoption("rerun_alone")
    if log is not None and not hasattr(config, "workerinput"):
        config.pluginmanager.register(Reruns(log))


class Reruns:
    """The failures of a run, which the parent of pytest-xdist's workers repeats at its end."""

    def __init__(self, log: pathlib.Path) -> None:
        self._log = log
        self._failed: set[str] = set()
        self._slow: set[str] = set()
        self._is_final = False
        """Whether there is a failure that a rerun must not excuse."""

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        self._is_final |= report.failed

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed and timings.TOO_SLOW in report.longreprtext:
            self._slow.add(report.nodeid)
        elif report.failed:
            self._failed.add(report.nodeid)
            is_leak = report.when == "teardown" and leaked_state.HEADING in report.longreprtext
            self._is_final |= is_leak or "integration" not in report.keywords

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> Generator[None, None, None]:
        yield  # the workers have ended, and the first failures have been printed
        is_complete = session.exitstatus == pytest.ExitCode.TESTS_FAILED and not session.shouldfail
        tests = sorted(self._failed | self._slow)
        are_few = len(self._failed) <= MAX_RERUNS and len(self._slow) <= MAX_SLOW_RERUNS
        if not is_complete or self._is_final or not tests or not are_few:
            return
        passes = {test: _passes_alone(session.config, test) for test in tests}
        with self._log.open("w", encoding="utf-8") as log:
            for test, has_passed in passes.items():
                if not has_passed:
                    verdict = "FAILED twice"
                elif test in self._failed:
                    verdict = "FLAKY, find the cause"
                else:
                    verdict = "too slow next to other tests"
                print(f"{verdict}: {test}", file=log)
        if all(passes.values()):
            session.exitstatus = pytest.ExitCode.OK


def _passes_alone(config: pytest.Config, test: str) -> bool:
    print(f"\n== Rerunning {test} alone", flush=True)
    command = [sys.executable, "-m", "pytest", "-c", config.inipath, "--rootdir", config.rootpath]
    command += ["-n", "0", "-m", config.option.markexpr, "--quiet", test]
    command += ["--hypothesis-seed", config.getoption("hypothesis_seed")]
    command += ["--max-cpu-seconds", str(config.getoption("max_cpu_seconds"))]
    return subprocess.run(command, cwd=config.rootpath, check=False).returncode == 0
