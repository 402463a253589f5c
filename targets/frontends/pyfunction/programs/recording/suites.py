"""Runs a project's tests under the recorder, with pytest or else with unittest."""

from __future__ import annotations

import collections
import contextlib
import importlib
import inspect
import io
import itertools
import os
import pathlib
import re
import sys
import unittest
from collections.abc import Callable, Generator, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import locating
from fuzzfarm.targets.frontends.pyfunction.programs.recording import stored
from fuzzfarm.targets.frontends.pyfunction.programs.recording.time_limit import Overdue, limited
from fuzzfarm.targets.frontends.pyfunction.programs.recording.wrappers import Recorder
from fuzzfarm.targets.frontends.pyfunction.seeds.files import text_in
from fuzzfarm.targets.frontends.pytest import detect
from fuzzfarm.targets.support.errors import one_line
from fuzzfarm.targets.support.processes import own_time

TEST_S: Final = 2.0
"""The time after which one test is interrupted."""
_HAS_TESTS: Final = re.compile(r"(?m)^\s*(async )?def test|^class \w+\(.*TestCase")
_ERROR: Final = re.compile(r"(?m)^E\s+(\w*(?:Error|Exception)\b.*)")
_OPTIONS: Final = (
    *("-q", "--tb=no", "--assert=plain", "--continue-on-collection-errors", "-W", "ignore"),
    *("-o", "addopts=", "-o", "filterwarnings=", "-o", "required_plugins="),
    *(f"-pno:{it}" for it in ("cacheprovider", "pytest_cov", "xdist", "randomly", "timeout")),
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
        self._failures: dict[str, str] = {}
        """The error of each file that cannot be imported."""
        self._late = self._ran = 0

    def run(self, files: Sequence[pathlib.Path], root: pathlib.Path) -> None:
        """Run the tests in the files, and write a line for those that could not run."""
        files = [it for it in files if it.name != "conftest.py" and _HAS_TESTS.search(text_in(it))]
        if not files:
            return
        sys.argv = [str(files[0])]  # some test files find their data through it
        problem = self._with_pytest(files, root)
        if problem is not None:
            self._install()
            self._with_unittest(files)
        self._recorder.is_paused = True
        cause = problem or next(iter(self._failures.values()), "")
        if cause:
            which = (
                f"{len(self._failures)} of {len(files)} test files" if self._ran else "the tests"
            )
            which = which if self._failures or not self._ran else "pytest"
            self._report(f"{which} cannot run ({cause}); install the dependencies of the tests")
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
        code = getattr(inspect.unwrap(function), "__code__", None) if function else None
        name = f"{os.path.realpath(code.co_filename)}::{code.co_qualname}" if code else ""
        return name in self._edited or "*" in self._edited

    def _end(self, test: Any, *, has_passed: bool) -> None:
        origin = stored.EDITED if has_passed and self._is_edited(test) else stored.TESTS
        self._recorder.end_test(origin, has_passed=has_passed)

    def _report(self, problem: str) -> None:
        self._recorder.write(stored.line(problem=problem))

    def _with_pytest(self, files: Sequence[pathlib.Path], root: pathlib.Path) -> str | None:
        """Return None if pytest has run the tests, and otherwise its error, if it is installed."""
        try:
            import pytest
        except ImportError:
            return ""
        names = ("pyproject.toml", "pytest.ini", "tox.ini", "setup.cfg")
        configuration = "".join(text_in(root / name) for name in names)
        modes = re.findall(r"--import-mode\W+(importlib|append)", configuration)[:1]
        options = [*_OPTIONS, *(f"--import-mode={it}" for it in modes), f"--rootdir={root}"]
        with contextlib.redirect_stderr(errors := io.StringIO()):
            try:
                code = pytest.main([*options, *map(str, files)], plugins=[self._plugin(pytest)])
            except Exception as error:  # a plugin may not fit this version of pytest
                return f"{type(error).__name__}: {one_line(error)}"[:160]
        if self._ran or code in (0, 1, 2, 5):
            return None
        return _cause(errors.getvalue())

    def _plugin(self, pytest: Any) -> object:
        suite, recorder = self, self._recorder

        class Plugin:
            has_passed = True

            @pytest.hookimpl(tryfirst=True)  # type: ignore[untyped-decorator]
            def pytest_collection(self) -> None:
                suite._install()
                recorder.is_paused = False  # tables of test cases often hold objects

            def pytest_collectreport(self, report: Any) -> None:
                if report.failed:
                    suite._failures[report.nodeid] = _cause(str(report.longrepr))

            @pytest.hookimpl(hookwrapper=True)  # type: ignore[untyped-decorator]
            def pytest_runtest_call(self, item: Any) -> Generator[None]:
                with suite._observed(item.nodeid):
                    yield

            pytest_runtest_setup = pytest_runtest_call

            def pytest_runtest_logreport(self, report: Any) -> None:
                self.has_passed &= not (report.failed or report.skipped)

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

    def _with_unittest(self, files: Sequence[pathlib.Path]) -> None:
        self._recorder.is_paused = False
        groups = []
        for file in files:
            name, folder = locating.module_of_file(file)
            sys.path[:0] = [] if str(folder) in sys.path else [str(folder)]
            try:
                with self._limited():
                    groups.append(_cases_in(importlib.import_module(name)))
            except (Exception, SystemExit, Overdue) as error:  # a test file is arbitrary code
                self._failures[name] = f"{type(error).__name__}: {one_line(error)}"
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
        if hypothesis := sys.modules.get("hypothesis.core"):
            # This is --hypothesis-seed. Random calls would make the gate's verdict vary.
            vars(hypothesis)["global_force_seed"] = 0
        if self._edited:  # these must not be left out, and their calls must not be sampled away
            first = [[*filter(self._is_edited, it)] for it in groups]
            groups = [*first, *([*itertools.filterfalse(self._is_edited, it)] for it in groups)]
        waiting = collections.deque(collections.deque(it) for it in groups if it)
        while waiting and (now_s := own_time.now_s()) < self._until_s:
            until_s = now_s + (self._until_s - now_s) / len(waiting)
            group, is_last = waiting.popleft(), False
            while not is_last:
                test = group.popleft()
                is_last = not group or own_time.now_s() > until_s
                self._ran += 1
                yield test, None if is_last else group[0]
            waiting += [group] if group else []
        self._late = sum(map(len, waiting))


def _cases_in(module: Any) -> list[unittest.TestCase]:
    """Return the test cases of a module, including its functions that need no fixture."""
    suites: list[Any] = [unittest.defaultTestLoader.loadTestsFromModule(module)]
    for suite in suites:
        suites += suite if isinstance(suite, unittest.TestSuite) else ()
    functions = (it for name, it in vars(module).items() if name.startswith("test"))
    plain = (it for it in functions if inspect.isfunction(it) and not it.__code__.co_argcount)
    cases = [it for it in suites if isinstance(it, unittest.TestCase)]
    return [*cases, *map(unittest.FunctionTestCase, plain)]


def _cause(output: str) -> str:
    lines = _ERROR.findall(output) or [it for it in output.splitlines() if it.strip()] or ["?"]
    return str(lines[-1]).strip()[:160]
