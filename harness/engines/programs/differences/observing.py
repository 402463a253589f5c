"""Runs a worker's programs, and notes what a caller sees of each."""

from __future__ import annotations

import collections
import contextlib
import random
import time
from collections.abc import Callable, Iterator
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.loop import ExecutionOutcome
from fuzzfarm.harness.engines.programs.differences.batches import Executed
from fuzzfarm.harness.engines.programs.search.interruptions import SLOW_S, Interrupted
from fuzzfarm.harness.engines.programs.search.session import ProgramSession
from fuzzfarm.targets.frontends.pyfunction.programs import outcomes
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import Observer
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program, dumps
from fuzzfarm.targets.frontends.pyfunction.programs.recording.encoding import with_literals
from fuzzfarm.targets.frontends.pyfunction.programs.subject import Calls
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.toolkit.oracles import Hang

SMALL_BYTES: Final = 400
COSTLY_S, COSTLY_SHARE = 0.4, 0.01
"""The effort after which a callable pauses that is slow even for small programs, and its share."""


class ComparingSession(ProgramSession):
    """A session that checks no properties and reports no failures, which the base may share."""

    def __init__(self, calls: Calls, rng: random.Random, run: Callable[[bytes], object]) -> None:
        super().__init__(calls, rng, self._observed, lambda *_: ExecutionOutcome.REJECTED)
        self._plain, calls.runner.checks_properties = run, False
        self.knowledge.overrides_methods = True
        self._observer = Observer(calls.runner, calls.settings.own)
        self._costly: dict[str, float] = collections.defaultdict(float)
        self._was_quick = False
        self.latest: Executed | None = None
        self.raised: BaseException | None = None
        """The error of the latest program, unless that was a rejection."""
        self.queue: Callable[[Executed], object] = lambda _: None

    def _attempt(self, data: bytes) -> BaseException | None:
        began_s = time.thread_time()
        self._was_quick = False
        error = super()._attempt(data)
        # The timer can also interrupt the noting of a slow call, which may never be made again.
        if isinstance(error, Interrupted) and self.latest is None and not self._was_quick:
            self.raised = error
            self._note(data, time.thread_time() - began_s)
        return error

    def _observed(self, data: bytes) -> None:
        began_s, self.latest, self.raised = time.thread_time(), None, None
        try:
            with self._observer.watching():
                self._plain(data)
        except BaseException as error:
            self.raised = error
            raise
        finally:
            # Copying a result runs the package's code, so the timer must still be able to end it.
            self._note(data, time.thread_time() - began_s)

    def _note(self, data: bytes, cpu_s: float) -> None:
        """Queue the outcome of the program that has just run."""
        program = self._runner.program
        if program is None:
            return
        if isinstance(self.raised, Interrupted | Hang):  # it may have been asleep
            cpu_s = max(cpu_s, SLOW_S)
        self._was_quick = cpu_s <= outcomes.SLOW_S
        outcome = self._observer.outcome(self.raised, cpu_s)
        if outcome.status != outcomes.UNFIT:
            executed = Executed(data, program.steps[outcome.step].name, outcome)
            self.queue(executed)
            self.latest = executed
        if not self._was_quick and len(data) < SMALL_BYTES and self.raised is None:
            self._costly[program.steps[outcome.step].name] += cpu_s

    def ration(self) -> None:
        """Pause the callables that are slow by design, such as a password hash, or resume them."""
        for name, spent_s in self._costly.items():
            if spent_s > COSTLY_S + COSTLY_SHARE * clock.now_s():
                self._runner.forbidden.add(name)
            elif name not in self.knowledge.left_out:
                self._runner.forbidden.discard(name)

    @contextlib.contextmanager
    def unrationed(self) -> Iterator[None]:
        """Resume the paused callables in a block. The change may be what has made them slow."""
        paused = (self._costly.keys() & self._runner.forbidden) - self.knowledge.left_out.keys()
        self._runner.forbidden -= paused
        try:
            yield
        finally:
            self._runner.forbidden |= paused

    def _is_wanted(self, prop: object) -> bool:
        del prop
        return False

    def _failed(self, error: BaseException) -> ExecutionOutcome:
        del error
        return ExecutionOutcome.REJECTED

    def plain(self) -> Program:
        """Return the latest program with literals in place of plain results."""
        return with_literals(self._runner.program or Program([]), self._runner.results)

    def stored(self, program: Program) -> bytes:
        """Return a program with the ways in which its results were completed."""
        lazy, names = self._runner.lazy, {step.name for step in program.steps}
        return dumps(
            Program(program.steps, lazy={name: lazy[name] for name in lazy if name in names})
        )
