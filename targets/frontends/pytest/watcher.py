"""A pytest plugin that records what collection leaves out and how a test ends."""

from __future__ import annotations

import contextlib
import dataclasses
import os
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pytest import plugin_options
from fuzzfarm.targets.frontends.pytest.calls import Calls, Interceptor
from fuzzfarm.targets.support.unpatched import unpatched

_QUIET: Final = {
    "numprocesses": 0,
    "dist": "no",
    "no_cov": True,
    "timeout": 0,
    "reruns": 0,
    "forked": False,
}
"""The option values that keep plugins such as xdist and cov from changing how tests run."""


@dataclasses.dataclass(frozen=True, slots=True)
class Ended:
    """The outcome of one run of a test, apart from the test cases that the farm ran in it."""

    error: BaseException | None = None
    """A failure of an explicit example, of the code around the test cases, or of a teardown."""
    reason: str = ""
    """Why the test cannot run."""
    meant: bool = False
    """Whether the suite intends the test not to run, as with a skip mark."""
    test: str = ""
    """The test whose fixture failed, which may differ from the test that ran."""
    in_call: bool = False
    """Whether `error` comes from the test function rather than from a fixture."""
    calls: Calls | None = None


class Watcher:
    """The pytest plugin. It also enables the interceptor while a test function runs."""

    def __init__(self, interceptor: Interceptor) -> None:
        self.broken: dict[str, str] = {}
        """Files that cannot be collected, each with its error."""
        self.skipped: dict[str, str] = {}
        """Files that are skipped as a whole, each with its reason."""
        self.collected: list[Any] = []
        self.deselected = 0
        self.begins: Callable[[Any], None] = lambda _config: None
        """A function that receives pytest's configuration before the project's code is imported."""
        self.interceptor = interceptor
        self._ended = Ended()
        self._folders: list[str | None] = []
        """The working directory before and after the test function."""

    def begin(self, calls: Calls) -> None:
        """Prepare for one run of a test."""
        self._ended, self._folders = Ended(calls=calls), []

    def end(self) -> Ended:
        """Return how the test ended. Undo a change of directory that the test function left."""
        self.interceptor.calls = None
        match self._folders:
            case [str(before), after] if before != after == _working_directory():
                with contextlib.suppress(OSError):  # a fixture has removed it
                    os.chdir(before)
        return self._ended

    def pytest_load_initial_conftests(
        self, early_config: Any, args: list[str], parser: Any
    ) -> Iterator[None]:
        """Disable the plugins that start before all options are read."""
        keep_quiet(early_config.known_args_namespace)
        self.begins(early_config)
        yield
        plugin_options.drop_dispensable(args, parser)  # a conftest.py may have defined them

    def pytest_itemcollected(self, item: Any) -> None:
        """Record an item before options and plugins can remove it."""
        self.collected.append(item)

    def pytest_deselected(self, items: Sequence[Any]) -> None:
        """Count the items that pytest's options leave out."""
        self.deselected += len(items)

    def pytest_collectreport(self, report: Any) -> None:
        """Record why a file cannot be collected, or is skipped as a whole."""
        if report.failed:
            lines = str(report.longrepr).rstrip().splitlines()
            self.broken[report.nodeid] = lines[-1].removeprefix("E").strip()
        elif report.skipped:
            self.skipped[report.nodeid] = first_line(str(report.longrepr[-1]))

    def pytest_runtest_call(self) -> Iterator[None]:
        """Intercept the calls of the test function, but not those of its fixtures."""
        self._folders = [_working_directory()]
        self.interceptor.calls = self._ended.calls
        yield
        self.interceptor.calls = None
        self._folders.append(_working_directory())

    def pytest_runtest_makereport(self, call: Any) -> None:
        """Record the first thing that ended a test outside of its test cases."""
        if call.excinfo is not None and self._ended.error is None and not self._ended.reason:
            ended = _ended_by(call.excinfo.value, call.when)
            self._ended = dataclasses.replace(ended, calls=self._ended.calls)


def _ended_by(error: BaseException, phase: str) -> Ended:
    import pytest
    from hypothesis.errors import HypothesisException

    if isinstance(error, pytest.skip.Exception) or type(error).__name__ == "SkipTest":
        return Ended(reason=f"skipped: {first_line(error)}", meant=True)
    if isinstance(error, pytest.xfail.Exception):
        return Ended(reason=f"expected to fail: {first_line(error)}", meant=True)
    if isinstance(error, HypothesisException):  # the test is written wrongly; it found no bug
        return Ended(reason=f"{type(error).__name__}: {first_line(error)}")
    if phase == "setup":
        return Ended(reason=f"setup failed: {first_line(error)}")
    return Ended(error=error, in_call=phase == "call")


@unpatched
def _working_directory() -> str | None:
    try:
        return os.getcwd()  # noqa: PTH109 - it is only compared, and handed back to `os`
    except OSError:  # the test has removed it
        return None


def keep_quiet(options: Any) -> None:
    """Set the options of installed plugins so that none of them runs tests its own way."""
    for name, value in _QUIET.items():
        if hasattr(options, name):
            setattr(options, name, value)


def first_line(error: BaseException | str) -> str:
    """Return the line of a message that names the problem."""
    lines = str(error).strip().splitlines() or [type(error).__name__]
    # argparse prints the usage before the error.
    return next((line.strip() for line in lines if ": error: " in line), lines[0])
