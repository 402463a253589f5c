"""The process that observes what a suite reaches in its library, for `fuzz coverage`.

Each test is set up once, and runs its explicit examples, a sample of new test cases and its stored
ones. The arguments are a specification file, the `suite_log`, and the index of the first input that
may hang. Whatever an earlier process has begun according to the log is left out.
"""

from __future__ import annotations

import collections
import contextlib
import functools
import importlib.util
import os
import pathlib
import sys
import zlib
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, cast

from fuzzfarm.harness.failures import ownership
from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.analysis import suite_log
from fuzzfarm.harness.workers.analysis.library_tracer import LibraryTracer
from fuzzfarm.harness.workers.analysis.suite_log import SuiteEvent
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.harness.workers.protocol import answers, last_input
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.timing import time_limit
from fuzzfarm.harness.workers.timing.clock import now_s
from fuzzfarm.targets.frontends.pytest.calls import Call
from fuzzfarm.targets.frontends.pytest.distribution import TOOLS, is_local_source, local_modules
from fuzzfarm.targets.frontends.pytest.stored import label_of, test_of
from fuzzfarm.targets.frontends.pytest.suite import TestSuite
from fuzzfarm.targets.frontends.pytest.watcher import Ended
from fuzzfarm.targets.support import hypothesis_setup
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import input_sequences

if TYPE_CHECKING:
    from fuzzfarm.harness.engines.choices.suites.suite_replay import Replays

MAX_DEATHS: Final = 5
"""The number of processes that one test may kill before the rest of its test cases is left out."""


def main(arguments: list[str]) -> int:
    """Observe the suite, and answer once all of its tests have run."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(arguments[0]))
    path = pathlib.Path(arguments[1])
    folder = pathlib.Path(spec.folder)
    log = suite_log.Writer(path)
    earlier = suite_log.read(path)
    tracer = LibraryTracer(log, _may_be_library)
    confinement.begin_loading(spec)
    tracer.start()  # a pytest plugin may import the library
    try:
        loaded = load_job(spec, instrumented=False)
    except FarmError as error:
        answers.write(folder, error)
    else:
        sys.settrace(None)
        _log_library(loaded.adapter, tracer, log)
        confinement.begin_executing(spec, folder)
        last_input.create(folder, 0)
        tests = _Tests(loaded, tracer, log, earlier, spec.deadline_s)
        tests.add_inputs(spec, int(arguments[2]))
        limits.limit_unwatched_memory(loaded.check.memory_mib)
        tests.run()
        limits.lift_memory_limit()
        answers.write(folder, {})
    os._exit(0)  # Python would wait for ever for a thread such as that of a database pool


def _may_be_library(module: str, file: str) -> bool:
    is_tool = module.partition(".")[0] in (*TOOLS, "__main__")
    return not is_tool and not ownership.is_standard(module, file)


def _log_library(suite: TestSuite, tracer: LibraryTracer, log: suite_log.Writer) -> None:
    """Log where the code under test is, and stop observing its dependencies."""
    packages = set(suite.libraries)
    if not packages:
        packages.update(suite.installed(), sys.modules.keys() & local_modules())
        for file, module in [*tracer.modules.items()]:
            if not suite.is_own(file) and is_local_source(file):
                packages.add(module.partition(".")[0])

    def wants(module: str, file: str) -> bool:
        if module.partition(".")[0] in packages:
            return True
        return not suite.libraries and _may_be_library(module, file) and suite.is_own(file)

    tracer.narrow(wants)
    log.add(SuiteEvent.PROJECT, str(suite.root), bool(suite.libraries))
    for name in sorted(packages):
        for location in _locations(name):
            log.add(SuiteEvent.PACKAGE, name, location)
    for test in suite.tests:
        log.add(SuiteEvent.COLLECTED, test)


def _locations(package: str) -> list[str]:
    """Return the folders or the file of a top-level module, without importing it."""
    with contextlib.suppress(ImportError, ValueError):  # an object has taken the module's place
        found = importlib.util.find_spec(package)
        if found is not None and found.submodule_search_locations:
            return list(found.submodule_search_locations)
        if found is not None and found.origin:
            return [found.origin]
    return []


class _Tests:
    """The tests of the suite, with the work that is left for them."""

    def __init__(
        self,
        loaded: Loaded,
        tracer: LibraryTracer,
        log: suite_log.Writer,
        earlier: suite_log.Entries,
        deadline_s: float,
    ) -> None:
        self._deadline_s = deadline_s
        self._suite: TestSuite = loaded.adapter
        self._replays = cast("Replays", loaded.case)
        self._limit_s = 3 * loaded.check.timeout_s
        self._case_limit = contextlib.ExitStack()
        """The time limit of the running test case, which pytest's hooks begin and end."""
        self._tracer = tracer
        self._log = log
        self._earlier = earlier
        self._begun = {*earlier[SuiteEvent.STEP], *earlier[SuiteEvent.INPUT]}
        self._inputs: dict[tuple[str | None, str], list[tuple[int, bytes, float]]] = {}
        """The index, choices and time limit of the stored test cases, by test and label."""

    def add_inputs(self, spec: Spec, first_hang: int) -> None:
        """Read the stored test cases. Those of other suites in the same corpus never run."""
        for index, path in enumerate(spec.inputs):
            try:
                sequence = pathlib.Path(path).read_bytes()
            except FileNotFoundError:  # a run has replaced it with a smaller one
                continue
            limit_s = self._limit_s if index < first_hang else time_limit.HANG_S
            for data in input_sequences.split(sequence):
                if (test_of(data), index) not in self._begun:
                    waiting = self._inputs.setdefault((test_of(data), label_of(data)), [])
                    waiting.append((index, data.partition(b"\0")[2], limit_s))

    def run(self) -> None:
        """Run the tests that no earlier process has finished."""
        finished = {test for test, _ in self._earlier[SuiteEvent.FINISHED]}
        deaths = collections.Counter(test for (test,) in self._earlier[SuiteEvent.STARTED])
        tests = [
            test for test in self._suite.tests if test not in finished and deaths[test] < MAX_DEATHS
        ]
        for test, after in zip(tests, [*tests[1:], None], strict=False):
            if test != tests[0] and self._is_late(test):
                self._log.add(SuiteEvent.FINISHED, test, "did not run within the time budget")
                continue
            self._log.add(SuiteEvent.STARTED, test)
            ended = self._turn(test, after)
            if ended.error is not None:  # a failing explicit example prevents all other test cases
                ended = self._turn(test, after)
            # The code between inner calls may rely on their failures, as under `pytest.raises`.
            if ended.error is not None and self._suite.is_plain(test):
                ended = self._turn(test, after, also_as_usual=True)
            self._log.add(SuiteEvent.FINISHED, test, ended.reason)
        self._suite.close()

    def _turn(self, test: str, after: str | None, *, also_as_usual: bool = False) -> Ended:
        def runs_examples(label: str) -> bool:
            self._tracer.test = test
            self._before_case(self._limit_s)
            return self._begin(test, f"examples {label}") or also_as_usual

        def body(call: Call) -> None:
            self._run_call(test, call)
            self._tracer.test = ""
            if also_as_usual:
                self._before_case(self._limit_s)
                call.run_as_usual()

        self._tracer.start()
        try:
            return self._suite.turn(test, body, after, runs_examples)
        finally:
            self._case_limit.close()
            self._tracer.test = ""

    def _run_call(self, test: str, call: Call) -> None:
        # Hypothesis must not be imported before the job has chosen its version.
        from fuzzfarm.harness.engines.choices.measuring.suite_sample import Sampler

        self._case_limit.close()
        self._tracer.test = test
        if self._begin(test, f"sample {call.label}"):
            hypothesis_setup.pass_over_own_modules()
            sampler = Sampler(
                self._suite.patches,
                functools.partial(self._before_case, self._limit_s),
                functools.partial(self._log.add, SuiteEvent.GENERATED, test),
                functools.partial(self._is_late, test),
            )
            seed = zlib.crc32(ascii((test, call.label)).encode())
            self._attempt(functools.partial(sampler.run, call, seed), self._limit_s)
            if sampler.has_hung:
                self._log.add(SuiteEvent.HUNG, test)
        for index, choices, limit_s in self._inputs.pop((test, call.label), ()):
            if self._is_late(test):
                break
            self._log.add(SuiteEvent.INPUT, test, index)
            if self._attempt(functools.partial(self._replays.replay, call, choices, None), limit_s):
                self._log.add(SuiteEvent.PASSED, test, index)

    def _is_late(self, test: str) -> bool:
        """Return whether the deadline has passed, and if so, log that the test has work left."""
        if now_s() < self._deadline_s:
            return False
        self._log.add(SuiteEvent.LATE, test)
        return True

    def _begin(self, test: str, step: str) -> bool:
        """Return whether a part of a test is still to run, and log that it has begun."""
        if (test, step) in self._begun:
            return False
        self._begun.add((test, step))
        self._log.add(SuiteEvent.STEP, test, step)
        return True

    def _before_case(self, limit_s: float) -> None:
        self._tracer.start()
        self._case_limit.close()
        self._case_limit.enter_context(time_limit.for_one_case(limit_s))

    def _attempt(self, run: Callable[[], object], limit_s: float) -> bool:
        has_passed = False
        with contextlib.suppress(BaseException):  # a failing test case counts towards coverage
            self._before_case(limit_s)
            run()
            has_passed = True
        self._case_limit.close()
        self._tracer.start()
        return has_passed
