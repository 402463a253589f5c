"""The unguided worker for one `Property`, `Machine`, or `Fuzz` check that has a strategy."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, cast

from hypothesis import strategies as st
from hypothesis.errors import HypothesisException

from fuzzfarm.harness.engines.choices.meaning.recording import MeaningRecorder
from fuzzfarm.harness.engines.choices.stored_cases import CaseStore
from fuzzfarm.harness.engines.choices.unguided import calls, cases, rounds
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import hypothesis_tests, remarks, revisions
from fuzzfarm.targets.toolkit.kinds import Fuzz, Machine, Property

if TYPE_CHECKING:
    from fuzzfarm.harness.workers.injection.watch import Detectors


class OfCheck:
    """A runner of the test cases of a `Property` or `Machine`; see `loading.Describer`."""

    def __init__(
        self, check: Property | Machine, subject: object, where: str, detectors: Detectors | None
    ) -> None:
        self._detectors = detectors
        calls.wrap_given()
        machine, former = hypothesis_tests.machines_of(check, subject, where)
        self.call = calls.call_of(hypothesis_tests.public_test_of(check, subject, where, machine))
        self._former = self.call
        if former is not None:
            test = hypothesis_tests.public_test_of(check, subject, where, former)
            self._former = calls.call_of(test)

    def _call_for(self, stored: bytes) -> calls.GivenCall:
        return self._former if revisions.is_former(stored) else self.call

    def run(self, stored: bytes, _subject: object) -> None:
        """Run the test case in `stored`. The test's exceptions propagate."""
        cases.replay_stored(self._call_for(stored), cases.Body(self._detectors), stored, None)

    def describe(self, stored: bytes, emit: Callable[[object], None]) -> None:
        """Run the test case in `stored`, and pass the callback its arguments or steps."""
        call = self._call_for(stored)
        with MeaningRecorder() as recorder:
            recorder.watch(call)
            if recorder.is_rebuilding:
                cases.rebuild(call, cases.Body(self._detectors), emit)
            else:
                cases.replay_stored(call, cases.Body(self._detectors), stored, emit)


def _call_of(spec: Spec, loaded: Loaded) -> calls.GivenCall:
    check = loaded.check
    if isinstance(loaded.case, OfCheck):
        return loaded.case.call
    if isinstance(check, Property | Machine):  # an earlier worker has given up guidance
        return OfCheck(check, loaded.adapter, spec.job, loaded.detectors).call

    def test(value: bytes) -> None:
        loaded.run(value[: check.max_size_bytes], loaded.adapter)

    strategy = loaded.inputs.strategy or ""
    if cast("Fuzz", check).is_generated:
        inputs: Any = hypothesis_tests.strategy_of(strategy, loaded.adapter)
    else:
        inputs = st.binary(max_size=check.max_size_bytes) | hypothesis_tests.strategy_of(strategy)
    decorator = calls.GIVEN(inputs)
    return calls.GivenCall(decorator(test), decorator, (), {})


class CheckWorker:
    """The state of a worker that runs rounds of one check. It never changes the corpus."""

    def __init__(self, context: WorkerContext) -> None:
        spec = context.spec
        channel = context.channel
        loaded = context.loaded
        self._call = _call_of(spec, loaded)
        self._shelf = CaseStore(spec, channel, loaded.check.max_size_bytes)
        self._process = rounds.WorkerState(context)
        self._search = rounds.UnguidedSearch(self._process, takes_bytes=loaded.case is None)

    def fuzz(self) -> None:
        """Fuzz until SIGTERM arrives or `Spec.executions` executions are done."""
        process = self._process
        search = self._search
        signal.signal(signal.SIGTERM, self._leave)
        process.begin()
        self._replay(self._shelf.begin())
        self._replay(item.data for item in self._shelf.first())
        while not process.is_over:
            try:
                search.round(self._call)
            except HypothesisException as error:
                raise FarmError(f"{process.spec.job}: Hypothesis rejects it: {error}") from error
            is_rejected = search.executions >= rounds.MANY and not search.has_tested
            process.untested = {remarks.ALL_REJECTED: search.executions} if is_rejected else {}
            self._replay(item.data for item in self._shelf.portion())
        self._leave()

    def _replay(self, inputs: Iterable[bytes]) -> None:
        for data in inputs:
            if found := self._search.replay(self._call, data):
                self._search.keep(found)

    def _leave(self, *_signal: object) -> None:
        if not self._process.channel.busy:
            self._process.report()
        os._exit(0)
