"""A pytest plugin that logs the test cases and failures of a baseline, and repeats pytest's run.

`SUITE_BENCH` has the JSON of `baselines.Orders` and the path of the log, which gets lines of JSON.
"""

from __future__ import annotations

import collections
import faulthandler
import itertools
import json
import os
import resource
import signal
import time
from typing import Any, Final

import hypothesis.core
import pytest
from hypothesis import HealthCheck, Phase, errors, settings
from hypothesis.database import choices_to_bytes
from hypothesis.internal.escalation import InterestingOrigin, current_pytest_item

HANG_S: Final = 5.0
"""The CPU seconds after which a test case fails, because neither baseline detects a hang."""
MEMORY_BYTES: Final = 4 << 30
REPORT_S: Final = 0.1
EXAMPLES: Final = 200
"""The number of distinct failing examples that are logged for each test and failing line."""

_core: Any = hypothesis.core
_execute_once = _core.StateForActualGivenExecution.execute_once


def pytest_configure(config: pytest.Config) -> None:
    """Start to observe."""
    orders = json.loads(os.environ["SUITE_BENCH"])
    observer = Observer(orders)
    config.pluginmanager.register(observer)

    def execute_once(state: Any, data: Any, **options: Any) -> Any:
        return observer.execute(state, data, options)

    _core.StateForActualGivenExecution.execute_once = execute_once
    signal.signal(signal.SIGVTALRM, _time_out)
    if resource.getrlimit(resource.RLIMIT_AS)[0] == resource.RLIM_INFINITY:
        resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES, MEMORY_BYTES))


def _time_out(_number: int, _frame: object) -> None:
    pytest.fail(f"the test case used {HANG_S:g} CPU seconds")


def _share_database(items: list[pytest.Item]) -> None:
    """Give all tests the usual database, because `hypothesis fuzz` leaves out any other test."""
    database = settings().database or settings.get_profile("default").database
    settings.register_profile("bench", settings(), database=database, derandomize=False)
    settings.load_profile("bench")
    for item in items:
        test: Any = getattr(item, "function", None)
        if own := getattr(test, "_hypothesis_internal_use_settings", None):
            shared = settings(own, database=database, derandomize=False)
            test._hypothesis_internal_use_settings = shared


class Observer:
    """The hooks and counts of one process."""

    def __init__(self, orders: dict[str, Any]) -> None:
        self._orders = orders
        self._log = os.open(orders["log"], os.O_WRONLY | os.O_APPEND)
        faulthandler.enable(self._log)
        self._failed: set[str] = set(orders["without"])
        self._examples: dict[object, set[str]] = collections.defaultdict(set)
        self._test = ""
        self._round = 0
        """The number of pytest's run. It stays 0 under `hypothesis fuzz`."""
        self._cases = 0
        self._reported_s = 0.0

    def pytest_sessionstart(self, session: pytest.Session) -> None:
        """Make pytest spend its time on generation. `hypothesis fuzz` has its own settings."""
        if not session.config.option.collectonly:
            settings.register_profile(
                "bench",
                settings(),
                phases=(Phase.explicit, Phase.generate),
                database=None,
                deadline=None,
                derandomize=False,
                suppress_health_check=list(HealthCheck),
            )
            settings.load_profile("bench")

    def pytest_collection_modifyitems(
        self, config: pytest.Config, items: list[pytest.Item]
    ) -> None:
        """Leave out the tests that are expected to fail, or have failed in an earlier process."""
        items[:] = [
            item
            for item in items
            if item.nodeid not in self._failed and not item.get_closest_marker("xfail")
        ]
        if config.option.collectonly:
            _share_database(items)

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        """Log the selected tests."""
        self._write(tests=[item.nodeid for item in session.items])

    def pytest_runtestloop(self, session: pytest.Session) -> bool | None:
        """Repeat the tests that have not failed, with a new seed in each round."""
        if session.config.option.collectonly or session.testsfailed:
            return None
        while self._round != self._orders["rounds"]:
            items = [item for item in session.items if item.nodeid not in self._failed]
            if not items:
                break
            self._round += 1
            _core.global_force_seed = 1_000_000 * self._orders["seed"] + self._round
            for item, following in itertools.zip_longest(items, items[1:]):
                item.ihook.pytest_runtest_protocol(item=item, nextitem=following)
            self._report(self._test)
        return True

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Log pytest's verdict on a failed test."""
        if report.failed:
            self._failed.add(report.nodeid)
            self._report(self._test)
            self._write(failed=report.nodeid, choices="")

    def execute(self, state: Any, data: Any, options: dict[str, Any]) -> Any:
        """Run and count one test case."""
        test = getattr(current_pytest_item.value, "nodeid", self._test)
        if test != self._test or time.monotonic() > self._reported_s + REPORT_S:
            self._report(test)
        self._cases += 1
        signal.setitimer(signal.ITIMER_VIRTUAL, HANG_S)
        try:
            return _execute_once(state, data, **options)
        except (errors.UnsatisfiedAssumption, errors.BackendCannotProceed):
            raise
        except _core.skip_exceptions_to_reraise():
            raise
        except _core.failure_exceptions_to_catch() as error:
            if data.frozen:  # Hypothesis had already discarded the test case
                raise
            if self._orders["hides_failures"] or not self._round:
                self._log_failure(data, error)
            if self._orders["hides_failures"]:
                return None
            raise
        finally:
            signal.setitimer(signal.ITIMER_VIRTUAL, 0)
            if self._orders["records_cases"]:
                self._write(ran=test, choices=choices_to_bytes(data.choices).hex())

    def _log_failure(self, data: Any, error: BaseException) -> None:
        known = self._examples[self._test, InterestingOrigin.from_exception(error)]
        if len(known) >= (EXAMPLES if self._orders["hides_failures"] else 1):
            return
        choices = choices_to_bytes(data.choices).hex()
        if choices not in known:
            known.add(choices)
            self._report(self._test)
            self._write(failed=self._test, choices=choices)

    def _report(self, following: str) -> None:
        self._write(test=self._test, cases=self._cases, following=following)
        self._test, self._cases, self._reported_s = following, 0, time.monotonic()

    def _write(self, **fields: object) -> None:
        os.write(self._log, json.dumps({**fields, "round": self._round}).encode() + b"\n")
