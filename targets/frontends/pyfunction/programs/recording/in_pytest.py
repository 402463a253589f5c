"""Records inside pytest, with the project's own options, paths, plugins and fixtures."""

from __future__ import annotations

import contextlib
import math
import pathlib
import sys
import tempfile
from collections.abc import Callable, Generator, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.programs.recording import load_errors
from fuzzfarm.targets.frontends.pyfunction.programs.recording.schedule import (
    Outcome,
    Planned,
    Schedule,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording.time_limit import Overdue
from fuzzfarm.targets.frontends.pytest import detect, plugin_options, starting
from fuzzfarm.targets.frontends.pytest.watcher import keep_quiet
from fuzzfarm.targets.support.processes import own_time

_OPTIONS: Final = (
    "--tb=no",
    "--assert=plain",
    "--maxfail=0",
    "-pno:randomly",
    # Warnings are no errors in the search either, where the recorded calls must behave alike.
    "-Wignore",
    "--override-ini=filterwarnings=",
    # A plugin that is not installed costs only the tests that need it.
    "--override-ini=required_plugins=",
    "--override-ini=strict_config=false",
    "--override-ini=strict_markers=false",
)
_SWITCHED_OFF: Final = (
    "strict",
    "strict_config",
    "strict_markers",
    "xmlpath",
    "htmlpath",
    "basetemp",
    "usepdb",
    "trace",
)
"""The options that reject unknown plugins, write into the project, or wait for a person."""
_HOOK_WRAPPERS: Final = (
    "pytest_cmdline_parse",
    "pytest_cmdline_main",
    "pytest_load_initial_conftests",
    "pytest_make_collect_report",
    "pytest_fixture_setup",
    "pytest_runtest_setup",
    "pytest_runtest_call",
)


class PytestRun:
    """One start of pytest. The methods for its hooks make it a plugin."""

    def __init__(self, schedule: Schedule, root: pathlib.Path) -> None:
        self._schedule = schedule
        self._root = root
        self.fatal: BaseException | None = None
        """The error that has ended pytest."""
        self.unknown_options: list[str] = []
        self._outcome = Outcome.PASSED
        self._error: BaseException | None = None

    def main(self, arguments: Sequence[str], plugins: Sequence[object] = ()) -> int:
        """Run the tests, and return pytest's exit code."""
        import pytest

        # pytest is optional, so the hooks cannot have its decorators.
        for name in _HOOK_WRAPPERS:
            pytest.hookimpl(hookwrapper=True)(getattr(PytestRun, name))
        for name in ("pytest_collection", "pytest_runtestloop"):
            pytest.hookimpl(tryfirst=True)(getattr(PytestRun, name))
        pytest.hookimpl(tryfirst=True)(_FileFilter.pytest_make_collect_report)
        cache = f"--override-ini=cache_dir={tempfile.gettempdir()}/pytest-cache"
        # An option comes first, or a `--cov` at the end of addopts would take a path.
        options = ["-q", *map(str, arguments), *_OPTIONS, cache]
        plugins = [*plugins, self, _FileFilter(self._schedule)]
        return int(pytest.main(*starting.prepare(options, plugins)))

    @contextlib.contextmanager
    def intercepting(self, on_start: Callable[[], object]) -> Generator[None]:
        """Become the run that a project's script starts in this block."""
        try:
            import pytest
        except ImportError:  # the script may do without it
            yield
            return
        names = vars(pytest)
        usual = names["main"]

        def main(args: Sequence[str] | None = None, plugins: Sequence[object] | None = None) -> int:
            on_start()
            names["main"] = usual
            return self.main(sys.argv[1:] if args is None else args, plugins or ())

        names["main"] = main
        try:
            yield
        finally:
            names["main"] = usual

    def _end_with(self, error: BaseException) -> None:
        if self.fatal is None:
            self.fatal = error

    def pytest_load_initial_conftests(
        self, early_config: Any, args: list[str], parser: Any
    ) -> Generator[None, Any]:
        """Disable the plugins that start early, and remove the options that no plugin defines."""
        _switch_off(early_config.known_args_namespace)
        # Otherwise pytest looks for conftest.py in the value of an option such as `--cov`.
        usable = [*args]
        plugin_options.drop_dispensable(usable, parser)
        early_config.known_args_namespace.file_or_dir = parser.parse_known_args(usable).file_or_dir
        if (yield).excinfo is None:  # a conftest.py may have defined further options
            plugin_options.drop_dispensable(args, parser)
            self.unknown_options = plugin_options.drop_unknown(args, parser)

    def pytest_cmdline_parse(self) -> Generator[None, Any]:
        """Keep the error with which pytest's start fails."""
        outcome = yield
        if outcome.excinfo:
            self._end_with(outcome.excinfo[1])

    def pytest_cmdline_main(self, config: Any) -> Generator[None, Any]:
        """Keep the plugins from running the tests in their own way."""
        _switch_off(config.option)
        yield from self.pytest_cmdline_parse()

    def pytest_internalerror(self, excinfo: Any) -> None:
        """Keep the error of a hook."""
        self._end_with(excinfo.value)

    def pytest_keyboard_interrupt(self, excinfo: Any) -> None:
        """Keep the reason that was given to `pytest.exit`."""
        self._end_with(excinfo.value)

    def pytest_collection(self) -> None:
        """Start to record before any test file is imported."""
        self._schedule.begin_collecting()

    def pytest_make_collect_report(self, collector: Any) -> Generator[None, Any]:
        """Import a test file, whose SystemExit would otherwise end the whole session."""
        import pytest

        with contextlib.ExitStack() as stack:
            if isinstance(collector, pytest.Module):
                stack.enter_context(self._schedule.in_own_folder())
            outcome = yield
        if outcome.excinfo:
            self._add_load_error(outcome.excinfo[1], collector)
            outcome.force_result(pytest.CollectReport(collector.nodeid, "failed", "", []))

    def pytest_exception_interact(self, node: Any, call: Any) -> None:
        """Keep the error of a file that cannot be collected."""
        if call.when == "collect":
            self._add_load_error(call.excinfo.value, node)

    def _add_load_error(self, error: BaseException, collector: Any) -> None:
        described = load_errors.described(error, self._root, collector.nodeid)
        self._schedule.load_errors.append(described)

    def pytest_fixture_setup(self, fixturedef: Any) -> Generator[None]:
        """Give a shared fixture more time than one test has."""
        with contextlib.ExitStack() as stack:
            if fixturedef.scope != "function":
                stack.enter_context(self._schedule.shared_limit())
            yield

    def pytest_runtest_setup(self, item: Any) -> Generator[None]:
        """Let the observer see a test's fixtures."""
        with self._schedule.observed(item.nodeid):
            yield

    def pytest_runtest_call(self, item: Any) -> Generator[None]:
        """Let the observer see a test."""
        with self._schedule.observed(item.nodeid):
            yield

    def pytest_runtest_makereport(self, call: Any) -> None:
        """Keep the first error of a test."""
        if call.excinfo is not None and self._error is None:
            self._error = call.excinfo.value

    def pytest_runtest_logreport(self, report: Any) -> None:
        """Keep the worst outcome among a test's phases."""
        if report.failed:
            self._outcome = Outcome.FAILED
        elif report.skipped and self._outcome is Outcome.PASSED:
            self._outcome = Outcome.SKIPPED

    def pytest_runtestloop(self, session: Any) -> bool:
        """Run the tests in the order and within the time of the schedule."""
        schedule = self._schedule
        tests = [
            Planned(item, item.nodeid.partition("::")[0], getattr(item, "function", None))
            for item in self._wanted(session.items)
        ]
        with schedule.in_own_folder():
            for test, following in schedule.in_turns(tests):
                self._outcome = Outcome.PASSED
                self._error = None
                try:
                    # With the next item, pytest keeps the fixtures that both share.
                    with schedule.test_limit() as limit:
                        session.config.hook.pytest_runtest_protocol(
                            item=test.item, nextitem=following.item if following else None
                        )
                except (Overdue, Exception) as error:  # a plugin may raise anything
                    self._outcome = Outcome.FAILED
                    self._error = error
                if limit.has_expired or isinstance(self._error, Overdue):
                    self._outcome = Outcome.INTERRUPTED
                schedule.end(test, self._outcome, self._error)
        return True

    def _wanted(self, items: Sequence[Any]) -> Sequence[Any]:
        if self._schedule.wishes.observer is None or "hypothesis" not in sys.modules:
            return items
        modules = {getattr(getattr(item, "module", None), "__name__", "") for item in items}
        detector = detect.Detector(modules.__contains__)
        return [
            item
            for item in items
            if not detect.is_decorated(item) and not detector.may_call_hypothesis(item)
        ]


class _FileFilter:
    """A plugin that passes over unwanted files, and keeps some time for running the tests."""

    def __init__(self, schedule: Schedule) -> None:
        self._schedule = schedule
        self._until_s = math.inf

    def pytest_make_collect_report(self, collector: Any) -> Any:
        import pytest

        if not isinstance(collector, pytest.File) or isinstance(collector, pytest.Package):
            return None
        schedule = self._schedule
        now_s = own_time.now_s()
        self._until_s = min(self._until_s, now_s + schedule.half_s)
        file = str(getattr(collector, "path", None) or collector.fspath)
        if schedule.wants_file(file):
            if now_s < self._until_s or schedule.is_edited_file(file):
                schedule.loaded_files += 1
                return None
            schedule.uncollected_files += 1
        return pytest.CollectReport(collector.nodeid, "passed", None, [])


def _switch_off(options: Any) -> None:
    keep_quiet(options)
    for name in _SWITCHED_OFF:
        if hasattr(options, name):
            setattr(options, name, None)
    options.benchmark_disable = True  # one call shows as much as a thousand
