"""Shares the time of a recording among the tests, and counts their outcomes.

pytest and unittest both ask a `Schedule` which test runs next.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import enum
import inspect
import itertools
import os
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.programs.recording import load_errors, stored
from fuzzfarm.targets.frontends.pyfunction.programs.recording.time_limit import Limit, limited
from fuzzfarm.targets.frontends.pyfunction.programs.recording.wrappers import Recorder
from fuzzfarm.targets.support.errors import summary
from fuzzfarm.targets.support.libraries.hypothesis_internals.process import force_seed
from fuzzfarm.targets.support.processes import own_time

TEST_S: Final = 2.0
"""The time after which one test is interrupted."""
_LAST_TEST_S: Final = 0.1
"""The least time for a test that begins just before the end of the recording."""
ALL: Final = "*"
Observer = Callable[[str], contextlib.AbstractContextManager[None]]
"""A function that takes the ID of a test, and returns the context in which it runs."""


@dataclasses.dataclass(frozen=True, slots=True)
class Wishes:
    """The tests that matter to a recording. A test is `FILE::FUNCTION`, `FILE::*` or `*`."""

    edited: Sequence[str] = ()
    """The tests that a change has touched."""
    only: Sequence[str] = (ALL,)
    """The tests that run, among those that the project's command selects."""
    most_tests: int | None = None
    test_s: float = TEST_S
    observer: Observer | None = None
    """The observer of each test. With one, the Hypothesis tests are left out."""


class Outcome(enum.Enum):
    """The way in which a test has ended."""

    PASSED = enum.auto()
    FAILED = enum.auto()
    SKIPPED = enum.auto()
    INTERRUPTED = enum.auto()


class Planned(NamedTuple):
    """A test that a runner has collected."""

    item: Any
    """An item of pytest or a case of unittest."""
    group: str
    """The file or the module, within which the order of the tests is kept."""
    function: Any

    def is_among(self, names: Sequence[str]) -> bool:
        """Return whether a list in the form of `Wishes` names this test."""
        if not names:
            return False
        if ALL in names:
            return True
        code = getattr(inspect.unwrap(self.function), "__code__", None)
        if code is None:
            return False
        file = os.path.realpath(code.co_filename)
        return f"{file}::{code.co_qualname}" in names or f"{file}::{ALL}" in names


class Schedule:
    """The state of one recording of tests. `install` wraps the package's callables."""

    def __init__(
        self, recorder: Recorder, install: Callable[[], object], until_s: float, wishes: Wishes
    ) -> None:
        self.recorder = recorder
        self.wishes = wishes
        self._install = install
        self._until_s = until_s
        self._folder = os.getcwd()  # noqa: PTH109 - it is only handed back to `os`
        self.half_s = max(self.left_s / 2, 1.0)
        """The time for collecting, and the least time that is then left for running."""
        self.command = ""
        self.has_found_tests = False
        self.outcomes = collections.Counter[Outcome]()
        self.errors = collections.Counter[str]()
        """The number of failed tests with each error."""
        self.load_errors: list[load_errors.LoadError] = []
        """The error of each file that cannot be imported."""
        self.loaded_files = self.uncollected_files = self.late_tests = 0

    @property
    def left_s(self) -> float:
        """The time that the recording has left."""
        return self._until_s - own_time.now_s()

    def begin_collecting(self) -> None:
        """Start to record, because the project's own set-up is done."""
        was_paused = self.recorder.is_paused
        self.recorder.is_paused = True
        if was_paused:
            self._install()
        self.recorder.is_paused = False  # tables of test cases often hold objects

    def in_own_folder(self) -> contextlib.AbstractContextManager[None]:
        """Return the context for the tests' code, whose working directory is writable."""
        return contextlib.chdir(self._folder)

    def wants_file(self, file: str) -> bool:
        """Return whether a file may have a test that is to run."""
        return ALL in self.wishes.only or _has_file(self.wishes.only, file)

    def is_edited_file(self, file: str) -> bool:
        """Return whether a change has touched a test in a file."""
        return _has_file(self.wishes.edited, file)

    def observed(self, test: str) -> contextlib.AbstractContextManager[None]:
        """Return the context in which the test with this ID runs."""
        observer = self.wishes.observer
        return observer(test) if observer else contextlib.nullcontext()

    def test_limit(self) -> contextlib.AbstractContextManager[Limit]:
        """Return the time limit of one test."""
        return limited(min(self.wishes.test_s, max(self.left_s, _LAST_TEST_S)))

    @contextlib.contextmanager
    def shared_limit(self) -> Iterator[Limit]:
        """Limit a set-up that many tests share, which may take as long as a database needs."""
        began_s = own_time.now_s()
        with limited(max(self.left_s, TEST_S)) as limit:
            yield limit
        if own_time.now_s() - began_s > TEST_S and not limit.has_expired:
            self._leave_time_for_tests()

    def _leave_time_for_tests(self) -> None:
        self._until_s = max(self._until_s, own_time.now_s() + self.half_s)

    def in_turns(self, tests: Sequence[Planned]) -> Iterator[tuple[Planned, Planned | None]]:
        """Yield tests, each with the next one or None, so that each file gets some of the time."""
        self.has_found_tests |= bool(tests)
        self.recorder.end_test(stored.TESTS, has_passed=False)
        self._leave_time_for_tests()
        force_seed(0)  # random calls would make the gate's verdict vary
        has_edits = ALL not in self.wishes.edited
        waiting = self._groups(tests)
        while waiting and self.left_s > 0:
            until_s = own_time.now_s() + self.left_s / len(waiting)
            group = waiting.popleft()
            is_last = False
            while not is_last:
                test = group.popleft()
                is_last = not group or own_time.now_s() > until_s
                if is_last and group:
                    waiting.append(group)
                following = next(iter(waiting), None) if is_last else group
                self.recorder.is_in_edited_test = has_edits and test.is_among(self.wishes.edited)
                yield test, following[0] if following else None
        self.late_tests += sum(map(len, waiting))

    def _groups(self, tests: Sequence[Planned]) -> collections.deque[collections.deque[Planned]]:
        """Return the wanted tests in the runner's order, on which their set-up may rely."""
        wanted = [test for test in tests if test.is_among(self.wishes.only)]
        if (most := self.wishes.most_tests) is not None:
            stride = max(len(wanted) // most, 1)  # the sample is spread over all files
            wanted = wanted[::stride][:most]
        # Edited tests must not be left out, and their calls must not be sampled away.
        wanted.sort(key=lambda test: not test.is_among(self.wishes.edited))
        groups = itertools.groupby(wanted, key=lambda test: test.group)
        return collections.deque(collections.deque(group) for _, group in groups)

    def end(self, test: Planned, outcome: Outcome, error: BaseException | None) -> None:
        """Write the calls of a test, and the totals so far in case the next one never ends."""
        has_passed = outcome is Outcome.PASSED
        is_edited = has_passed and test.is_among(self.wishes.edited)
        self.recorder.end_test(stored.EDITED if is_edited else stored.TESTS, has_passed=has_passed)
        self.outcomes[outcome] += 1
        if outcome is Outcome.FAILED and error is not None:
            self.errors[summary(error)] += 1
        self.write_totals(is_complete=False)

    def write_totals(self, *, is_complete: bool) -> None:
        """Write how many tests have run and passed."""
        ran = self.outcomes.total() - self.outcomes[Outcome.SKIPPED]
        totals = stored.Totals(self.command, ran, self.outcomes[Outcome.PASSED], is_complete)
        self.recorder.write(stored.line(totals=totals))


def _has_file(tests: Sequence[str], file: str) -> bool:
    prefix = f"{os.path.realpath(file)}::"
    return any(test.startswith(prefix) for test in tests)
