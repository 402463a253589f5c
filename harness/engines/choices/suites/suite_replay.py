"""Replays single test cases of a pytest suite, each by running its test through pytest."""

from __future__ import annotations

import abc
import signal
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from fuzzfarm.harness.engines.choices.meaning.digests import Digester, lines_of, of_test_files
from fuzzfarm.harness.engines.choices.meaning.rebuilding import report_change
from fuzzfarm.harness.engines.choices.meaning.recording import MeaningRecorder
from fuzzfarm.harness.failures.meaning import Meaning, Owner, digest
from fuzzfarm.harness.failures.suite_sources import SuiteSource
from fuzzfarm.harness.workers import stored_values
from fuzzfarm.targets.frontends.pytest.calls import Call
from fuzzfarm.targets.frontends.pytest.stored import choices_of, label_of, test_of
from fuzzfarm.targets.frontends.pytest.suite import TestSuite
from fuzzfarm.targets.frontends.pytest.watcher import Ended
from fuzzfarm.targets.support.stored_choices import bound_of
from fuzzfarm.targets.support.unpatched import unpatched
from fuzzfarm.targets.toolkit import caveats

if TYPE_CHECKING:
    from fuzzfarm.harness.workers.injection.watch import Detectors


class Replays(abc.ABC):
    """A runner of a suite's test cases, with the interface of `cases.Case`.

    It ignores an input that does not name a test of the suite.
    """

    def __init__(self, suite: TestSuite, detectors: Detectors | None) -> None:
        self.detectors = detectors
        self.suite = suite

    @abc.abstractmethod
    def require(self, choices: bytes) -> None:
        """Raise MissingError if the installed Hypothesis cannot replay the test case."""

    @abc.abstractmethod
    def replay(self, call: Call, choices: bytes, emit: Callable[[object], None] | None) -> None:
        """Run a test case of this call, and pass `emit` its decorators and its arguments."""

    @abc.abstractmethod
    def rebuild(
        self, call: Call, choices: bytes, emit: Callable[[object], None], recorder: MeaningRecorder
    ) -> None:
        """Run this call on the stored values that the recorder has."""

    def run(self, stored: bytes, _subject: object) -> None:
        """Run the test case that is serialized in `stored`. The test's exceptions propagate."""
        self._once(stored, None)

    def describe(self, stored: bytes, emit: Callable[[object], None]) -> None:
        """Run the test case in `stored`.

        Pass the callback the decorators that reproduce it in plain Hypothesis, and its arguments or
        steps.
        """
        # The callback writes a file while the test's patches are active.
        self._once(stored, unpatched(emit))

    def _once(self, stored: bytes, emit: Callable[[object], None] | None) -> None:
        test, choices = test_of(stored), stored.partition(b"\0")[2]
        has_parameters = True
        if test is not None:
            test, has_parameters = chosen_variant(self.suite, test)
        if test is not None and self.suite.leaves_out(test):
            caveats.add(caveats.Kind.NOT_SELECTED, test)
            caveats.not_run(f"{test} is not among the selected tests: select it")
            return
        if test is None or test not in self.suite.tests:
            caveats.not_run(f"pytest does not collect {test or 'its test'}: restore the test")
            return
        with MeaningRecorder(self.suite.item(test)) as recorder:
            if choices and not recorder.is_rebuilding:
                self.require(choices)
            if choices_of(stored) is None and bound_of(choices) is None:
                choices = b""
            self._run_test(test, label_of(stored), choices, emit, recorder)
        if not has_parameters:
            report_change("pytest no longer gives it the stored parameters")

    def _run_test(
        self,
        test: str,
        label: str,
        choices: bytes,
        emit: Callable[[object], None] | None,
        recorder: MeaningRecorder,
    ) -> None:
        is_plain = self.suite.is_plain(test)
        raised: BaseException | None = None
        reached = False

        def body(call: Call) -> None:
            nonlocal raised, reached
            if not choices and is_plain and not label:  # the code around the calls failed
                run_unwatched(call)
            elif call.label == label:  # a test case of `just` or `none` has no choices
                reached = True
                if emit is not None:
                    emit(test)
                    if label:
                        emit(f"# for the call of {label} in this test:")
                try:
                    if emit is not None and recorder.is_rebuilding:
                        self.rebuild(call, choices, emit, recorder)
                    else:
                        self.replay(call, choices, emit)
                except BaseException as error:  # pytest must not catch and report it
                    raised = error

        def watch(other: str, state: Any) -> None:
            if other == label:
                recorder.watch(state)
            elif not label:
                recorder.watch(state, has_meaning=False)

        runs_examples = not (choices or label or recorder.is_rebuilding)
        ended = self.suite.turn(test, body, None, lambda _: runs_examples, watch)
        if label and not reached:
            ended = self._after_earlier_calls(test, label, body, watch)
        # The code around an inner call may rely on all the test cases that were not run.
        error = raised or (None if label and ended.in_call else ended.error)
        if error is not None:
            raise error
        if not reached and (ended.reason or choices or label):
            cause = ended.reason or "it no longer makes this call to Hypothesis"
            caveats.not_run(f"{test} did not run ({cause}): let it run")

    def _after_earlier_calls(
        self,
        test: str,
        label: str,
        target: Callable[[Call], None],
        watch: Callable[[str, Any], None],
    ) -> Ended:
        """Run a test that only reaches the call `label` if Hypothesis really runs the earlier ones.

        An earlier call that fails the test is skipped in the next attempt.
        """
        failing: set[str] = set()
        reached = False

        def is_needed(other: str) -> bool:
            return not reached and other != label and other not in failing

        def body(call: Call) -> None:
            nonlocal reached
            if is_needed(call.label):
                run_unwatched(call)
            reached = reached or call.label == label
            target(call)

        while True:
            ended = self.suite.turn(test, body, None, is_needed, watch)
            escaped = ended.calls.escaped(ended.error) if ended.calls else None
            if reached or escaped is None or escaped in failing:
                return ended
            failing.add(escaped)


def run_unwatched(call: Call) -> None:
    """Run Hypothesis's own engine with the watchdog paused, because its many test cases together
    may exceed the time limit for one.
    """
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGVTALRM})
    try:
        call.run_as_usual()
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


# pytest numbers most objects by their position, so an ID such as `case0` may come to mean another.
def chosen_variant(suite: TestSuite, named: str) -> tuple[str, bool]:
    """Return the test for an input that names one, and whether it has the stored parameters."""
    if not stored_values.is_exchanging():
        return named, True
    stored = stored_values.offered().owner or Owner(named)
    test, variants = stored.test, _variants(suite, stored.test)
    if not variants and _variants(suite, named):  # an earlier commit still has the old name
        test, variants = named, _variants(suite, named)
    if stored.parameters:
        own_first = sorted(variants, key=lambda variant: variant != test)
        same = (each for each in own_first if _parameters(suite.item(each)) == stored.parameters)
        test = next(same, test)
    if test not in variants:
        return test, True
    item = suite.item(test)
    now = Owner(test, parameters=_parameters(item), contexts=_contexts(item, len(variants)))
    stored_values.reply(Meaning(owner=now), is_rebuilt=test != named)
    is_same = stored.parameters in ("", now.parameters) or bool(
        {*stored.contexts} & {*now.contexts}
    )
    return test, is_same


def _variants(suite: TestSuite, test: str) -> list[str]:
    file, _, name = test.partition("::")
    function = f"{file}::{name.partition('[')[0]}["
    return [other for other in suite.tests if f"{other}[".startswith(function)]


def _parameters(item: Any, *, is_code: bool = False) -> str:
    if not hasattr(item, "callspec"):
        return ""
    parameters = item.callspec.params
    return Digester(is_code=is_code).of([parameters[name] for name in sorted(parameters)])


def _contexts(item: Any, count: int) -> tuple[str, ...]:
    """Return digests of the code that makes the parameters, whose content a fix may change."""
    if not hasattr(item, "callspec"):
        return ()
    texts = [of_test_files(item.module.__name__)]
    name = item.nodeid.partition("::")[2].partition("[")[0]
    if marks := SuiteSource("".join(lines_of(str(item.path)))).digest_of_parameters(name):
        texts.append(marks + _parameters(item, is_code=True))
    return tuple(digest(f"{count} {text}") for text in texts)
