"""The worker for programs, which learns from the recorded tests before it searches."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import random
import signal
import time
import traceback
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.engines.atheris.corpus_intake import files_in
from fuzzfarm.harness.engines.atheris.worker import AtherisWorker
from fuzzfarm.harness.engines.byte_mutation.loop import ExecutionOutcome, Subject
from fuzzfarm.harness.engines.byte_mutation.scheduler import Strategy
from fuzzfarm.harness.engines.programs.evidence import CallEvidence
from fuzzfarm.harness.engines.programs.model import mixins
from fuzzfarm.harness.engines.programs.model.extension_points import functions_in
from fuzzfarm.harness.engines.programs.ranking import program_doubts
from fuzzfarm.harness.engines.programs.ranking.judge import Standard
from fuzzfarm.harness.engines.programs.search.interruptions import Interrupted
from fuzzfarm.harness.engines.programs.search.rests import Rests
from fuzzfarm.harness.engines.programs.search.session import ProgramSession
from fuzzfarm.harness.engines.programs.search.strategies import CallSearch
from fuzzfarm.harness.workers import confinement, lifecycle, uncaught_errors
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.instrumentation import late_imports, variants
from fuzzfarm.harness.workers.protocol.messages import InternalError, Over
from fuzzfarm.targets.frontends.pyfunction.programs.program import dumps, loads
from fuzzfarm.targets.frontends.pyfunction.programs.recording import stored
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.doubts import HEAD
from fuzzfarm.targets.toolkit.generation.fields import Field
from fuzzfarm.targets.toolkit.oracles import Hang

REPORT_SHARE: Final = 0.05
"""The largest share of the CPU time for the reports that list the callables."""


class ProgramsWorker(AtherisWorker):
    """The state of a worker for a package, a class or a function with arguments of any type."""

    learns_from_replays = True

    def __init__(self, context: WorkerContext) -> None:
        loaded = context.loaded
        self._calls = loaded.adapter.calls
        if context.spec.checks_fix:
            self._narrow_to(files_in(context.spec.seeds))
        self._session = session = self._new_session(context, random.Random(context.spec.seed))
        # Some code keeps what it is given, and a program's arguments are new objects each time.
        judged = dataclasses.replace(loaded, run=self._execute)
        super().__init__(dataclasses.replace(context, loaded=judged, leaks=None))
        session.reporter.recorder = self._executor.recorder
        self._programs = CallSearch(self._search, session, self._calls)
        self._public = {member.name for member in self._calls.targets}
        self._evidence = CallEvidence(self._calls, session, self._channel.send)
        # The gate and `fuzz diff` must keep calling changed code, whose hang may be an old one.
        is_focused = self._calls.is_single or self._spec.deterministic or self._spec.comparison
        hung_inputs = () if is_focused else self._spec.hung_inputs
        self._rests = Rests(map(bytes.fromhex, hung_inputs), self._calls.runner.forget)
        if self._rests:
            self._search.guard(self._rests.guarded)
        confinement.also_on_block(session.blocked)
        self._uncalled: str | None = None
        self._totals: stored.Totals | None = None
        self._is_report_due = False
        self._next_report_s = 0.0
        self._branches()  # the first count is too slow for the handler of SIGTERM

    def _narrow_to(self, witnesses: list[bytes]) -> None:
        """Make the callables that these programs use the only targets."""
        programs = filter(None, map(loads, witnesses))
        names = {step.name for program in programs for step in program.steps}
        members = self._calls.targets
        if self._calls.settings.is_package:  # a step may name a class that inherits its method
            keys = (key for name in sorted(names) for key in (name, f"{name}="))
            members = filter(None, map(self._calls.api.member, keys))
        if used := [member for member in members if member.name in names]:
            self._calls.targets = used

    def _new_session(self, context: WorkerContext, rng: random.Random) -> ProgramSession:
        loaded = context.loaded
        return ProgramSession(
            self._calls, rng, lambda data: loaded.run(data, loaded.adapter), self._failed
        )

    def _execute(self, data: bytes, _subject: object) -> ExecutionOutcome | None:
        try:
            outcome = self._session.execute(data)
            if uncaught_errors.noted and self._session.judge.standard is Standard.PACKAGE:
                return self._failed_elsewhere(data)
            return outcome
        except (Hang, MemoryError, Interrupted):  # it has hit the search itself
            if not data.startswith(HEAD):
                raise
            return ExecutionOutcome.IGNORED
        except Exception as error:
            if isinstance(error, FarmError) or not data.startswith(HEAD):
                raise
            if self._session.blames_inspection(error):
                return ExecutionOutcome.IGNORED
            self._channel.send(InternalError(traceback.format_exc()))
            os._exit(lifecycle.INTERNAL_ERROR)

    def _failed(self, error: BaseException, data: bytes) -> ExecutionOutcome:
        self._executor.recent.clear()  # a failure that needs earlier programs is not worth a report
        return self._executor.failed(error, data)

    def _failed_elsewhere(self, data: bytes) -> ExecutionOutcome:
        """Report the error of a thread or a task, so that it hides no input with evidence."""
        error = uncaught_errors.noted[0]
        uncaught_errors.noted.clear()
        if (program := loads(data)) is not None:
            data = dumps(program_doubts.with_verdict(program, program_doubts.NOT_JUDGED))
        return self._failed(error, data)

    def _subject(self) -> Subject:
        subject = super()._subject()

        def execute(data: bytes) -> ExecutionOutcome | None:
            if self._is_report_due:
                self._report_between_programs()
            if len(data) > subject.max_size:
                return ExecutionOutcome.IGNORED
            return subject.execute(data)

        return dataclasses.replace(subject, execute=execute, split=self._split)

    def _split(self, data: bytes, execute: Callable[[bytes], object]) -> list[Field]:
        return self._programs.split(data, execute)

    def _strategies(self, seeds: list[bytes]) -> list[Strategy]:
        strategies = self._programs.strategies(self._settings.setup(self._search, seeds))
        if self._nearness:
            # An inherited method may reach the change only through the override in one subclass.
            self._session.knowledge.near_classes = [
                kind
                for kind in (member.function for member in self._calls.targets)
                if isinstance(kind, type) and any(map(self._nearness.is_near, functions_in(kind)))
            ]
            return strategies + self._programs.near(self._nearness)
        return strategies

    def _learn(self, recording: stored.Recording) -> None:
        self._programs.learn(recording, runs_all=self._spec.deterministic)

    def _run_first(self, seeds: list[bytes]) -> int:
        self._evidence.begin()
        self._session.interruptions.start()
        file = pathlib.Path(self._spec.recording)
        recording = stored.Recording()
        if file.is_file():
            recording = stored.parse(file.read_bytes().split(b"\n"))
        self._totals = recording.totals
        if self._calls.settings.is_package:
            mixins.leave_out(self._session.knowledge, (call.program for call in recording.calls))
        self._learn(recording)
        free = self._executor.count()
        free += super()._run_first(seeds)
        self._programs.begin()
        self._evidence.update()
        is_left_out = self._session.knowledge.left_out
        if not (self._search.pool.entries or is_left_out) and self._calls.is_single:
            self._programs.require_arguments()
        return free

    def _after_batch(self) -> None:
        self._programs.after_batch()
        super()._after_batch()
        if not self._rests and self._evidence.is_exhausted():
            self._give_up()

    def _give_up(self) -> None:
        """End the job, because nothing is left to call."""
        self.report()
        self._channel.send(Over())
        self._leave(signal.SIGTERM, None)

    def report(self) -> None:
        """Send the statistics of this process, and the new evidence on modules."""
        self._evidence.update()
        self._uncalled = self._evidence.uncalled()
        self._send_progress(self._api(), self._uncalled)

    def _report_on_tick(self) -> None:
        # An outdated "nothing was called" would fail the job if this process were killed.
        self._is_report_due = bool(self._uncalled) or time.process_time() >= self._next_report_s
        self._send_progress(uncalled=self._uncalled)

    def _report_between_programs(self) -> None:
        began_s = time.process_time()
        with late_imports.uncounted():  # the subject may be a module that a report uses
            self.report()
        self._next_report_s = began_s + (time.process_time() - began_s) / REPORT_SHARE
        self._is_report_due = False

    def _branches(self) -> int:
        return variants.total_branches() if self._calls.settings.is_package else 0

    def _is_repeated(self, name: str) -> bool:
        """Return whether a method is also left out in the class for which it is listed."""
        knowledge = self._session.knowledge
        listed = knowledge.target_key(name)
        return listed != name and listed in knowledge.left_out

    def _tests(self) -> dict[str, Any]:
        totals = self._totals
        if totals is None or not totals.ran:
            return {}
        return {"tests": {"command": totals.command, "ran": totals.ran, "passed": totals.passed}}

    def _api(self) -> dict[str, Any] | None:
        if self._calls.is_single:
            return None
        knowledge = self._session.knowledge
        keys = (known.member.key for known in knowledge.callables() if known.is_reached)
        reached = {knowledge.target_key(key).removesuffix("=") for key in keys} & self._public
        left_out = {
            name: reason
            for name, reason in [*knowledge.left_out.items()]
            if not self._is_repeated(name)
        }
        left_out |= self._calls.api.uninspectable
        for module, error in self._calls.api.unimportable.items():
            left_out[module] = f"cannot be imported ({error})"
        return {
            "public": len(self._public),
            "unreached": sorted(self._public - reached - left_out.keys()),
            "left_out": [{"name": name, "reason": left_out[name]} for name in sorted(left_out)],
            "reached": len(reached - left_out.keys()),
            "branches": self._branches(),
            "recorded": knowledge.recorded,
            **self._tests(),
            "properties": sorted(self._session.properties.learned),
        }
