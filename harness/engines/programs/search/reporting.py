"""Decides which occurrences of a failure are shrunk, and which of those are reported."""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.loop import ExecutionOutcome
from fuzzfarm.harness.engines.programs.model.causes import Cause, cause_of, described
from fuzzfarm.harness.engines.programs.model.knowledge import KnownProgram
from fuzzfarm.harness.engines.programs.ranking.judge import Judge, Standard
from fuzzfarm.harness.engines.programs.ranking.program_doubts import with_verdict
from fuzzfarm.harness.engines.programs.rules import MISTAKES, WORST, Effect, Rank, Rule, RuleVerdict
from fuzzfarm.harness.engines.programs.search.reduction import JudgedProgram, Reducer, failure_key
from fuzzfarm.harness.workers.failure_recorder import FailureRecorder
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program, dumps, uses_stand_in
from fuzzfarm.targets.frontends.pyfunction.programs.recording.encoding import with_literals
from fuzzfarm.targets.support.effort import Account, clock
from fuzzfarm.targets.toolkit.oracles import Hang, Violation

SHRINK_SHARE: Final = 0.1
"""The share of the effort for shrinking a failure again."""
FREE_TRIES: Final = 2
"""The number of times that a failure is shrunk even if that exceeds the share."""
FREQUENT = 64
SAMPLED = 8
"""The occurrences of a failure after which only one in `SAMPLED` is judged.

Most frequent failures are a wrong type, and judging each would take much of the time.
"""
MOST_POSSIBLE: Final = {Standard.PACKAGE: 15, Standard.NAMED: 50, Standard.CHANGE: 50}
"""The number of reported possible bugs after which only a stronger one is worth its replays."""
MOST_CAUSES: Final = 6
"""The number of further violations of one property that a worker reports."""


@dataclasses.dataclass(slots=True)
class _Seen:
    """The occurrences of one failure."""

    count: int = 0
    tries: int = 0
    """The number of occurrences that have been shrunk."""
    examined: tuple[Rank, int] = WORST
    reported: tuple[Rank, int] = WORST
    """The best `RuleVerdict.order` among those, and among the reports."""
    causes: list[Cause] = dataclasses.field(default_factory=list)
    """For a property, the causes of the violations that have been reported."""
    further_causes: int = 0


class Reporter:
    """The failures of one worker. `report` records an error for a stored input."""

    def __init__(
        self,
        reducer: Reducer,
        judge: Judge,
        report: Callable[[BaseException, bytes], ExecutionOutcome],
    ) -> None:
        self._reducer = reducer
        self._judge = judge
        self._report = report
        self._runner = reducer.runner
        self._knowledge = reducer.knowledge
        self._seen: dict[object, _Seen] = collections.defaultdict(_Seen)
        self._shrinking = Account("shrinking", credit_s=2.0)
        self.recorder: FailureRecorder | None = None
        """The recorder to which the repeats of reported failures are offered."""

    def occurrences(self, error: BaseException) -> int:
        """Return how often the latest failure has occurred."""
        return self._seen[failure_key(self._runner, error)].count

    def failed(self, error: BaseException, *, is_from_change: bool) -> ExecutionOutcome:
        """Count the latest program's failure, and report it if it is the best example so far."""
        key = failure_key(self._runner, error)
        seen = self._seen[key]
        seen.count += 1
        if seen.count == 1 and self._is_established(error):
            seen.reported = (Rank.LIKELY, 0)
        is_skipped = seen.count > FREQUENT and seen.count % SAMPLED
        recorder = self.recorder if seen.reported != WORST else None
        if recorder and (recorder.further.is_thorough or not is_skipped):
            recorder.offer(error, lambda: self._as_witness(seen, error))
        # Each violation of a property may have another cause.
        if (seen.reported[0] is Rank.LIKELY or is_skipped) and not seen.causes:
            return ExecutionOutcome.REPEAT
        error = self._with_literals(error, key)
        if self._runner.has_finished or failure_key(self._runner, error) != key:
            return ExecutionOutcome.IGNORED
        failure = self._reducer.judged(error)
        if seen.causes:
            return self._violated_again(seen, failure, key)
        if self._deserves_look(seen, failure):
            failure = self._examined(seen, failure, key)
            is_better = failure.verdict.order < seen.reported
            if is_better and (is_from_change or self._has_room(seen, failure.verdict)):
                return self._report_best(seen, failure)
        return ExecutionOutcome.REJECTED if seen.reported == WORST else ExecutionOutcome.REPEAT

    def failed_as_recorded(self, error: BaseException) -> None:
        """Report the failure of the recorded call that has just run, unless it is a known one.

        The rules for generated arguments do not apply. A shrunk call might fail on the base, too.
        """
        runner = self._runner
        seen = self._seen[failure_key(runner, error)]
        if runner.program and runner.program.prop:
            program = runner.program
            rule = Rule.WEAK_PROPERTY
        else:
            program = Program(runner.steps[: len(runner.results) + 1])
            rule = Rule.UNPREPARED
        if seen.reported == WORST and program.steps[-1].name not in self._knowledge.left_out:
            seen.reported = (Rank.POSSIBLE, 0)  # only a likely bug may replace this example
            self._send(program, error, RuleVerdict.of(rule.reason()))
        elif self.recorder:
            self.recorder.offer(error, lambda: dumps(program))

    def _as_witness(self, seen: _Seen, error: BaseException) -> bytes | None:
        """Return the latest program with its rank, unless it fails by a mistake of the caller."""
        failure = self._reducer.judged(error)
        rank = failure.verdict.rank
        if rank is Rank.REJECTED or (rank > seen.reported[0] and isinstance(error, MISTAKES)):
            return None
        return self._stored(failure.program, failure.verdict)

    def _is_established(self, error: BaseException) -> bool:
        """Return whether an earlier run has shrunk this error, and ranked it as a likely bug."""
        recorder = self.recorder
        if recorder is None or not recorder.established or isinstance(error, Violation):
            return False
        if recorder.fingerprint_of(error) not in recorder.established:
            return False
        if step := self._runner.current():
            self._knowledge.of(step).is_reached = True
        return True

    def _has_time(self) -> bool:
        return self._shrinking.left_s(SHRINK_SHARE) > 0

    def _deserves_look(self, seen: _Seen, failure: JudgedProgram) -> bool:
        verdict = failure.verdict
        if verdict.rank < seen.examined[0]:
            return True
        if verdict.order < seen.examined or verdict.rank is Rank.LIKELY:
            return seen.tries < FREE_TRIES or self._has_time()
        if isinstance(failure.error, Hang | MemoryError):
            return False
        # The doubts may be about values that have nothing to do with the failure.
        return seen.count >= 1 << seen.tries and self._has_time()

    def _examined(self, seen: _Seen, failure: JudgedProgram, key: object) -> JudgedProgram:
        """Return a failure after shrinking, with its final verdict."""
        reducer = self._reducer
        began_s = clock.now_s()
        if not isinstance(failure.error, Hang | MemoryError):
            failure = reducer.shrunk(failure, key)
        elif failure.verdict.rank is Rank.POSSIBLE and self._judge.standard is Standard.PACKAGE:
            failure = reducer.shrunk_hang(failure)
        sample, error, verdict = failure
        seen.tries += 1
        seen.examined = min(seen.examined, verdict.order)
        if verdict.order < seen.reported:
            with reducer.interruptions.hurried():
                verdict = self._judge.after_controls(verdict, sample, error, reducer.attempt)
        self._shrinking.spent_s += clock.now_s() - began_s
        return JudgedProgram(sample, error, verdict)

    def _has_room(self, seen: _Seen, verdict: RuleVerdict) -> bool:
        is_ordinary = all(reason.rule is Rule.NO_EVIDENCE for reason in verdict.doubts)
        if is_ordinary or seen.reported != WORST:
            return True
        reports = (other.reported for other in self._seen.values())
        as_strong = sum((Rank.POSSIBLE, 0) <= order <= verdict.order for order in reports)
        return as_strong < MOST_POSSIBLE[self._judge.standard]

    def _report_best(self, seen: _Seen, failure: JudgedProgram) -> ExecutionOutcome:
        seen.reported = failure.verdict.order
        prop = failure.program.prop
        if prop and prop.kind not in properties.OF_OBJECTS and isinstance(failure.error, Violation):
            seen.causes.append(self._cause(failure))
        return self._send(failure.program, failure.error, failure.verdict)

    def _violated_again(self, seen: _Seen, failure: JudgedProgram, key: object) -> ExecutionOutcome:
        """Report a violation if it is more convincing than the earlier ones, or unlike them."""
        is_better = failure.verdict.order < seen.reported and self._deserves_look(seen, failure)
        if not (is_better or (self._has_time() and self._has_new_cause(seen, failure))):
            return ExecutionOutcome.REPEAT
        failure = self._examined(seen, failure, key)
        if failure.verdict.order < seen.reported:
            return self._report_best(seen, failure)
        if failure.program.prop is None or not self._has_new_cause(seen, failure):
            return ExecutionOutcome.REPEAT
        cause = self._cause(failure)
        seen.causes.append(cause)
        seen.further_causes += 1
        prop = failure.program.prop._replace(cause=described(cause) or "other values")
        program = failure.program._replace(prop=prop)
        error = self._reducer.attempt(program)  # the cause becomes a part of the crash ID
        if not isinstance(error, Violation):
            return ExecutionOutcome.REPEAT
        return self._send(program, error, failure.verdict.plus(Rule.OTHER_CAUSE.reason()))

    def _cause(self, failure: JudgedProgram) -> Cause:
        return cause_of(KnownProgram(failure.program, []), self._knowledge)

    def _has_new_cause(self, seen: _Seen, failure: JudgedProgram) -> bool:
        is_weak = failure.verdict.having(Effect.MISUSE, Effect.GUESS, Effect.REJECTION)
        if is_weak or seen.further_causes >= MOST_CAUSES:
            return False
        cause = self._cause(failure)
        return not any(known == cause or (known and known < cause) for known in seen.causes)

    def _send(
        self, program: Program, error: BaseException, verdict: RuleVerdict
    ) -> ExecutionOutcome:
        self._knowledge.of(program.steps[-1]).is_reached = True
        if uses_stand_in(program) and not isinstance(error, Hang | MemoryError):
            self._reducer.attempt(program)  # whether a result is lazy depends on the callback
        return self._report(error, self._stored(program, verdict))

    def _stored(self, program: Program, verdict: RuleVerdict) -> bytes:
        names = {step.name for step in program.steps}
        lazy = {name: way for name, way in self._runner.lazy.items() if name in names}
        return dumps(with_verdict(program, verdict)._replace(lazy=lazy))

    def _with_literals(self, error: BaseException, key: object) -> BaseException:
        """Run the latest program with literals in place of plain results, which can be judged."""
        runner = self._runner
        part = program = runner.program or Program([])
        if program.prop and not runner.has_obligation and runner.current():
            part = Program(runner.steps[: len(runner.results) + 1])
        plain = with_literals(part, runner.results)
        if plain is program or isinstance(error, Hang | MemoryError):
            return error
        again = self._reducer.attempt(plain)
        if again is not None and failure_key(runner, again) == key:
            return again
        return self._reducer.attempt(program) or error
