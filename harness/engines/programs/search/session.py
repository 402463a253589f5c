"""Runs a worker's programs, learns from their outcomes, and passes their failures on."""

from __future__ import annotations

import collections
import functools
import random
from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.loop import ExecutionOutcome
from fuzzfarm.harness.engines.programs.model import screening
from fuzzfarm.harness.engines.programs.model.knowledge import (
    EFFECTS,
    WAITS,
    Knowledge,
    KnownProgram,
)
from fuzzfarm.harness.engines.programs.model.learning import Properties
from fuzzfarm.harness.engines.programs.model.sites import is_large_number
from fuzzfarm.harness.engines.programs.ranking.judge import Judge, Standard
from fuzzfarm.harness.engines.programs.rules import Rank, Rule, RuleVerdict
from fuzzfarm.harness.engines.programs.search import waiting
from fuzzfarm.harness.engines.programs.search.interruptions import Interrupted, Interruptions
from fuzzfarm.harness.engines.programs.search.reduction import JudgedProgram, Reducer, usual_values
from fuzzfarm.harness.engines.programs.search.reporting import Reporter
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    Path,
    Program,
    Property,
    Step,
    Value,
    dumps,
)
from fuzzfarm.targets.frontends.pyfunction.programs.subject import Calls
from fuzzfarm.targets.frontends.pyfunction.programs.user_code import lasting_type
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.doubts import HEAD
from fuzzfarm.targets.toolkit.oracles import Hang

MANY_FAILURES: Final = 32
"""The number of calls after which one would have had arguments of the right types."""
SAMPLED: Final = 23
"""The number of programs that return, for each one that is kept as evidence for properties."""


class ProgramSession:
    """The executions of one worker.

    `run` executes a stored input, and `report` records an error for a stored input.
    """

    def __init__(
        self,
        calls: Calls,
        rng: random.Random,
        run: Callable[[bytes], object],
        report: Callable[[BaseException, bytes], ExecutionOutcome],
    ) -> None:
        self._calls = calls
        self._runner = calls.runner
        self._run = run
        self.knowledge = knowledge = Knowledge(calls, rng)
        self.properties = Properties(knowledge, self._is_wanted)
        self.interruptions = Interruptions(calls.runner, may_wait=calls.is_single)
        self.interruptions.on_wait = self._waited
        standard = Standard.PACKAGE if calls.settings.is_package else Standard.NAMED
        self.judge = Judge(knowledge, self.properties, calls.runner, standard)
        reducer = Reducer(calls.runner, knowledge, self.interruptions, self.attempt, self.judged)
        self.reporter = Reporter(reducer, self.judge, report)
        self.is_from_change: Callable[[BaseException], bool] = lambda _: False
        """A function that returns whether an error has passed a changed statement."""
        self._targets = {known.member.key for known in knowledge.targets}
        self._returned = 0
        self._waiting: set[str] = set()
        """The callables to leave out after this program. A handler has no time for that."""
        self.called: collections.Counter[str] = collections.Counter()
        """The number of programs' steps that were really called, by `Knowledge.target_key`."""
        self._target_key = functools.cache(knowledge.target_key)
        self.is_learning = False
        """Whether the programs come from the tests, so that their errors are no failures."""
        self.error: BaseException | None = None
        """The error of the latest program while `is_learning`."""

    def _is_wanted(self, prop: Property) -> bool:
        settings = self._calls.settings
        names = (name.strip(".?") for name in (prop.subject, *prop.partners))
        is_selected = settings.is_package or not self._targets.isdisjoint(names)
        if not is_selected or self._calls.signature is not None:
            return False
        # Whoever rejects a round trip does not want its weaker forms either.
        kinds = properties.OF_WRITERS if prop.kind in properties.OF_WRITERS else (prop.kind,)
        labels = {properties.label(prop._replace(kind=kind)) for kind in kinds}
        return labels.isdisjoint(settings.false_properties)

    def sample(self) -> KnownProgram | None:
        """Return the latest program with the types of its results."""
        program = self._runner.program
        results = self._runner.results
        if program is None:
            return None
        return KnownProgram(
            program, [lasting_type(result) for result in results[: len(program.steps)]]
        )

    def blocked(self) -> None:
        """Leave out the callable that is running, because the sandbox has blocked it."""
        if step := self._runner.current():
            self.knowledge.leave_out(step.name, EFFECTS)

    def blames_inspection(self, error: Exception) -> bool:
        """Leave out the latest callable if the package raised an error while it was looked at."""
        steps = self._runner.steps[: len(self._runner.results) + 1]
        if not (steps and any(self._runner.own_frames(error))):
            return False
        with self.knowledge.inspecting(steps[-1].name):
            raise error
        return True

    def execute(self, data: bytes) -> ExecutionOutcome | None:
        """Execute an input. Only an old kind of input, or a FarmError, makes this raise."""
        runner = self._runner
        runner.forget()
        self.error = None
        if not data.startswith(HEAD):
            if data.strip():
                self._run(data)
            return ExecutionOutcome.IGNORED
        error = self._attempt(data)
        if type(error) is TypeError and (sample := self.sample()):
            self.knowledge.notice_type_error(sample, error)
        if runner.program is not None:
            has_raised = error is not None or runner.rejection is not None
            for step in runner.steps[: len(runner.results) + has_raised]:
                self.called[self._target_key(step.key)] += 1
        if isinstance(error, Interrupted | Hang | MemoryError) and (sample := self.sample()):
            self.knowledge.of(runner.current() or sample.program.steps[-1]).stalls += 1
            for place in self.knowledge.places(sample):
                place.site.is_size |= is_large_number(place.value)
        if runner.program is None or isinstance(error, Interrupted):
            return ExecutionOutcome.IGNORED
        if self.is_learning:
            self.error = error
        elif error is not None:
            return self._failed(error)
        return self._learn_outcome(runner.program, error)

    def _learn_outcome(
        self, program: Program, error: BaseException | None
    ) -> ExecutionOutcome | None:
        """Note what the latest program has reached, and return None if it is worth keeping."""
        runner = self._runner
        if runner.has_finished:
            self._returned += 1
            self.knowledge.of(program.steps[-1]).is_reached = True
            if self._returned % SAMPLED == 0 and (sample := self.sample()) and not self.is_learning:
                self.knowledge.notice(sample, is_generated=True)
            return None
        if runner.rejection is None or error is not None:
            return ExecutionOutcome.REJECTED
        known = self.knowledge.of(runner.steps[len(runner.results)])
        known.is_reached = True
        known.rejects_with.update(base.__name__ for base in type(runner.error).__mro__)
        if known.member.key in self._targets:
            remarks.reject(runner.rejection)
        return None if len(runner.results) == len(runner.steps) - 1 else ExecutionOutcome.REJECTED

    def holds(
        self, program: Program, execute: Callable[[bytes], object] | None = None
    ) -> bool | None:
        """Run a program while learning. Return whether its property holds, or None if unknown."""
        (execute or self.execute)(dumps(program))
        error = self.error
        is_of_object = program.prop and program.prop.kind in properties.OF_OBJECTS
        # Only these properties reach the methods with which an object is copied or pickled.
        if error and is_of_object and self.is_from_change(error):
            self.report_recorded(error)
        has_run = self._runner.program and len(self._runner.results) >= len(program.steps)
        if error and has_run:
            return False
        return self._runner.has_finished or None

    def attempt(self, program: Program) -> BaseException | None:
        """Run a program without learning from it, and return its error unless it is a rejection."""
        self._runner.forget()
        return self._attempt(dumps(program))

    def _attempt(self, data: bytes) -> BaseException | None:
        try:
            self.interruptions.begin()
            try:
                self._run(data)
            finally:
                self.interruptions.end()
        except FarmError:
            raise
        except BaseException as error:  # every other error is judged
            if not self._calls.is_single and waiting.wanted_input(error):
                self._waited()
                return Interrupted(is_idle=True)
            # The code may have turned the interruption into another error.
            return Interrupted(is_idle=True) if self.interruptions.has_waited else error
        finally:
            while self._waiting:
                self.knowledge.leave_out(self._waiting.pop(), WAITS)
        return Interrupted(is_idle=True) if self.interruptions.has_waited else None

    def _waited(self) -> None:
        """Note the step that waits, or an earlier one that has kept a lock."""
        steps = self._runner.steps[: len(self._runner.results) + 1]
        if self._runner.current():
            members = filter(None, (self._calls.api.member(step.key) for step in steps))
            holders = (member.name for member in members if screening.keeps_lock(member))
            self._waiting.add(next(holders, steps[-1].name))

    def judged(self, error: BaseException) -> JudgedProgram:
        """Return the part of the latest program that has failed, with its verdict."""
        program, kinds = self.sample() or KnownProgram(Program([]), [])
        if len(kinds) < len(program.steps):
            program = Program(program.steps[: len(kinds) + 1])
        elif program.prop and (
            learned := self.properties.learned.get(properties.label(program.prop))
        ):
            program = Program(
                program.steps, program.prop._replace(evidence=learned.evidence, cause="")
            )
        sample = KnownProgram(program, kinds)
        if not (sample.has_finished or self._is_selected(program.steps[-1], error)):
            return JudgedProgram(sample, error, RuleVerdict.of(Rule.NOT_SELECTED.reason()))
        verdict = self.judge.of_failure(sample, error)
        if verdict.rank is Rank.REJECTED and self._always_fails(program, error):
            verdict = RuleVerdict.of(Rule.UNKNOWN_TYPE.reason(name=program.steps[-1].attribute))
        return JudgedProgram(sample, error, verdict)

    def _is_selected(self, step: Step, error: BaseException) -> bool:
        if step.name in self.knowledge.left_out:
            return False
        is_target = self._calls.settings.is_package or step.key.rstrip("()") in self._targets
        return is_target or self.is_from_change(error)

    def _always_fails(self, program: Program, error: BaseException) -> bool:
        """Return whether a defect in changed code may be why no valid arguments are known."""
        if program.prop or self.knowledge.of(program.steps[-1]).returns:
            return False
        is_defect = isinstance(error, AssertionError | NameError) and self.is_from_change(error)
        return is_defect and self.reporter.occurrences(error) >= MANY_FAILURES

    def _failed(self, error: BaseException) -> ExecutionOutcome:
        return self.reporter.failed(error, is_from_change=self.is_from_change(error))

    def report_recorded(self, error: BaseException) -> None:
        """Report the failure of the recorded call that has just run, unless it is a known one."""
        self.reporter.failed_as_recorded(error)

    def usual(self, program: Program, path: Path) -> list[Value]:
        """Return the values that the tests pass at a position."""
        return usual_values(self.knowledge, program, path)
