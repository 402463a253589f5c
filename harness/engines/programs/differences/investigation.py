"""Compares a worker's programs with the base, and turns those that differ into small findings."""

from __future__ import annotations

import collections
from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.changes.focus import Trace
from fuzzfarm.harness.engines.byte_mutation.nearness import Nearness
from fuzzfarm.harness.engines.programs.differences.batches import Batches, Executed
from fuzzfarm.harness.engines.programs.differences.comparisons import (
    DifferingProgram,
    DiffLog,
    DiffTotals,
)
from fuzzfarm.harness.engines.programs.differences.observing import ComparingSession
from fuzzfarm.harness.engines.programs.differences.suspects import Suspects, shape_of
from fuzzfarm.harness.engines.programs.model.knowledge import KnownProgram
from fuzzfarm.harness.engines.programs.rules import MISTAKES, Rank, Rule, RuleVerdict
from fuzzfarm.targets.frontends.pyfunction.oracles import values
from fuzzfarm.targets.frontends.pyfunction.oracles.other_version import OtherVersion
from fuzzfarm.targets.frontends.pyfunction.oracles.values import HOLE
from fuzzfarm.targets.frontends.pyfunction.programs import outcomes, simpler_programs
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import (
    CRASH,
    HANG,
    REWORDED,
    SLOWER,
    WARNS,
    Difference,
    ProgramOutcome,
)
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    Program,
    dumps,
    loads,
    uses_stand_in,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording import assertions
from fuzzfarm.targets.frontends.pyfunction.programs.recording.stored import Call
from fuzzfarm.targets.frontends.pyfunction.programs.shrinking import Shrinker
from fuzzfarm.targets.support.effort import clock

_FALSE = ("False", "None", "0", "0.0", "''", "b''", "[]", "()", "{}", "set()")
SHRINK_TRIES, SLOW_TRIES = 400, 15
"""The number of candidates for shrinking a difference, and for one that takes long."""
SHRINK_S: Final = 0.5
LAST_LOOKS, BRIEF_LOOKS = 20, 200
"""The most suspects that are looked at after the search, and the most further ones, unshrunk."""
REPEATS: Final = 2
"""The number of further times that both versions must give the same outcomes."""


class _Seen(NamedTuple):
    """A program that differs, with the outcomes on the base and here."""

    program: Program
    difference: Difference
    before: ProgramOutcome
    after: ProgramOutcome
    verdict: RuleVerdict

    @property
    def kind(self) -> tuple[str, str]:
        return self.difference.direction, self.difference.message


class Investigation:
    """The comparisons of one worker. `report` stores a new crash, and returns its fingerprint."""

    def __init__(
        self,
        session: ComparingSession,
        nearness: Nearness,
        base: OtherVersion,
        log: DiffLog,
        report: Callable[[BaseException, bytes], str],
    ) -> None:
        self._session, self._nearness, self._log, self._report = session, nearness, log, report
        self.suspects, self.tally = Suspects(), DiffTotals()
        self.batches = Batches(base, self._receive, self.tally.aliases)
        self._shapes: dict[tuple[str, str], set[str]] = collections.defaultdict(set)
        self._varying: dict[str, set[str]] = {}
        """The callables whose results vary, with the parts that have been seen to."""
        self._examples: set[bytes] = set()
        """The calls of edited tests that differ. No other example may shrink to one of them."""
        self._written: set[tuple[object, ...]] = set()
        self.edited_calls: dict[bytes, list[Call]] = {}
        """The calls of the edited tests that pass, by their programs."""
        self.expected: dict[bytes, None] = {}
        """The calls of edited tests that have not run yet, in the order of the tests."""
        self._is_looking = False
        self._in_hand = 0
        """The number of unexamined suspects that the current look will settle."""
        self.is_hurried = False
        """Whether the worker is about to end, so that no difference is shrunk any more."""
        session.queue = self._queue
        nearness.listeners.append(lambda _entry, trace: self._add_trace(trace))

    def _queue(self, executed: Executed) -> None:
        if self._is_looking:
            return
        if executed.data in self.expected:
            del self.expected[executed.data]
            executed = executed._replace(is_expected=True)
        self.batches.add(executed)

    def _add_trace(self, trace: Trace) -> None:
        """Attach the changed lines to the program that has just run."""
        latest = self._session.latest
        if latest is None:
            return
        self.batches.add_points(latest, trace.points)
        if trace.points and (program := loads(latest.data)):
            for index, step in enumerate(program.steps):
                if index in trace.positions:
                    self.tally.callables.add(step.name.partition("()")[0])

    def trace(self, data: bytes) -> None:
        """Compare a program, and note the changed lines that it runs."""
        self._add_trace(self._nearness.trace(data))

    def _receive(self, executed: Executed, before: ProgramOutcome) -> None:
        if before.status == outcomes.UNFIT:
            return
        tally, points = self.tally, executed.points or ()
        if before.status != outcomes.STOPPED:
            tally.counts["compared"] += 1
        tally.reached.update(points)
        varying = self._varying.get(executed.name, ())
        difference = outcomes.compared(before, executed.outcome, varying)
        if difference is None:
            tally.agreeing.update(points)
        elif difference.direction == REWORDED:
            tally.agreeing.update(points)
            tally.counts["reworded"] += 1
        else:
            self.suspects.add(executed, difference)

    def step(self, budget_s: float) -> None:
        """Look at suspects for some time."""
        until_s = clock.searching_s() + budget_s
        while self.suspects and clock.searching_s() < until_s:
            self._examine(self.suspects.take)

    def finish(self) -> None:
        """Compare the programs that still wait, and look at the differences of a new kind."""
        self.batches.flush()
        if not self.is_hurried:
            for _ in range(LAST_LOOKS):
                if self.suspects.has_novel():
                    self._examine(self.suspects.take)
        self.is_hurried = True
        for _ in range(BRIEF_LOOKS):
            if self.suspects.unexamined():
                self._examine(self.suspects.take_unexamined)

    def record(self) -> None:
        """Write the totals, with the work that is lost if the worker ends now."""
        self.tally.counts["unconfirmed"] = self._unexamined()
        self.tally.counts["uncompared"] = self.batches.uncompared()
        self._log.write(self.tally)

    def record_suspects(self) -> None:
        """Write the totals if the unexamined suspects have changed, because the worker may die."""
        if self.tally.counts["unconfirmed"] != self._unexamined():
            self.record()

    def _unexamined(self) -> int:
        return self.suspects.unexamined() + self._in_hand + len(self.expected)

    def _examine(self, take: Callable[[], Executed]) -> None:
        before, suspect = self.suspects.unexamined(), take()
        self._is_looking, self._in_hand = True, before - self.suspects.unexamined()
        self.record_suspects()
        try:
            with self._session.unrationed(), self._session.interruptions.hurried():
                self._look_at(suspect)
        finally:
            self._is_looking, self._in_hand = False, 0
        self.record_suspects()

    def _look_at(self, suspect: Executed) -> None:
        program = loads(suspect.data) or Program([])
        if suspect.name in self._session.knowledge.left_out:  # it has begun to wait
            self._write_unrepeated(program, suspect.outcome.step, HANG, "")
            return
        if (seen := self._first_difference(program)) is None:
            # A package may warn only once in each process.
            for category, (index, _) in suspect.outcome.warnings.items():
                self._write_unrepeated(program, index, WARNS, category)
            self.suspects.distrust(suspect.name)
            return
        calls = self.edited_calls.get(dumps(seen.program)) or self.edited_calls.get(suspect.data)
        seen = self._plainest(seen)
        is_slow = seen.difference.direction in (HANG, SLOWER)
        if not (is_slow or self._repeats(seen)):
            self._note_unstable(seen)
            self.suspects.distrust(suspect.name)
        elif tests := tests_expecting(calls or (), seen.difference) or self._tests_of(seen):
            self._write(seen, tests)
        else:
            if is_slow:  # a smaller input may be too fast to be confirmed
                self._write(seen)
            if seen.difference.direction != SLOWER:
                self._write(self._shrunk(seen, SLOW_TRIES if is_slow else SHRINK_TRIES))

    def _tests_of(self, seen: _Seen) -> list[str]:
        """Return the keys of the edited tests that expect a difference."""
        return tests_expecting(self.edited_calls.get(dumps(seen.program), ()), seen.difference)

    def _write_unrepeated(self, program: Program, last: int, direction: str, message: str) -> None:
        """Write the steps up to `last` as a finding that only a new process can repeat."""
        data = dumps(Program(program.steps[: last + 1]))
        tests = tests_expecting(self.edited_calls.get(data, ()), Difference(direction, message))
        text = data.decode(errors="surrogatepass")
        self._log.write(DifferingProgram(text, direction, message, (), expected_by=tests))

    def _note_unstable(self, seen: _Seen) -> None:
        self.tally.counts["unstable"] += 1
        parts = self._varying.setdefault(seen.program.steps[-1].name, set())
        mismatch = seen.difference.mismatch
        if mismatch is not None and mismatch.path != HOLE:
            parts.add(mismatch.path)

    def _differing(self, program: Program) -> _Seen | None:
        """Run a program on both versions, and return its difference if its last step has one."""
        self._nearness.execute(dumps(program))
        executed, sample = self._session.latest, self._session.sample()
        if executed is None or sample is None:
            return None
        if executed.name in self._varying:
            self._nearness.execute(executed.data)
            again = self._session.latest or executed
            executed = executed._replace(outcome=executed.outcome.shared_with(again.outcome))
        before = self.batches.outcome(executed)
        difference = outcomes.compared(before, executed.outcome)
        if difference is None or difference.direction == REWORDED:
            return None
        if min(before.step, executed.outcome.step) < len(program.steps) - 1:
            return None
        if difference.direction == WARNS:
            index, _ = executed.outcome.warnings[difference.message]
            if index < len(program.steps) - 1:
                return None
        return _Seen(program, difference, before, executed.outcome, self._verdict(sample, before))

    def _verdict(self, sample: KnownProgram, before: ProgramOutcome) -> RuleVerdict:
        judge = self._session.judge
        if before.status == outcomes.FAILED and judge.of_arguments(sample).reasons:
            # The base had no answer to such input either.
            return RuleVerdict.of(Rule.INVALID_ARGUMENT.reason())
        return judge.of_input(sample)

    def _first_difference(self, program: Program) -> _Seen | None:
        cosmetic = None
        for end in range(1, len(program.steps) + 1):
            if seen := self._differing(Program(program.steps[:end])):
                if not seen.difference.is_cosmetic:
                    return seen
                cosmetic = cosmetic or seen
        return cosmetic

    def _alone(self, seen: _Seen) -> _Seen:
        """Return the difference with only the steps that make the objects of its last one."""
        plain = self._session.plain()
        return self._instead(seen, plain.only(plain.needed_for(len(plain.steps) - 1)))

    def _plainest(self, seen: _Seen) -> _Seen:
        """Return the difference without the steps, copies and subclasses that it does not need."""
        if not seen.difference.is_cosmetic:
            seen = self._alone(seen)
        seen = self._instead(seen, simpler_programs.without_copies(seen.program))
        return self._instead(seen, simpler_programs.without_subclasses(seen.program))

    def _instead(self, seen: _Seen, simpler: Program) -> _Seen:
        """Return the difference of a simpler program if it is of the same kind, or else `seen`."""
        if simpler.steps == seen.program.steps:
            return seen
        again = self._differing(simpler)
        return again if again and again.kind == seen.kind else seen

    def _is_artefact(self, seen: _Seen) -> bool:
        """Return whether a difference needs a stand-in that no user of the base would write."""
        if not uses_stand_in(seen.program):
            return False
        if seen.before.status == outcomes.FAILED or "TypeError" in seen.before.errors:
            return True
        if seen.before.errors and seen.after.status == outcomes.FAILED:
            return True  # the base may have rejected the input before it came to use the stand-in
        # A refactoring may begin to use a public method, which an arbitrary override then spoils.
        for fewer in simpler_programs.with_fewer_members(seen.program):
            before = self.batches.outcome(Executed(dumps(fewer), "", seen.after))
            if _ignores_member(seen.before, before) and self._differing(fewer) is None:
                return True
        return False

    def _repeats(self, seen: _Seen) -> bool:
        repeats = (self._differing(seen.program) for _ in range(REPEATS))
        return all(again is not None and again.difference == seen.difference for again in repeats)

    def _shrunk(self, seen: _Seen, tries: int) -> _Seen:
        """Reduce a program, without turning it into an example of a more common difference."""
        points, known = self._points(seen), self._shapes[seen.kind]
        rarest = min(points, key=lambda point: (self.tally.agreeing[point], point), default=None)
        is_novel = shape_of(seen.difference) not in known
        best, until_s = seen, clock.now_s() + SHRINK_S

        def accepts(candidate: Program) -> bool:
            nonlocal best, tries
            tries -= 1
            if self.is_hurried or tries < 0 or clock.now_s() > until_s:
                raise TimeoutError
            if dumps(candidate) in self._examples:
                return False
            again = self._differing(candidate)
            if again is None or again.kind != seen.kind or again.verdict.rank > best.verdict.rank:
                return False
            if self._tests_of(again):
                return False
            if is_novel and shape_of(again.difference) in known:
                return False
            if rarest is not None and rarest not in self._points(again):
                return False
            best = again
            return True

        with self._session.interruptions.hurried():
            Shrinker(seen.program, accepts, self._session.usual).run()
        return best

    def _points(self, seen: _Seen) -> frozenset[int]:
        return self._nearness.trace(dumps(seen.program)).points

    def _write(self, seen: _Seen, expected_by: Sequence[str] = ()) -> None:
        # A passing test shows that its arguments are valid, whatever the hints state.
        if (seen.verdict.rank is Rank.REJECTED and not expected_by) or self._is_artefact(seen):
            self.tally.counts["invalid"] += 1
            self.suspects.distrust(seen.program.steps[-1].name)
            return
        points, shape = self._points(seen), shape_of(seen.difference)
        data, error, crash = self._session.stored(seen.program), self._session.raised, ""
        self._shapes[seen.kind].add(shape)
        self.tally.reached.update(points)
        if (data, *expected_by) in self._written:
            return
        self._written.add((data, *expected_by))
        if expected_by:
            self._examples.add(dumps(seen.program))
        # With odd input, a rejection or a wrong type may have become another kind of error.
        is_excused = seen.verdict.doubt and (seen.before.errors or isinstance(error, MISTAKES))
        if seen.difference.direction == CRASH and error and not (is_excused or expected_by):
            crash = self._report(error, data)
        text = data.decode(errors="surrogatepass")
        doubt = "" if expected_by else seen.verdict.doubt
        self._log.write(
            DifferingProgram(text, *seen.kind, sorted(points), shape, doubt, expected_by, crash)
        )


def _ignores_member(with_member: ProgramOutcome, without: ProgramOutcome) -> bool:
    """Return whether two outcomes of the base show no effect of a subclass's member."""
    shared = dict(without.arguments)
    was_called = any(state for slot, state in with_member.arguments if slot not in shared)
    states = [(slot, state) for slot, state in with_member.arguments if slot in shared]
    is_same = (with_member.errors, with_member.result) == (without.errors, without.result)
    return is_same and dict(states) == shared and not was_called


def tests_expecting(calls: Iterable[Call], difference: Difference) -> list[str]:
    """Return the keys of the tests that would notice a difference, given their equal calls."""
    return sorted({call.check.test for call in calls if call.check and _notices(call, difference)})


def _notices(call: Call, difference: Difference) -> bool:
    assert call.check is not None, "the call is from an edited test"
    direction, aspects, mismatch = difference.direction, call.check.aspects, difference.mismatch
    if direction in (outcomes.CRASH, outcomes.REJECTS, outcomes.EXCEPTION):
        return bool(call.error)
    if direction in (outcomes.HANG, outcomes.SLOWER):
        return False
    if direction == outcomes.WARNS:
        return assertions.WARNING in aspects
    if direction != outcomes.RESULT or mismatch is None or assertions.VALUE in aspects:
        return True
    path, old, new = mismatch
    if assertions.TYPE in aspects and difference.is_cosmetic:
        return True
    if path != values.HOLE:
        return False
    has_other_type = (type(old), values.class_name(old)) != (type(new), values.class_name(new))
    if assertions.TYPE in aspects and has_other_type:
        return True
    has_other_truth = (values.written(old) in _FALSE) != (values.written(new) in _FALSE)
    return assertions.TRUTH in aspects and has_other_truth
