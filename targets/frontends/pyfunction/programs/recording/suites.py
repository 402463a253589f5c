"""Runs a project's tests under the recorder, with pytest or else with unittest."""

from __future__ import annotations

import collections
import contextlib
import importlib
import inspect
import itertools
import math
import os
import pathlib
import re
import sys
import unittest
from collections.abc import Callable, Generator, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.programs.recording import load_errors, selection, stored
from fuzzfarm.targets.frontends.pyfunction.programs.recording.time_limit import Overdue, limited
from fuzzfarm.targets.frontends.pyfunction.programs.recording.wrappers import Recorder
from fuzzfarm.targets.frontends.pyfunction.seeds.files import text_in
from fuzzfarm.targets.frontends.pytest import detect, starting
from fuzzfarm.targets.support.libraries.hypothesis_internals.process import force_seed
from fuzzfarm.targets.support.processes import own_time
from fuzzfarm.targets.support.source import locating

TEST_S: Final = 2.0
"""The time after which one test is interrupted."""
_HAS_TESTS: Final = re.compile(r"(?m)^\s*(async )?def test|^class \w+\(.*TestCase")
MOST_ERRORS: Final = 3
"""The number of different errors of test files that get a warning each."""
_OPTIONS: Final = (
    "-q",
    "--tb=no",
    "--assert=plain",
    "--continue-on-collection-errors",
    "-W",
    "ignore",
    "-o",
    "addopts=",
    "-o",
    "filterwarnings=",
    "-o",
    "required_plugins=",
    *(f"-pno:{name}" for name in ("cacheprovider", "pytest_cov", "xdist", "randomly", "timeout")),
)
Observer = Callable[[str], contextlib.AbstractContextManager[None]]
"""A function that takes the ID of a test, and returns the context in which it runs."""


class Suite:
    """One run of the tests. `install` is called once the project's own set-up is done."""

    def __init__(
        self,
        recorder: Recorder,
        install: Callable[[], object],
        until_s: float,
        edited: Sequence[str],
        observer: Observer | None = None,
    ) -> None:
        """`edited` has the tests that a change has touched, as `FILE::FUNCTION`, or `*`.

        With an observer, the Hypothesis tests are left out.
        """
        self._edited, self._observer = edited, observer
        self._recorder, self._install, self._until_s = recorder, install, until_s
        self._failures: list[load_errors.LoadError] = []
        """The error of each file that cannot be imported."""
        self._late = self._ran = 0
        self._uncollected: list[str] = []
        self._half_s = max((until_s - own_time.now_s()) / 2, 1.0)
        """The time for collecting, and the least time that is then left for running."""

    def run(self, files: Sequence[pathlib.Path], root: pathlib.Path) -> None:
        """Run the tests in the files, and write a line for those that could not run."""
        files = list(filter(_has_tests, files))
        if not files:
            return
        sys.argv = [str(files[0])]  # some test files find their data through it
        try:
            import pytest
        except ImportError:
            self._with_unittest(files, root)
        else:
            error = self._with_pytest(pytest, files, root)
            if error is not None:
                self._report_error("pytest", load_errors.described(error, root))
                self._with_unittest(files, root)
        self._recorder.is_paused = True
        self._report_failures(len(files))
        if names := sorted(self._recorder.unrecorded):
            self._report(
                f"some calls of the edited tests, such as one of {names[0]}, are not compared, "
                "because their objects cannot be made again"
            )
        if self._uncollected:
            self._report(
                f"{len(self._uncollected):,} of {len(files):,} test files were not collected for "
                "lack of time; see record-seconds"
            )
        if self._late:
            self._report(f"{self._late:,} tests were left out for lack of time; see record-seconds")

    def _wanted(self, items: Sequence[Any]) -> Sequence[Any]:
        """Return the items of pytest that are to run."""
        if self._observer is None or "hypothesis" not in sys.modules:
            return items
        modules = {getattr(getattr(item, "module", None), "__name__", "") for item in items}
        detector = detect.Detector(modules.__contains__)
        return [
            item
            for item in items
            if not detect.is_decorated(item) and not detector.may_call_hypothesis(item)
        ]

    def _observed(self, test: str) -> contextlib.AbstractContextManager[None]:
        return self._observer(test) if self._observer else contextlib.nullcontext()

    def _is_edited(self, test: Any) -> bool:
        """Return whether a change has touched an item of pytest or a case of unittest."""
        if isinstance(test, unittest.TestCase):
            function = getattr(test, "_testFunc", None) or getattr(test, test._testMethodName, None)
        else:
            function = getattr(test, "function", None)
        if "*" in self._edited:
            return True
        if not function:
            return False
        code = getattr(inspect.unwrap(function), "__code__", None)
        if code is None:
            return False
        return f"{os.path.realpath(code.co_filename)}::{code.co_qualname}" in self._edited

    def _end(self, test: Any, *, has_passed: bool) -> None:
        origin = stored.EDITED if has_passed and self._is_edited(test) else stored.TESTS
        self._recorder.end_test(origin, has_passed=has_passed)

    def _report(self, problem: str) -> None:
        self._recorder.write(stored.line(problem=problem))

    def _report_error(self, subject: str, error: load_errors.LoadError) -> None:
        # A fix such as an installation changes no test file, so the next run must try again.
        self._recorder.write(stored.line(problem=error.sentence(subject), retry=True))

    def _report_failures(self, total: int) -> None:
        """Report the most frequent errors of the test files, each with its first location."""
        counts = collections.Counter(failure.error for failure in self._failures)
        others = len(self._failures)
        for error, count in counts.most_common(MOST_ERRORS):
            first = next(failure for failure in self._failures if failure.error == error)
            if self._ran or len(counts) > 1:
                self._report_error(f"{count} of {total} test files", first)
            else:
                self._report_error("the tests", first)
            others -= count
        if others:
            self._report(f"{others} of {total} test files cannot run because of other errors")

    def _with_pytest(
        self, pytest: Any, files: Sequence[pathlib.Path], root: pathlib.Path
    ) -> BaseException | None:
        """Run the tests, and return the error that ends pytest before the first one, if any."""
        options = [*_OPTIONS, f"--rootdir={root}", *selection.options(root)]
        fatal: list[BaseException] = []
        plugins = [
            self._plugin(pytest),
            self._error_plugin(pytest, root, fatal),
            self._deadline_plugin(pytest),
        ]
        try:
            pytest.main(*starting.prepare([*options, *map(str, files)], plugins))
        except BaseException as error:  # plugins and `conftest.py` are arbitrary code
            fatal.append(error)
        if self._ran or not fatal:
            return None
        return fatal[0]

    def _deadline_plugin(self, pytest: Any) -> object:
        """Return a plugin that keeps a large suite from spending all of its time on collecting."""
        suite, edited = self, {name.partition("::")[0] for name in self._edited}

        class Deadline:
            until_s = math.inf

            # The project's pytest is passed in as `Any`, so its decorator has no type.
            @pytest.hookimpl(tryfirst=True)  # type: ignore[untyped-decorator]
            def pytest_make_collect_report(self, collector: Any) -> Any:
                if type(collector) is not pytest.Module:
                    return None
                self.until_s = min(self.until_s, own_time.now_s() + suite._half_s)
                file = os.path.realpath(getattr(collector, "path", None) or collector.fspath)
                if own_time.now_s() < self.until_s or file in edited:
                    return None
                suite._uncollected.append(collector.nodeid)
                return pytest.CollectReport(collector.nodeid, "passed", None, [])

            def pytest_collection_finish(self) -> None:
                suite._until_s = max(suite._until_s, own_time.now_s() + suite._half_s)

        return Deadline()

    def _error_plugin(self, pytest: Any, root: pathlib.Path, fatal: list[BaseException]) -> object:
        """Return a plugin that keeps the errors of test files, and those that end pytest."""
        failures = self._failures

        class Errors:
            @pytest.hookimpl(hookwrapper=True)  # type: ignore[untyped-decorator]
            def pytest_cmdline_parse(self) -> Generator[None, Any]:
                outcome = yield
                if outcome.excinfo:
                    fatal.append(outcome.excinfo[1])

            pytest_cmdline_main = pytest_cmdline_parse

            def pytest_internalerror(self, excinfo: Any) -> None:
                fatal.append(excinfo.value)

            pytest_keyboard_interrupt = pytest_internalerror  # it also receives `pytest.exit`

            @pytest.hookimpl(hookwrapper=True)  # type: ignore[untyped-decorator]
            def pytest_make_collect_report(self, collector: Any) -> Generator[None, Any]:
                outcome = yield
                if outcome.excinfo:  # one file's SystemExit would end the whole session
                    error = outcome.excinfo[1]
                    outcome.force_result(pytest.CollectReport(collector.nodeid, "failed", "", []))
                    failures.append(load_errors.described(error, root, collector.nodeid))

            def pytest_exception_interact(self, node: Any, call: Any) -> None:
                if call.when == "collect":
                    failures.append(load_errors.described(call.excinfo.value, root, node.nodeid))

        return Errors()

    def _plugin(self, pytest: Any) -> object:
        suite, recorder = self, self._recorder

        class Plugin:
            has_passed = True

            @pytest.hookimpl(tryfirst=True)  # type: ignore[untyped-decorator]
            def pytest_collection(self, session: Any) -> None:
                with contextlib.suppress(Exception):  # before pytest 7, the hook has other names
                    selection.remove_ignored(session)
                suite._install()
                recorder.is_paused = False  # tables of test cases often hold objects

            @pytest.hookimpl(hookwrapper=True)  # type: ignore[untyped-decorator]
            def pytest_runtest_call(self, item: Any) -> Generator[None]:
                with suite._observed(item.nodeid):
                    yield

            pytest_runtest_setup = pytest_runtest_call

            def pytest_runtest_logreport(self, report: Any) -> None:
                if report.failed or report.skipped:
                    self.has_passed = False

            @pytest.hookimpl(tryfirst=True)  # type: ignore[untyped-decorator]
            def pytest_runtestloop(self, session: Any) -> bool:
                recorder.end_test(stored.TESTS, has_passed=False)
                by_file = collections.defaultdict(list)
                for item in suite._wanted(session.items):
                    by_file[item.nodeid.partition("::")[0]].append(item)
                for item, following in suite._in_time(list(by_file.values())):
                    self.has_passed = True
                    with contextlib.suppress(Overdue, Exception), suite._limited():
                        item.config.hook.pytest_runtest_protocol(item=item, nextitem=following)
                    suite._end(item, has_passed=self.has_passed)
                return True

        return Plugin()

    def _load(self, file: pathlib.Path, root: pathlib.Path) -> list[unittest.TestCase]:
        """Import a file without pytest, and return its test cases. Keep its error if it has one."""
        name, folder = locating.module_of_file(file)
        if str(folder) not in sys.path:
            sys.path.insert(0, str(folder))
        try:
            with self._limited():
                module = importlib.import_module(name)
                if module.__file__ is None or file.samefile(module.__file__):
                    return _cases_in(module)
                self._failures.append(load_errors.duplicate(module.__file__, root, str(file)))
        except BaseException as error:  # a test file is arbitrary code
            self._failures.append(load_errors.described(error, root, str(file)))
        return []

    def _with_unittest(self, files: Sequence[pathlib.Path], root: pathlib.Path) -> None:
        self._install()
        self._failures.clear()  # every file gets another try
        self._recorder.is_paused = False
        groups = [self._load(file, root) for file in files]
        for case, _ in self._in_time(groups):
            result = unittest.TestResult()
            with (
                contextlib.suppress(Overdue, SystemExit),
                self._limited(),
                self._observed(case.id()),
            ):
                unittest.TestSuite([case]).run(result)
            self._end(case, has_passed=result.wasSuccessful())

    @contextlib.contextmanager
    def _limited(self) -> Generator[None]:
        with limited(min(TEST_S, self._until_s - own_time.now_s())):
            yield

    def _in_time(self, groups: Sequence[Sequence[Any]]) -> Iterator[tuple[Any, Any]]:
        """Yield tests, each with the next one or None, so that each file gets some of the time."""
        force_seed(0)  # random calls would make the gate's verdict vary
        if self._edited:  # these must not be left out, and their calls must not be sampled away
            edited = [list(filter(self._is_edited, tests)) for tests in groups]
            others = [list(itertools.filterfalse(self._is_edited, tests)) for tests in groups]
            groups = edited + others
        has_edits = bool(self._edited) and "*" not in self._edited
        waiting = collections.deque(collections.deque(tests) for tests in groups if tests)
        while waiting and (now_s := own_time.now_s()) < self._until_s:
            until_s = now_s + (self._until_s - now_s) / len(waiting)
            group, is_last = waiting.popleft(), False
            while not is_last:
                test = group.popleft()
                is_last = not group or own_time.now_s() > until_s
                self._ran += 1
                self._recorder.is_in_edited_test = has_edits and self._is_edited(test)
                yield test, None if is_last else group[0]
            if group:
                waiting.append(group)
        self._late = sum(map(len, waiting))


def _cases_in(module: Any) -> list[unittest.TestCase]:
    """Return the test cases of a module, including its functions that need no fixture."""
    cases = []
    waiting: collections.deque[object] = collections.deque()
    waiting.append(unittest.defaultTestLoader.loadTestsFromModule(module))
    while waiting:
        test = waiting.popleft()
        if isinstance(test, unittest.TestSuite):
            waiting.extend(test)
        elif isinstance(test, unittest.TestCase):
            cases.append(test)
    for name, value in vars(module).items():
        if name.startswith("test") and inspect.isfunction(value) and not value.__code__.co_argcount:
            cases.append(unittest.FunctionTestCase(value))
    return cases


def _has_tests(file: pathlib.Path) -> bool:
    return file.name != "conftest.py" and bool(_HAS_TESTS.search(text_in(file)))
