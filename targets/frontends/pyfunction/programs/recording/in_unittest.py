"""Records inside any runner that is built on unittest, such as Django's or a project's script.

The runner does its own set-up, such as creating a database, and loads its own tests. Only the
running of the finished suite is taken over.
"""

from __future__ import annotations

import contextlib
import functools
import importlib
import inspect
import pathlib
import unittest
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.programs.recording import load_errors
from fuzzfarm.targets.frontends.pyfunction.programs.recording.schedule import (
    TEST_S,
    Outcome,
    Planned,
    Schedule,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording.time_limit import Overdue, limited

_LOADING: Final = ("discover", "loadTestsFromName", "loadTestsFromModule", "loadTestsFromTestCase")
_UNLOADED: Final = "unittest.loader._FailedTest."
"""The beginning of the ID with which unittest replaces a module that cannot be imported."""


class UnittestHooks:
    """The replacements for unittest's loader and suite.

    With `takes_functions`, a module's test functions that need no fixture are tests, too.
    """

    def __init__(self, schedule: Schedule, root: pathlib.Path, *, takes_functions: bool) -> None:
        self._schedule = schedule
        self._root = root
        self._takes_functions = takes_functions
        self._restoring = contextlib.ExitStack()

    def install(self) -> None:
        """Replace the methods of unittest."""
        for name in _LOADING:
            self._replace(unittest.TestLoader, name, self._load)
        self._replace(unittest.TestSuite, "run", self._run)

    def remove(self) -> None:
        """Restore the methods of unittest."""
        self._restoring.close()

    def _replace(self, owner: type, name: str, replacement: Callable[..., Any]) -> None:
        usual = getattr(owner, name)
        self._restoring.callback(setattr, owner, name, usual)
        setattr(owner, name, functools.partialmethod(functools.partial(replacement, usual)))

    def _load(self, usual: Callable[..., Any], *arguments: Any, **keywords: Any) -> Any:
        self._schedule.begin_collecting()
        suite = usual(*arguments, **keywords)
        if self._takes_functions and usual.__name__ == "loadTestsFromModule":
            suite = unittest.TestSuite([suite, *_functions_in(arguments[1])])
        return suite

    def _run(self, _usual: object, suite: unittest.TestSuite, result: Any, *_more: Any) -> Any:
        """Run a suite by the schedule, and leave the runner's result empty."""
        schedule = self._schedule
        self.remove()  # a test may run a suite of its own
        try:
            schedule.begin_collecting()
            tests = [_planned(case) for case in _cases_in(suite) if self._is_loaded(case)]
            schedule.loaded_files += len({test.group for test in tests})
            with schedule.in_own_folder():
                _ScheduledSuite(schedule, tests).run_all()
        finally:
            self.install()
        return result

    def _is_loaded(self, case: unittest.TestCase) -> bool:
        """Return whether a case is a real test, or else keep the error of its module."""
        if not case.id().startswith(_UNLOADED):
            return True
        name = case.id().removeprefix(_UNLOADED)
        try:
            # unittest keeps only a text, so the import has to fail once more.
            with self._schedule.in_own_folder(), limited(TEST_S):
                importlib.import_module(name)
        except BaseException as error:  # a test file is arbitrary code
            self._schedule.loaded_files += 1
            self._schedule.load_errors.append(load_errors.described(error, self._root, name))
        return False


class _ScheduledSuite(unittest.TestSuite):
    """A suite whose tests come from a schedule. unittest sets their classes and modules up."""

    def __init__(self, schedule: Schedule, tests: list[Planned]) -> None:
        super().__init__()
        self._schedule = schedule
        self._result = _Result(schedule)
        self._turns = schedule.in_turns(tests)
        self._current: Planned | None = None

    def run_all(self) -> None:
        """Run the tests. After an error in a set-up, the schedule goes on with the next one."""
        while True:
            try:
                with self._schedule.shared_limit():
                    self.run(self._result)
            except (Overdue, SystemExit) as error:  # unittest lets these escape from a set-up
                self._result.fail(error)
            else:
                return

    def __iter__(self) -> Iterator[unittest.TestCase]:
        self._end_test()
        for test, _ in self._turns:
            self._current = test
            yield test.item
            self._end_test()

    def _end_test(self) -> None:
        test = self._current
        self._current = None
        if test is not None:
            self._schedule.end(test, *self._result.take())

    def _removeTestAtIndex(self, _index: int) -> None:
        """Do nothing, because the suite has no list of its tests."""


class _Result(unittest.TestResult):
    """The outcome of the latest test, which runs within its time limit."""

    def __init__(self, schedule: Schedule) -> None:
        super().__init__()
        self._schedule = schedule
        self._running = contextlib.ExitStack()
        self._outcome: Outcome | None = None
        self._error: BaseException | None = None

    def take(self) -> tuple[Outcome, BaseException | None]:
        """Return the outcome and the error of the latest test.

        A test that never began shares the outcome of the failed set-up of its class or module.
        """
        self._running.close()
        return self._outcome or Outcome.FAILED, self._error

    def fail(self, error: BaseException | None) -> None:
        is_overdue = isinstance(error, Overdue)
        self._outcome = Outcome.INTERRUPTED if is_overdue else Outcome.FAILED
        self._error = error

    def startTest(self, test: unittest.TestCase) -> None:
        self._outcome = self._error = None
        self._running.enter_context(self._schedule.observed(test.id()))
        self._running.enter_context(self._schedule.test_limit())

    def stopTest(self, _test: unittest.TestCase) -> None:
        self._running.close()

    def addSuccess(self, _test: unittest.TestCase) -> None:
        self._outcome = Outcome.PASSED

    def addError(self, _test: unittest.TestCase, err: Any) -> None:
        self.fail(err[1])

    def addFailure(self, _test: unittest.TestCase, err: Any) -> None:
        self.fail(err[1])

    def addSubTest(self, test: Any, _subtest: Any, err: Any) -> None:
        if err is not None and isinstance(err[1], Overdue):
            raise Overdue  # the further subtests would each get more time
        if err is not None:
            self.addError(test, err)

    def addSkip(self, _test: unittest.TestCase, _reason: Any) -> None:
        self._outcome = Outcome.SKIPPED

    def addExpectedFailure(self, _test: unittest.TestCase, _err: Any) -> None:
        self._outcome = Outcome.SKIPPED


def _cases_in(suite: unittest.BaseTestSuite) -> Iterator[unittest.TestCase]:
    for test in suite:
        if isinstance(test, unittest.BaseTestSuite):
            yield from _cases_in(test)
        elif isinstance(test, unittest.TestCase):
            yield test


class _FunctionCase(unittest.FunctionTestCase):
    """A plain test function."""

    def __init__(self, function: Callable[[], object]) -> None:
        super().__init__(function)
        self.function = function


def _planned(case: unittest.TestCase) -> Planned:
    if isinstance(case, _FunctionCase):
        return Planned(case, case.function.__module__, case.function)
    return Planned(case, type(case).__module__, getattr(case, case._testMethodName, None))


def _functions_in(module: object) -> Iterator[_FunctionCase]:
    for name, value in vars(module).items():
        if name.startswith("test") and inspect.isfunction(value):
            # Discovery also loads packages, whose own `test` function starts the whole suite.
            _, _, file_name = value.__module__.rpartition(".")
            if "test" in file_name and not value.__code__.co_argcount:
                yield _FunctionCase(value)
