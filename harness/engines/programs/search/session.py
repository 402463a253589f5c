"""Runs a worker's programs, and turns their failures into small, ranked reports."""

from __future__ import annotations

import collections
import dataclasses
import random
from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.engines.programs.model.causes import (
    MOST_CAUSES,
    OTHER_CAUSE,
    Cause,
    cause_of,
    described,
)
from fuzzfarm.harness.engines.programs.model.knowledge import EFFECTS, WAITS, Knowledge, Sample
from fuzzfarm.harness.engines.programs.model.learning import Properties
from fuzzfarm.harness.engines.programs.model.sites import is_container, is_large_number
from fuzzfarm.harness.engines.programs.ranking.doubts import FAILS, Judge
from fuzzfarm.harness.engines.programs.ranking.preconditions import Preconditions
from fuzzfarm.harness.engines.programs.ranking.ranks import GUESSES, REJECTED, rank
from fuzzfarm.harness.engines.programs.search.interruptions import Interrupted, Interruptions
from fuzzfarm.harness.failures.failure import Hang
from fuzzfarm.harness.search.loop import Outcome
from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    Path,
    Program,
    Property,
    Value,
    dumps,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording.encoding import with_literals
from fuzzfarm.targets.frontends.pyfunction.programs.shrinking import Shrinker
from fuzzfarm.targets.frontends.pyfunction.programs.subject import Calls
from fuzzfarm.targets.support.effort import Account, clock
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.doubts import HEAD
from fuzzfarm.targets.toolkit.oracles import Violation

SHRINK_S, SHRINK_SHARE, CANDIDATE_S = 0.5, 0.1, 1e-4
"""The effort for shrinking one failure, the share for further tries, and one try's counted work."""
FREE_TRIES: Final = 2
"""The number of times that a failure is shrunk even if that exceeds the share."""
MOST_POSSIBLE, MOST_GUESSED = 50, 12
"""The numbers of possible bugs that one worker reports, each of which costs replays.

The second is for calls of which nothing shows how they are meant to be made.
"""
UNPREPARED: Final = "a test makes such a call, but may prepare more for it"
MANY_FAILURES: Final = 32
"""The number of calls after which one would have had arguments of the right types."""
SAMPLED: Final = 23
"""The number of programs that return, for each one that is kept as evidence for properties."""


@dataclasses.dataclass(slots=True)
class _Seen:
    """The occurrences of one failure."""

    count: int = 0
    tries: int = 0
    reported: int = rank(REJECTED)
    """The rank of the best report."""
    causes: list[Cause] = dataclasses.field(default_factory=list)
    """For a property, the causes of the violations that have been looked at."""
    others: int = 0
    """The number of reports for further causes."""


class Session:
    """The executions of one worker.

    `run` executes a stored input, and `report` records an error for a stored input.
    """

    def __init__(
        self,
        calls: Calls,
        rng: random.Random,
        run: Callable[[bytes], object],
        report: Callable[[BaseException, bytes], Outcome],
    ) -> None:
        self._calls, self._runner, self._run, self._report = calls, calls.runner, run, report
        self.knowledge = knowledge = Knowledge(calls, rng)
        self.properties = Properties(knowledge, self._is_wanted)
        self.interruptions = Interruptions(calls.runner, may_wait=calls.is_single)
        self.judge = Judge(knowledge, calls.runner, is_package=calls.settings.is_package)
        self.preconditions: Preconditions | None = None
        """The rules for a whole package, unless the search is about a change."""
        self.is_from_change: Callable[[BaseException], bool] = lambda _: False
        """A function that returns whether an error has passed a changed statement."""
        self._targets = {it.member.key for it in knowledge.targets}
        self._seen: dict[object, _Seen] = {}
        self._shrinking = Account("shrinking", credit_s=2.0)
        self._possible: collections.Counter[bool] = collections.Counter()
        self._returned = 0
        self.called: collections.Counter[str] = collections.Counter()
        """The number of programs' steps that were really called, by `Step.key`."""
        self.is_learning = False
        """Whether the programs come from the tests, so that their errors are no failures."""
        self.error: BaseException | None = None
        """The error of the latest program while `is_learning`."""

    def _is_wanted(self, prop: Property) -> bool:
        settings, names = self._calls.settings, (prop.subject, *prop.partners)
        is_own = settings.is_package or any(it.strip(".?") in self._targets for it in names)
        kinds = properties.OF_WRITERS if prop.kind in properties.OF_WRITERS else (prop.kind,)
        labels = {properties.label(prop._replace(kind=it)) for it in kinds}
        return (
            is_own
            and self._calls.signature is None
            and labels.isdisjoint(settings.false_properties)
        )

    def sample(self) -> Sample | None:
        """Return the latest program with the types of its results."""
        program, results = self._runner.program, self._runner.results
        return program and Sample(program, [type(it) for it in results[: len(program.steps)]])

    def blocked(self) -> None:
        """Leave out the callable that is running, because the sandbox has blocked it."""
        if step := self._runner.current():
            self.knowledge.leave_out(step.name, EFFECTS)

    def execute(self, data: bytes) -> Outcome | None:
        """Execute an input. Only an old kind of input, or a FarmError, makes this raise."""
        runner = self._runner
        runner.forget()
        self.error = None
        if not data.startswith(HEAD):
            self._run(data) if data.strip() else None
            return Outcome.IGNORED
        error = self._attempt(data)
        if runner.program is not None:
            has_raised = error is not None or runner.rejection is not None
            for step in runner.steps[: len(runner.results) + has_raised]:
                self.called[step.key] += 1
        if isinstance(error, Interrupted | Hang | MemoryError) and (sample := self.sample()):
            self.knowledge.of(runner.current() or sample.program.steps[-1]).stalls += 1
            for place in self.knowledge.places(sample):
                place.site.is_size |= is_large_number(place.value)
        if runner.program is None or isinstance(error, Interrupted):
            return Outcome.IGNORED
        if self.is_learning:
            self.error = error
        elif error is not None:
            return self._failed(error)
        if runner.has_finished:
            self._returned += 1
            self.knowledge.of(runner.program.steps[-1]).is_reached = True
            if self._returned % SAMPLED == 0 and (sample := self.sample()) and not self.is_learning:
                self.knowledge.notice(sample, is_generated=True)
            return None
        if runner.rejection is None or error is not None:
            return Outcome.REJECTED
        known = self.knowledge.of(runner.steps[len(runner.results)])
        known.is_reached = True
        known.rejects_with.update(it.__name__ for it in type(runner.error).__mro__)
        if known.member.key in self._targets:
            remarks.reject(runner.rejection)
        return None if len(runner.results) == len(runner.steps) - 1 else Outcome.REJECTED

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
        return False if error and has_run else self._runner.has_finished or None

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
            if (
                isinstance(error, Interrupted)
                and error.is_idle
                and (step := self._runner.current())
            ):
                self.knowledge.leave_out(step.name, WAITS)
            return error
        return None

    def _key(self, error: BaseException) -> object:
        if isinstance(error, Violation):
            prop = self._runner.program and self._runner.program.prop
            return properties.family(prop) if prop else error.oracle
        entry = rejections.innermost(error)
        own = [it.f_code for it in self._runner.own_frames(error)][-1:]
        is_anywhere = isinstance(error, RecursionError | Hang | MemoryError)
        return (
            (type(error), *own)
            if is_anywhere
            else (type(error), *own, entry.tb_frame.f_code, entry.tb_lineno)
        )

    def _judged(self, error: BaseException) -> tuple[Program, str]:
        """Return the part of the latest program that has failed, and the doubt about that."""
        program, kinds = self.sample() or Sample(Program([]), [])
        if len(kinds) < len(program.steps):
            program = Program(program.steps[: len(kinds) + 1])
            step = program.steps[-1]
            is_target = self._calls.settings.is_package or step.key in self._targets
            if (
                not (is_target or self.is_from_change(error))
                or step.name in self.knowledge.left_out
            ):
                return program, REJECTED
        doubt = self.judge.doubt(Sample(program, kinds), error)
        if doubt == REJECTED and self._always_fails(program, error):
            doubt = "no call with any arguments has returned"
        unprepared = self.knowledge.of(program.steps[-1]).unprepared
        if type(error).__name__ in unprepared and not isinstance(error, Violation):
            doubt = doubt or UNPREPARED
        if program.prop is None or doubt == REJECTED:
            return program, doubt
        if (learned := self.properties.learned.get(properties.label(program.prop))) is None:
            return program, REJECTED
        program = program._replace(prop=program.prop._replace(evidence=learned.evidence, cause=""))
        return program, doubt or self.properties.doubt(program, learned)

    def _always_fails(self, program: Program, error: BaseException) -> bool:
        """Return whether a defect in changed code may be why no valid arguments are known."""
        if not isinstance(error, AssertionError | NameError) or not self.is_from_change(error):
            return False
        count = self._seen.get(self._key(error), _Seen()).count
        return count >= MANY_FAILURES and not self.knowledge.of(program.steps[-1]).returns

    def _failed(self, error: BaseException) -> Outcome:
        seen = self._seen.setdefault(key := self._key(error), _Seen())
        seen.count += 1
        if seen.causes and (outcome := self._of_other_cause(seen, error, key)):
            return outcome
        if not seen.reported:
            return Outcome.REPEAT
        # Most such failures are a wrong type, and judging each would take much of the time.
        if seen.count > 64 and seen.count % 8:
            return Outcome.REPEAT
        error = self._with_literals(error, key)
        if self._runner.has_finished or isinstance(error, Interrupted) or self._key(error) != key:
            return Outcome.IGNORED
        program, doubt = self._judged(error)
        is_better = rank(doubt) < seen.reported
        is_better &= seen.tries < FREE_TRIES or self._shrinking.left_s(SHRINK_SHARE) > 0
        if not doubt and not is_better:
            return Outcome.REPEAT
        is_due = seen.count >= 2**seen.tries and self._shrinking.left_s(SHRINK_SHARE) > 0
        if (is_better or is_due) and not isinstance(error, Hang | MemoryError):
            # An unusual value may have nothing to do with the failure.
            seen.tries += 1
            program, doubt, error = self._shrunk(program, doubt, error, key)
        precondition = ""
        if not (doubt or program.prop or isinstance(error, Hang | MemoryError | Violation)):
            doubt = self.judge.of_text(program, error, self._answer)
            if not doubt and self.preconditions is not None:
                doubt = precondition = self.preconditions.doubt(program, error)
        # Such a failure has ordinary input, so the weaker possible bugs must not crowd it out.
        is_owed = precondition or self.is_from_change(error)
        if rank(doubt) >= seen.reported or not (is_owed or self._has_room(doubt)):
            return Outcome.REPEAT if seen.reported < rank(REJECTED) else Outcome.REJECTED
        seen.reported = rank(doubt)
        if (
            program.prop
            and program.prop.kind not in properties.OF_OBJECTS
            and isinstance(error, Violation)
        ):
            seen.causes.append(cause_of(Sample(program, []), self.knowledge))
        return self._reported(program._replace(doubt=doubt), error)

    def report_recorded(self, error: BaseException) -> None:
        """Report the failure of the recorded call that has just run, unless it is a known one.

        The rules for generated arguments do not apply. A shrunk call might fail on the base, too.
        """
        runner, seen = self._runner, self._seen.setdefault(self._key(error), _Seen())
        program = Program(runner.steps[: len(runner.results) + 1], doubt=UNPREPARED)
        if runner.program and runner.program.prop:
            program = runner.program._replace(doubt="the object need not support this operation")
        is_left_out = program.steps[-1].name in self.knowledge.left_out
        if rank(UNPREPARED) < seen.reported and not is_left_out:
            seen.reported = rank(UNPREPARED)
            self._reported(program, error)

    def _of_other_cause(self, seen: _Seen, error: BaseException, key: object) -> Outcome | None:
        """Report a violation that is unlike the earlier ones. Return None if it outranks them."""
        program, doubt = self._judged(error)
        if rank(doubt) < seen.reported:
            return None

        def is_known(program: Program) -> bool:
            cause = cause_of(Sample(program, []), self.knowledge)
            return any(it <= cause if it else not cause for it in seen.causes)

        has_room = seen.others < MOST_CAUSES and self._shrinking.left_s(SHRINK_SHARE) > 0
        if doubt.startswith((REJECTED, *GUESSES)) or not has_room or is_known(program):
            return Outcome.REPEAT
        program, doubt, error = self._shrunk(program, doubt, error, key)
        if rank(doubt) < seen.reported:
            self._attempt(dumps(program))
            return None
        if is_known(program) or program.prop is None:
            return Outcome.REPEAT
        seen.causes.append(cause := cause_of(Sample(program, []), self.knowledge))
        seen.others += 1
        prop = program.prop._replace(cause=described(cause) or "other values")
        program = program._replace(prop=prop, doubt=doubt or OTHER_CAUSE)
        again = self._attempt(dumps(program))
        return self._reported(program, again) if isinstance(again, Violation) else Outcome.REPEAT

    def _reported(self, program: Program, error: BaseException) -> Outcome:
        self.knowledge.of(program.steps[-1]).is_reached = True
        names = {it.name for it in program.steps}
        lazy = {name: way for name, way in self._runner.lazy.items() if name in names}
        return self._report(error, dumps(program._replace(lazy=lazy)))

    def _has_room(self, doubt: str) -> bool:
        is_guess = doubt.startswith(GUESSES)
        self._possible[is_guess] += bool(doubt)
        return not doubt or self._possible[is_guess] <= (
            MOST_GUESSED if is_guess else MOST_POSSIBLE
        )

    def _answer(self, program: Program) -> str:
        """Run a program, and return the rule of its rejection, "" if it returns, or `FAILS`."""
        with self.interruptions.hurried():
            error = self._attempt(dumps(program))
        rejection = self._runner.rejection
        return FAILS if error else rejection.rule if rejection else ""

    def fails(self, program: Program) -> bool | None:
        """Return whether a program's last call fails, or None if that says nothing about it."""
        clock.add(CANDIDATE_S)
        self._runner.forget()
        with self.interruptions.hurried():
            error = self._attempt(dumps(program))
        sample = self.sample()
        if sample is None or len(sample.kinds) < len(program.steps) - 1:
            return None
        is_unusual = isinstance(error, Interrupted) or self.judge.of_input(sample)
        return None if is_unusual else error is not None

    def _with_literals(self, error: BaseException, key: object) -> BaseException:
        """Run the latest program with literals in place of plain results, which can be judged."""
        runner, program = self._runner, self._runner.program or Program([])
        is_before_property = program.prop and not runner.has_obligation and runner.current()
        part = Program(runner.steps[: len(runner.results) + 1]) if is_before_property else program
        plain = with_literals(part, runner.results)
        if plain is program or isinstance(error, Hang | MemoryError):
            return error
        again = self._attempt(dumps(plain))
        return (
            again if again and self._key(again) == key else self._attempt(dumps(program)) or error
        )

    def _shrunk(
        self, program: Program, doubt: str, error: BaseException, key: object
    ) -> tuple[Program, str, BaseException]:
        best, began_s = (program, doubt, error), clock.now_s()

        def accepts(candidate: Program) -> bool:
            nonlocal best
            if clock.now_s() - began_s > SHRINK_S / 6 ** rank(best[1]):
                raise TimeoutError
            clock.add(CANDIDATE_S)
            self._runner.forget()
            again = self._attempt(dumps(candidate))
            if again is None or isinstance(again, Interrupted) or self._key(again) != key:
                return False
            part, reason = self._judged(again)
            if rank(reason) > rank(best[1]) or len(part.steps) < len(candidate.steps):
                return False
            best = part, reason, again
            return True

        with self.interruptions.hurried():
            any(map(accepts, self.knowledge.with_base_classes(program)))
            Shrinker(best[0], accepts, self.usual).run()
        self._shrinking.spent_s += clock.now_s() - began_s
        return best

    def usual(self, program: Program, path: Path) -> list[Value]:
        """Return the values that the tests pass at a position."""
        known = self.knowledge.of(program.steps[path[0]])
        if path[1] == 0 and known.offset:
            return []
        site = known.site(path[1])
        for depth in range(2, len(path)):
            container = program.at(path[:depth])
            if not is_container(container):
                return []
            site = site.inner(container, path[depth])
        return site.values
