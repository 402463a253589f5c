"""The worker of `fuzz diff`, which runs each of its programs on the base, too."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import random
import signal
import time
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.scheduler import Strategy
from fuzzfarm.harness.engines.programs.differences import comparisons
from fuzzfarm.harness.engines.programs.differences.comparisons import DiffLog, Side
from fuzzfarm.harness.engines.programs.differences.investigation import Investigation
from fuzzfarm.harness.engines.programs.differences.observing import ComparingSession
from fuzzfarm.harness.engines.programs.model.knowledge import EFFECTS
from fuzzfarm.harness.engines.programs.processes import observer
from fuzzfarm.harness.engines.programs.search.recorded_calls import CALL_S
from fuzzfarm.harness.engines.programs.searching import ProgramsWorker
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.targets.frontends.pyfunction.programs.program import dumps
from fuzzfarm.targets.frontends.pyfunction.programs.recording import stored
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.support.errors import FarmError, MissingError

EXPECTED_S: Final = 1.0
"""The effort, before the search, for the calls of edited tests and again for their differences."""
TRACED_EVERY: Final = 4
"""The number of batches for each program that is traced although it has no new coverage."""
TALLY_S: Final = 1.0
"""The wall-clock seconds between two records of the totals."""


class ComparingWorker(ProgramsWorker):
    """The state of a worker that looks for differences instead of failures."""

    def __init__(self, context: WorkerContext) -> None:
        side = json.loads(pathlib.Path(context.spec.comparison, comparisons.BASE).read_bytes())
        # The base has to start now, because the first program forbids subprocesses.
        # It inherits the blocked signal, and so still answers when the group is asked to stop.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        try:
            self._base = observer.start(observer.nested(Side(*side)), os.environ)
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        super().__init__(context)
        assert self._nearness is not None, "a comparison has a focus"
        self._log = DiffLog(context.spec.comparison)
        self._investigation = Investigation(
            self._comparing, self._nearness, self._base, self._log, self._new_crash
        )
        self._batches, self._tallied_s = 0, 0.0
        self._has_reached_limit = False
        self._greet()

    def _new_session(self, context: WorkerContext, rng: random.Random) -> ComparingSession:
        loaded = context.loaded
        self._comparing = ComparingSession(
            self._calls, rng, lambda data: loaded.run(data, loaded.adapter)
        )
        return self._comparing

    def _greet(self) -> None:
        """Wait for the base, and work out which callables have moved."""
        try:
            self._base.answer()
        except FarmError as error:
            raise MissingError(f"the base cannot run: {error}") from None
        for member in self._calls.api.members.values():
            module = getattr(member.function, "__module__", "")
            alias = f"{module}:{getattr(member.function, '__qualname__', '')}"
            if member.owner is None and alias != member.name:
                self._investigation.tally.aliases[member.name] = alias

    def _new_crash(self, error: BaseException, data: bytes) -> str:
        self._failed(error, data)
        return self._executor.recorder.latest or ""

    def _strategies(self, seeds: list[bytes]) -> list[Strategy]:
        looking = self._investigation
        return [
            *super()._strategies(seeds),
            Strategy("edited tests", self._run_edited_calls, 2, 0.3, lambda: looking.expected),
            Strategy("differences", looking.step, 2, 0.3, looking.suspects.has_novel, 0.5),
            Strategy("more examples", looking.step, 0.5, 0.05, lambda: looking.suspects),
        ]

    def _learn(self, recording: stored.Recording) -> None:
        investigation, knowledge = self._investigation, self._session.knowledge
        for name in recording.effects:
            knowledge.leave_out(name, EFFECTS)
        for call in (*recording.calls, *recording.spare):
            if call.origin == stored.EDITED:
                with contextlib.suppress(LookupError):  # the package has changed since
                    program = knowledge.canonical(call.program)
                    for step in program.steps:
                        knowledge.of(step)  # this leaves out a callable that may do damage
                    investigation.edited_calls.setdefault(dumps(program), []).append(call)
        investigation.expected.update(dict.fromkeys(investigation.edited_calls))
        self._run_edited_calls(EXPECTED_S)
        investigation.batches.flush()
        investigation.record_suspects()
        super()._learn(recording)
        # A difference is judged by what the tests pass, which is known only now.
        investigation.step(EXPECTED_S)
        investigation.batches.exchange()

    def _run_edited_calls(self, budget_s: float) -> None:
        expected, until_s = self._investigation.expected, clock.now_s() + budget_s
        while expected and clock.now_s() < until_s:
            data = next(iter(expected))
            with self._session.interruptions.hurried(CALL_S):
                self._search.measure(data)
            expected.pop(data, None)  # it is still there if it could not run

    def _reach_limit(self) -> None:
        """Continue until the end of the batch, because the base has yet to run its programs."""
        self._limit, self._has_reached_limit = -1, True

    def _after_batch(self) -> None:
        if self._has_reached_limit:
            self._investigation.finish()
            self._leave(signal.SIGTERM, None)
        self._batches += 1
        if self._batches % TRACED_EVERY == 0 and self._search.latest:
            with self._session.interruptions.hurried():
                self._investigation.trace(self._search.latest)
        self._investigation.batches.exchange()
        self._investigation.record_suspects()
        self._comparing.ration()
        if time.monotonic() - self._tallied_s > TALLY_S:
            self._tallied_s = time.monotonic()
            self._investigation.record()
        super()._after_batch()

    def _give_up(self) -> None:
        self._investigation.finish()
        super()._give_up()

    def _stop(self, number: int, frame: object) -> None:
        """Use the time until the supervisor kills this process to settle the waiting programs."""
        if self._scheduler is None:  # the initial inputs may take much longer than that
            self._leave(number, frame)
        self._has_reached_limit = self._investigation.is_hurried = True
        self._investigation.record()
        if not self._channel.busy:
            self.report()

    def _leave(self, number: int, frame: object) -> None:
        self._investigation.record()
        super()._leave(number, frame)
