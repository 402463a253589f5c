"""Runs a project's own test command in this process, under the recorder.

The command starts in the project's root, so that its paths resolve as usual, and its tests run in
the sandbox's writable folder. Only the loop over the collected tests is replaced.
"""

from __future__ import annotations

import collections
import contextlib
import pathlib
import runpy
import sys
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.programs.recording import commands, load_errors, stored
from fuzzfarm.targets.frontends.pyfunction.programs.recording.commands import Command
from fuzzfarm.targets.frontends.pyfunction.programs.recording.in_pytest import PytestRun
from fuzzfarm.targets.frontends.pyfunction.programs.recording.in_unittest import UnittestHooks
from fuzzfarm.targets.frontends.pyfunction.programs.recording.schedule import (
    Outcome,
    Schedule,
    Wishes,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording.time_limit import limited
from fuzzfarm.targets.frontends.pyfunction.programs.recording.wrappers import Recorder
from fuzzfarm.targets.frontends.pytest import plugin_options
from fuzzfarm.targets.toolkit.harvest.files import text_in

MOST_ERRORS: Final = 3
"""The number of different errors of test files that get a warning each."""


class Suite:
    """One run of the tests. `install` is called once the project's own set-up is done."""

    def __init__(
        self, recorder: Recorder, install: Callable[[], object], until_s: float, wishes: Wishes
    ) -> None:
        self._recorder = recorder
        self._schedule = Schedule(recorder, install, until_s, wishes)
        self._reported: set[str] = set()

    def run(self, candidates: Sequence[Command], root: pathlib.Path) -> None:
        """Try the commands until one finds tests, and write a line for each problem."""
        schedule = self._schedule
        first_errors = None
        for command in candidates:
            schedule.command = str(command)
            schedule.load_errors = []
            schedule.loaded_files = 0
            with contextlib.chdir(root):
                error = self._run(command, root)
            self._recorder.is_paused = True
            if schedule.has_found_tests or schedule.uncollected_files:
                break
            if schedule.load_errors and first_errors is None:
                first_errors = schedule.load_errors, schedule.loaded_files
            elif error is not None and first_errors is None:
                self._report_error(str(command), load_errors.described(error, root))
        if first_errors and not schedule.has_found_tests:
            schedule.load_errors, schedule.loaded_files = first_errors
        self._report_load_errors()
        self._report_tests()

    def _run(self, command: Command, root: pathlib.Path) -> BaseException | None:
        """Run a command, and return the error that has ended it, if any."""
        pytest_run = PytestRun(self._schedule, root)
        sys.argv = [command.program, *command.arguments]
        try:
            if command.program == commands.PYTEST:
                pytest_run.main(command.arguments)
            else:
                self._run_program(command, root, pytest_run)
        except SystemExit as error:
            # A runner also exits with a number if it has found no test.
            if isinstance(error.code, str):
                return error
        except BaseException as error:  # runners, plugins and `conftest.py` are arbitrary code
            return pytest_run.fatal or error
        finally:
            for option in pytest_run.unknown_options:
                advice = plugin_options.with_advice(f"unrecognized arguments: {option}")
                self._report(f"pytest runs without one of its options: {advice}")
        return pytest_run.fatal

    def _run_program(self, command: Command, root: pathlib.Path, pytest_run: PytestRun) -> None:
        """Run a module or a script, which may start unittest or pytest."""
        schedule = self._schedule
        hooks = UnittestHooks(schedule, root, takes_functions=command.program == commands.UNITTEST)
        with contextlib.ExitStack() as stack:
            hooks.install()
            stack.callback(hooks.remove)
            if command.is_script and "pytest" in text_in(root / command.program):
                # pytest runs the cases of unittest itself.
                stack.enter_context(pytest_run.intercepting(on_start=hooks.remove))
            stack.enter_context(limited(max(schedule.left_s, schedule.half_s)))
            if command.is_script:
                script = root / command.program
                if str(script.parent) not in sys.path:
                    sys.path.insert(0, str(script.parent))
                runpy.run_path(str(script), run_name="__main__")
            else:
                runpy.run_module(command.program, run_name="__main__", alter_sys=True)

    def _report(self, problem: str, *, is_fixable: bool = False) -> None:
        """Write a warning. A fix such as an installation changes no test, but needs another try."""
        if problem in self._reported:
            return
        self._reported.add(problem)
        if is_fixable:
            self._recorder.write(stored.line(problem=problem, retry=True))
        else:
            self._recorder.write(stored.line(problem=problem))

    def _report_error(self, subject: str, error: load_errors.LoadError) -> None:
        if error.error not in self._reported:  # the next command often fails in the same way
            self._reported.add(error.error)
            self._report(error.sentence(subject), is_fixable=True)

    def _report_load_errors(self) -> None:
        """Report the most frequent errors of the test files, each with its first location."""
        failures = self._schedule.load_errors
        total = max(self._schedule.loaded_files, len(failures))
        counts = collections.Counter(failure.error for failure in failures)
        others = len(failures)
        for error, count in counts.most_common(MOST_ERRORS):
            first = next(failure for failure in failures if failure.error == error)
            if self._schedule.has_found_tests or len(counts) > 1:
                self._report_error(f"{count} of {total} test files", first)
            else:
                self._report_error("the tests", first)
            others -= count
        if others:
            self._report(f"{others} of {total} test files cannot run because of other errors")

    def _report_tests(self) -> None:
        """Report the tests that have failed or had no time, and write the final totals."""
        schedule = self._schedule
        passed = schedule.outcomes[Outcome.PASSED]
        failed = schedule.outcomes[Outcome.FAILED]
        is_sample = schedule.wishes.most_tests is not None
        if schedule.errors and (failed >= passed or is_sample):
            ((usual, _),) = schedule.errors.most_common(1)
            self._report(
                f"{failed:,} of {failed + passed:,} tests fail in the sandbox ({usual})",
                is_fixable=not passed,
            )
        if names := sorted(self._recorder.unrecorded):
            self._report(
                f"some calls of the edited tests, such as one of {names[0]}, are not compared, "
                "because their objects cannot be made again"
            )
        uncollected = schedule.uncollected_files
        late = schedule.late_tests
        if uncollected and not is_sample:
            self._report(
                f"{uncollected:,} of {uncollected + schedule.loaded_files:,} test files were not "
                "collected for lack of time; see record-seconds"
            )
        if late and not is_sample:
            self._report(f"{late:,} tests were left out for lack of time; see record-seconds")
        is_cut_short = uncollected or late or schedule.outcomes[Outcome.INTERRUPTED]
        schedule.write_totals(is_complete=not is_cut_short)
