"""Collects a test suite with pytest in this process, and runs its Hypothesis tests in time slices.

Each time slice (`turn`) runs one test through pytest's own protocol, so fixtures, parameters, marks
and plugins work as usual. Only Hypothesis's engine is replaced; see `calls`.
"""

from __future__ import annotations

import dataclasses
import functools
import os
import pathlib
import shlex
import sys
import traceback
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pytest import plugin_options, starting, xfail
from fuzzfarm.targets.frontends.pytest.calls import Body, Calls, Interceptor
from fuzzfarm.targets.frontends.pytest.detect import Detector, imports_hypothesis, is_decorated
from fuzzfarm.targets.frontends.pytest.distribution import (
    is_local_source,
    local_modules,
    own_modules,
)
from fuzzfarm.targets.frontends.pytest.library import installed_under_test
from fuzzfarm.targets.frontends.pytest.watcher import Ended, Watcher, first_line, keep_quiet
from fuzzfarm.targets.support import unpatched
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.libraries import pytest_internals
from fuzzfarm.targets.support.user_code import relocated
from fuzzfarm.targets.toolkit.remarks import SKIPPED

_ALWAYS: Final = (
    "--capture=no",
    "--maxfail=0",
    "-p",
    "no:randomly",
    # Hypothesis and the farm's plugin are imported before pytest, which the project cannot avoid.
    "-W",
    "ignore:Module already imported:pytest.PytestAssertRewriteWarning",
)
_TAKES_FAULTS: Final = "faulthandler"
_CHOOSE: Final = ("lfplugin", "nfplugin", "stepwiseplugin")
"""The pytest plugins that select or order tests by their last result.

They are unregistered late, so that a project can still use their options and settings.
"""
_OUTSIDE: Final = frozenset(("site-packages", "dist-packages", ".tox", ".nox", ".eggs"))
"""The folders inside a project that hold third-party code."""
DESELECTED: Final = "deselected by -k, -m, --deselect or a plugin; see also pytest's addopts"
_PLAIN: Final = "no call of a @given function or a state machine was found; run them with pytest"


class TestSuite:
    """The Hypothesis tests that pytest finds with `arguments`.

    Call `configure` and then `collect` before anything else.
    """

    __test__ = False

    def __init__(self, arguments: Sequence[str], observers: Sequence[object] = ()) -> None:
        """`observers` are further plugins for pytest."""
        self._observers = observers
        self._arguments = tuple(arguments)
        self._session: Any = None
        self.patches = unpatched.Patches()
        """The tests' patches of the standard library. They apply only while their code runs."""
        self._interceptor = Interceptor(self.patches)
        self._watcher = Watcher(self._interceptor)
        self.broken, self.skipped = self._watcher.broken, self._watcher.skipped
        """See `Watcher`."""
        self.left_out: dict[str, list[str]] = {}
        """The tests and files that pytest saw but that are not in `tests`, grouped by reason."""
        self._items: dict[str, Any] = {}
        self.root = pathlib.Path()
        """pytest's root folder, which is taken as the root of the project."""
        self.libraries: tuple[str, ...] = ()
        """The installed packages under test, if the collected tests use no code of the project."""
        self.latest = ""
        """The test that is running, or else the one that ran last."""
        self._ignores_xfail = False
        self._is_shared = False
        self._root_prefix = ""

    @property
    def tests(self) -> tuple[str, ...]:
        """The IDs of the Hypothesis tests, in pytest's order."""
        return tuple(self._items)

    def intercept_with(self, interceptor: Interceptor) -> None:
        """Use another interceptor of `@given` calls. Call this before any test is imported."""
        self._interceptor = self._watcher.interceptor = interceptor

    def collect_with(self, files: Sequence[str]) -> None:
        """Collect these files instead, if there are any. `keep_only` then chooses one of them.

        Call this before `configure`.
        """
        if files:
            self._arguments = tuple(map(relocated, files))
            self._is_shared = True

    def configure(self, ready: Callable[[], None] = lambda: None) -> None:
        """Load the project's pytest configuration. Raise FarmError if pytest rejects it.

        `ready` is called once `root` is known, before any conftest.py is imported.
        """
        import pytest

        pytest_internals.check_module()

        def begins(config: Any) -> None:
            self.root = pathlib.Path(config.rootpath)
            self._root_prefix = f"{self.root}/".replace("//", "/")
            # Add the root as `python -m pytest` does, but last, so an installed package wins.
            sys.path.append(str(self.root))
            ready()

        self._watcher.begins = begins

        # pytest-cov starts in this hook, before all options are read.
        pytest.hookimpl(hookwrapper=True)(Watcher.pytest_load_initial_conftests)
        pytest.hookimpl(hookwrapper=True)(Watcher.pytest_runtest_call)
        unpatched.remember()
        try:
            with self.patches.applied():
                # An option comes first, or a `--cov` at the end of addopts would take the path.
                arguments = ["-s", *self._arguments, *_ALWAYS]
                ours = [self._watcher, *self._observers]
                self._config = pytest_internals.read_config(*starting.prepare(arguments, ours))
        # Conftest.py may raise anything.
        except (pytest.UsageError, SystemExit, Exception) as error:
            given = shlex.join(self._arguments)
            cause = plugin_options.with_advice(first_line(error))
            raise FarmError(f"pytest {given}: {cause}") from error
        keep_quiet(self._config.option)
        self._ignores_xfail = self._config.option.runxfail
        self._leave_out(_TAKES_FAULTS)  # the farm installs its own handler to locate crashes

    def gather(self) -> None:
        """Collect the tests, of which there may be none. Raise FarmError if pytest fails."""
        import pytest

        session = self._session = pytest.Session.from_config(self._config)
        given = shlex.join(self._arguments)
        try:
            with self.patches.applied():
                pytest_internals.configure(self._config)
                self._leave_out(*_CHOOSE)
                self._config.hook.pytest_sessionstart(session=session)
                self._config.hook.pytest_collection(session=session)
        except (pytest.UsageError, pytest.exit.Exception, session.Failed) as error:
            cause = self._first_broken() or plugin_options.with_advice(str(error).strip())
            raise FarmError(f"pytest {given}: {cause}") from error
        except Exception as error:  # the hooks of plugins and of conftest.py may raise anything
            cause = f"{type(error).__name__}: {first_line(error)}"
            raise FarmError(f"pytest {given}: a plugin or conftest.py raised {cause}") from error
        pytest_internals.check_session(session)
        goes_on = self._is_shared or self._config.getoption("continue_on_collection_errors")
        if self._watcher.broken and not goes_on:
            raise FarmError(
                f"pytest {given}: {self._first_broken()}; to fuzz the other files, add pytest's "
                "--continue-on-collection-errors"
            )
        self._select(session.items)

    def collect(self) -> None:
        """Collect the tests to run them. Raise FarmError if pytest fails or finds none."""
        self.gather()
        self._interceptor.install()
        session = self._session
        given = shlex.join(self._arguments)
        if not self._items:
            hint = "name a file with @given tests or a RuleBasedStateMachine"
            if self._watcher.deselected:
                hint = (
                    f"options deselect {self._watcher.deselected} (see -m and -k, also in addopts)"
                )
            skipped = (f"{file}{SKIPPED}{why}" for file, why in self._watcher.skipped.items())
            raise FarmError(
                f"pytest {given}: no Hypothesis test among the {len(session.items)} collected "
                f"tests: {self._first_broken() or next(skipped, hint)}"
            )
        if not self._is_shared:
            self._find_libraries(lambda _conftest: True)

    def has_tests_in(self, file: str) -> bool:
        """Return whether a file was collected without an error, and has Hypothesis tests."""
        has_tests = any(self._is_in(file, test) for test in self._items)
        return has_tests and not any(self._is_in(file, name) for name in self._watcher.broken)

    def keep_only(self, file: str) -> None:
        """Reduce the suite to the tests of one file, as if only that had been collected."""
        self._items = {test: item for test, item in self._items.items() if self._is_in(file, test)}
        for reason, names in self.left_out.items():
            self.left_out[reason] = [name for name in names if self._is_in(file, name)]
        folders = self._path_of(file).parents
        self._find_libraries(lambda conftest: pathlib.Path(conftest).parent in folders)

    def modules(self) -> set[str]:
        """Return the names of the modules that contain the tests."""
        return {item.module.__name__ for item in self._items.values()}

    def _is_in(self, file: str, name: str) -> bool:
        """Return whether pytest's ID of a test or a collector belongs to a file."""
        return self.root / name.partition("::")[0] == self._path_of(file)

    def _path_of(self, file: str) -> pathlib.Path:
        return pathlib.Path(os.path.normpath(self._config.invocation_params.dir / relocated(file)))

    def _find_libraries(self, applies: Callable[[str], bool]) -> None:
        """Set `libraries`. `applies` takes the path of a conftest.py."""
        if self.installed():
            return
        modules = sorted(self.modules())
        for name, module in [*sys.modules.items()]:
            if name.rpartition(".")[2] == "conftest" and applies(getattr(module, "__file__", "")):
                modules.append(name)
        is_local = functools.partial(self._is_local_module, local_modules())
        self.libraries = installed_under_test(modules, is_local)

    def _is_local_module(self, copies: Sequence[str], name: str) -> bool:
        """Return whether a module is in the project or its workspace, or installed from there."""
        file = getattr(sys.modules.get(name), "__file__", None)
        if name.partition(".")[0] in copies:
            return True
        return bool(file and (self.is_own(file) or is_local_source(file)))

    def _first_broken(self) -> str:
        return next((f"{file}: {why}" for file, why in self._watcher.broken.items()), "")

    def _select(self, items: Sequence[Any]) -> None:
        """Keep the items that use Hypothesis, and record what is left out."""
        detector = Detector(self._is_own_module)
        is_relevant = functools.cache(imports_hypothesis)

        def uses_hypothesis(item: Any) -> bool:
            return is_decorated(item) or detector.may_call_hypothesis(item)

        def leave_out(name: str, reason: str) -> None:
            self.left_out.setdefault(reason, []).append(name)

        for item in items:
            if uses_hypothesis(item):
                self._items[item.nodeid] = item
            elif hasattr(item, "function") and is_relevant(item.module):
                leave_out(item.nodeid, _PLAIN)
        selected = {item.nodeid for item in items}
        for item in self._watcher.collected:
            if item.nodeid not in selected and uses_hypothesis(item):
                leave_out(item.nodeid, DESELECTED)
        self._watcher.collected.clear()
        for file, why in self._watcher.skipped.items():
            leave_out(file, f"the whole file is skipped: {why.removeprefix('Skipped: ')}")
        for file, why in self._watcher.broken.items():
            leave_out(file, f"pytest cannot collect the file: {why}")

    def _is_own_module(self, name: str) -> bool:
        file = getattr(sys.modules.get(name), "__file__", None)
        return name.partition(".")[0] in self.installed() or bool(file and self.is_own(file))

    def leaves_out(self, test: str) -> bool:
        """Return whether this suite's arguments exclude a test, and not the project's settings."""
        if test in self._items:
            return False
        if test in self.left_out.get(DESELECTED, ()):
            return any(word.startswith(("-k", "-m", "--deselect")) for word in self._arguments)
        file, _, name = test.partition("::")
        for argument in self._config.args:
            path, _, wanted = argument.partition("::")
            named = (self._config.invocation_params.dir / path).resolve()
            has_name = wanted in ("", name) or name.startswith((f"{wanted}::", f"{wanted}["))
            if has_name and (self.root / file).resolve().is_relative_to(named):
                return False
        return not set(self._config.args).isdisjoint(self._arguments)

    def missing(self) -> Iterator[tuple[str, str]]:
        """Yield the selected Hypothesis tests and files that do not run, each with the reason."""
        for reason, names in self.left_out.items():
            if reason != _PLAIN:
                yield from ((name, reason) for name in names if not self.leaves_out(name))

    def is_broken(self, file: str) -> bool:
        """Return whether pytest could not collect a file."""
        return file in self._watcher.broken

    def is_plain(self, test: str) -> bool:
        """Return whether a test calls `@given` functions, rather than being one."""
        return not is_decorated(self._items[test])

    def expectation(self, test: str) -> xfail.Expectation | None:
        """Return the failures that a test's `xfail` marks expect, or None if none applies."""
        return None if self._ignores_xfail else xfail.expectation_of(self._items[test])

    def item(self, test: str) -> Any:
        """Return pytest's item for a test."""
        return self._items[test]

    def _leave_out(self, *names: str) -> None:
        plugins = self._config.pluginmanager
        for name in names:
            if plugins.has_plugin(name):
                plugins.unregister(name=name)

    def turn(
        self,
        test: str,
        body: Body,
        after: str | None,
        explicit: Callable[[str], bool],
        on_call: Callable[[str, Any], None] | None = None,
    ) -> Ended:
        """Run one time slice: set up the test, let `body` run its test cases, and tear it down.

        `after` is the test that runs next. Fixtures that both tests share, such as those of their
        module, stay set up. `explicit` takes the label of a call, and returns whether to run its
        explicit examples. For `on_call`, see `Calls`.
        """
        import pytest

        item = self._items[test]
        # pytest keeps the scopes that contain `nextitem`. To set up the same test again, pass its
        # parent.
        next_item = item.parent if after == test else self._items.get(after or "")
        if xfail.has_expected_failure_decorator(item):
            self._tear_down(next_item)
            return Ended(reason="expected to fail: marked with expectedFailure", meant=True)
        self.latest = test
        # `run=False` keeps a known hang or fatal signal from pytest, but the farm survives those.
        expectation = self.expectation(test)
        item.config.option.runxfail = self._ignores_xfail or bool(
            expectation and expectation.crashes
        )
        unpatched.remember()
        self._watcher.begin(Calls(body, explicit, self.is_plain(test), on_call))
        left: str | None = None
        try:
            with self.patches.applied():
                item.config.hook.pytest_runtest_protocol(item=item, nextitem=next_item)
        except (pytest.exit.Exception, KeyboardInterrupt) as error:  # a fixture ended pytest
            left = first_line(error)
        ended = self._watcher.end()
        if left is not None:  # any teardown failure now comes from a fixture of other tests
            return dataclasses.replace(self.close(), reason=f"setup failed: {left}")
        if ended.error is None:
            return ended
        return dataclasses.replace(ended, test=self._user_of(ended.error) or test)

    def move_to(self, test: str) -> Ended:
        """Tear down the fixtures that the next test does not share, and return any failure."""
        return self._tear_down(self._items[test])

    def close(self) -> Ended:
        """Tear down the fixtures that stayed set up between time slices, and return any failure."""
        return self._tear_down(None)

    def _tear_down(self, next_item: Any) -> Ended:
        try:
            with self.patches.applied():
                pytest_internals.tear_down(self._session, next_item)
        except BaseException as error:  # a fixture may raise anything
            return Ended(error=error, test=self._user_of(error))
        return Ended()

    def _user_of(self, error: BaseException) -> str:
        """Return a test that uses the fixture that raised `error`, or else an empty string."""
        codes = {frame.f_code for frame, _ in traceback.walk_tb(error.__traceback__)}
        for name, item in self._items.items():
            for fixture in pytest_internals.fixtures_of(item):
                if getattr(fixture, "__code__", None) in codes:
                    return name
        return ""

    def is_own(self, path: str) -> bool:
        """Return whether a file is project code: below the root, and not an installed package."""
        # A test case may import a module while `pathlib` is patched, and this runs for each module.
        if not path.startswith(self._root_prefix) or path.startswith(f"{sys.prefix}/"):
            return False
        return _OUTSIDE.isdisjoint(path.removeprefix(self._root_prefix).split("/"))

    def installed(self) -> tuple[str, ...]:
        """Return the top-level modules of the project's own distribution, if it is installed."""
        return own_modules(self.root)


def suite(argument: str) -> TestSuite:
    """Return the uncollected suite for `pytest ARGUMENT`. Options may follow the path."""
    try:
        import pytest  # noqa: F401 - only tests whether pytest is installed
    except ModuleNotFoundError as error:
        from fuzzfarm.targets.support import install_advice

        command = install_advice.for_project(["pytest"])
        raise MissingError(f"fuzzing a test suite needs pytest: {command}") from error
    return TestSuite([*map(relocated, shlex.split(argument))])
