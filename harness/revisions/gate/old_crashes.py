"""Decides which crashes of a gate the change has brought, by asking the base."""

from __future__ import annotations

import dataclasses
import os
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.changes.checkout import checkout_of
from fuzzfarm.harness.crashes import pending, store, stored_meanings
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.engines.programs.rules import MISTAKES, Rule
from fuzzfarm.harness.failures.failure import Frame
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.witness_replays import FailedInput
from fuzzfarm.harness.output.crash_description import describe
from fuzzfarm.harness.planning.comparison import Comparison, FailingCrash, FailureRepeats
from fuzzfarm.harness.revisions.changed_code import ChangedCode
from fuzzfarm.harness.revisions.gate import (
    base_environment,
    base_questions,
    base_replay,
    time_limit,
    widening,
)
from fuzzfarm.harness.revisions.gate.base_replay import BaseAnswer, OnBase
from fuzzfarm.harness.revisions.gate.old_gaps import OldGaps
from fuzzfarm.harness.revisions.gate.time_limit import CutShortError
from fuzzfarm.harness.revisions.gate.working_tree import frames_of
from fuzzfarm.harness.support import signals
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.support import git, progress
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.package_files import is_test
from fuzzfarm.targets.toolkit.doubts import grounds_of

_OF_USE: Final = {
    Rule.CALLBACK.code,
    Rule.OTHER_ARGUMENTS.code,
    Rule.OTHER_STATE.code,
    Rule.UNPREPARED.code,
}
"""The doubts about a callback or a subclass that are settled if it works on the base."""


@dataclasses.dataclass(frozen=True, slots=True)
class GateBase:
    """The base of a change, which may be examined until the monotonic time `deadline_s`."""

    home: Home
    known: Home
    """The user's state directory, of which `home` is the gate's copy."""
    code: ChangedCode
    deadline_s: float
    strict: Collection[str]
    """The jobs whose new crashes fail the gate even if the base has them too."""
    own_runs: OldGaps
    fails_on_known: bool = False
    """Whether every likely bug fails the gate, whatever the base does."""

    @progress.phase("trying the failing inputs on the base")
    def compare(
        self, crashes: Sequence[FailingCrash], repeats: Sequence[FailureRepeats]
    ) -> Comparison:
        """Return the old crashes, and the known or possible ones that the change has brought."""
        changes = self.code.changes
        if not (changes.files or changes.unknown):
            # Only regression inputs have run, and there is no change that they could fail unjustly.
            return Comparison([])
        decided = {crash.crash for crash in crashes if not self._is_in_question(crash)}
        crashes = [crash for crash in crashes if crash.crash not in decided]
        repeats = [each for each in repeats if self._may_widen(each, decided)]
        answers = self._answers([*crashes, *repeats])
        if redrawn := self._redrawn(crashes, answers):
            crashes = [crash._replace(uses_values=crash.crash in redrawn) for crash in crashes]
            answers = self._answers([*crashes, *repeats])
        old, new, reasons, doubts = [], [], {}, []
        unsettled: dict[str, str] = {}
        for crash, answer in zip(crashes, answers, strict=False):
            # A crash that was not stored earlier counts as new, even if time has ended.
            if answer.outcome is OnBase.UNASKED and (
                signals.received() or crash.is_known or crash.is_possible
            ):
                unsettled[crash.crash] = answer.reason
            elif answer.outcome is OnBase.SAME:
                old.append(crash.crash)
            # Only the base can show that the unusual input of a possible bug is valid.
            elif answer.outcome is OnBase.PASSES or not crash.is_possible:
                new.append(crash.crash)
                reasons[crash.crash] = answer.reason
            elif crash.is_possible and not _is_type_error(store.load(self.home, crash.crash)):
                doubts.append((crash.job, self._doubt(crash, answer)))
        first = Comparison(old, new, [*_notices(crashes, reasons), *doubts], {}, unsettled)
        return self._with_repeats(first, zip(repeats, answers[len(crashes) :], strict=True))

    def _with_repeats(
        self, first: Comparison, answered: Iterable[tuple[FailureRepeats, BaseAnswer]]
    ) -> Comparison:
        """Return the comparison with what the further inputs of the crashes have shown."""
        notices = list(first.notices)
        unsettled = dict(first.unsettled)
        widened: dict[str, FailedInput] = {}
        for repeats, answer in answered:
            name = repeats.crash.id
            if name in first.old and answer.outcome is OnBase.UNKNOWN:
                doubt = (repeats.job, f"{name} may have become wider: {answer.reason}")
                if doubt not in notices:
                    notices.append(doubt)
            elif name not in (*first.new, *widened):
                try:
                    if failed := self._regression(repeats, answer):
                        widened[name] = failed
                except CutShortError as error:
                    unsettled[name] = str(error)
        return first._replace(notices=notices, widened=widened, unsettled=unsettled)

    def _redrawn(self, crashes: Sequence[FailingCrash], answers: Sequence[BaseAnswer]) -> set[str]:
        """Return the crashes that only look new because an edited test draws in another order.

        Their values fail on the base, and so do the base's own tests.
        """
        if not any(is_test(file.stem, str(file)) for file in self.code.changes.files):
            return set()
        stored = {crash.crash: store.load(self.home, crash.crash) for crash in crashes}
        asked = [
            crash._replace(uses_values=True)
            for crash, answer in zip(crashes, answers, strict=False)
            if answer.outcome in (OnBase.PASSES, OnBase.LACKS)
            and stored[crash.crash].example.failure.case
        ]
        return {
            crash.crash
            for crash, answer in zip(asked, self._answers(asked), strict=True)
            if answer.outcome is OnBase.SAME
            and self.own_runs.finds(crash.job.name, stored[crash.crash].title)
        }

    def _may_widen(self, repeats: FailureRepeats, decided: Collection[str]) -> bool:
        """Return whether an input that passes on the base could change what the gate reports."""
        if repeats.crash.id in decided or not repeats.inputs:
            return False
        if repeats.job.usual_engine.capabilities.repeats_trials:  # a pass may be luck
            return False
        return not repeats.is_possible or self._is_near(repeats.crash)

    def _regression(self, repeats: FailureRepeats, answer: BaseAnswer) -> FailedInput | None:
        """Return the smallest input that passes on the base and fails now, or None.

        Raise CutShortError if that remains open.
        """
        inputs = [repeats.inputs[number] for number in answer.passed()]
        if not inputs:
            return None
        failing = widening.confirmed(self.home, repeats.job, inputs, self.deadline_s)
        if failing and widening.has_values(failing[0]):
            values = [stored_meanings.input_of(each.data, each.failure) for each in failing]
            (again,) = self._answers([repeats._replace(inputs=values)])
            failing = [failing[number] for number in sorted(again.passed())]
        return next(iter(failing), None)

    def _doubt(self, failing: FailingCrash, answer: BaseAnswer) -> str:
        """Return the notice for a possible bug near the change, which the base does not share."""
        crash = store.load(self.home, failing.crash)
        place = describe(crash, failing.job, "").place
        reason = answer.reason or "the base does not accept its input either"
        return f"{crash.id} at {place} may be new ({crash.title}), but {reason}"

    def _is_in_question(self, crash: FailingCrash) -> bool:
        """Return whether the base's answer can change the verdict on a crash."""
        if not crash.is_possible:
            if self.fails_on_known:
                return False
            return crash.is_known or crash.job.name not in self.strict
        return self._is_near(store.load(self.home, crash.crash))

    def _is_near(self, stored: Crash) -> bool:
        """Return whether a possible bug is one that the change may have brought."""
        failure, rules = stored.example.failure, grounds_of(stored.data, "").rules
        # As in `fuzz diff`, an argument of the wrong type may fail in a new way.
        has_usual_values = Rule.CALLBACK.code in rules and _OF_USE.issuperset(rules)
        if _is_type_error(stored) and not has_usual_values:
            return False
        if Rule.ASSERTED.code in rules and any(map(self._is_changed, failure.frames[-1:])):
            return False  # a new check of the arguments is a rejection, like a new `raise`
        if {Rule.EXTREME_NUMBER.code, Rule.USUAL_ANSWER.code} <= set(rules):
            return False  # in the year 9999, any change of an answer may leave the range of dates
        near = {(file, scope.rpartition(".")[2]) for file, scope, _ in self.code.change.focus.near}
        return any(
            (os.path.realpath(frame.file), frame.function.rpartition(".")[2]) in near
            for frame in frames_of(failure)
        )

    def _is_changed(self, frame: Frame) -> bool:
        file = os.path.realpath(frame.file)
        points = (point for hunk in self.code.change.hunks for point in hunk.own)
        return any(point.file == file and point.line <= frame.line <= point.end for point in points)

    def _answers(self, asked: Sequence[FailingCrash | FailureRepeats]) -> list[BaseAnswer]:
        answers: dict[int, BaseAnswer] = {}
        reason = self.code.changes.unknown
        outcome = OnBase.UNKNOWN
        if asked and not reason:
            try:
                self._ask(asked, answers)
                reason = "the replay on the base ended unexpectedly"
            except CutShortError as error:
                outcome, reason = OnBase.UNASKED, str(error)
            except (OSError, FarmError, git.GitError) as error:
                reason = f"the base cannot be run: {error}"
        return [answers.get(at, BaseAnswer(outcome, reason)) for at in range(len(asked))]

    def _ask(
        self, asked: Sequence[FailingCrash | FailureRepeats], answers: dict[int, BaseAnswer]
    ) -> None:
        home, code = self.home, self.code
        tree = base_questions.working_tree(code.changes)
        questions = {}
        for at, item in enumerate(asked):
            try:
                if isinstance(item, FailureRepeats):
                    questions[at] = base_questions.of_repeats(home, code, tree, item)
                else:
                    failing = item._replace(is_known=item.is_known or self._was_open(item.crash))
                    questions[at] = base_questions.question(home, code, tree, failing)
            except base_questions.PartOfChangeError as error:
                answers[at] = BaseAnswer(OnBase.LACKS, str(error))
            except FarmError as error:
                answers[at] = BaseAnswer(OnBase.UNKNOWN, str(error))
        if questions:
            if reason := time_limit.why_stopped(self.deadline_s):
                raise CutShortError(reason)
            checkout, positions = checkout_of(code.changes), [*questions]
            if not checkout.project.is_dir():
                raise FarmError("it lacks the project's folder")
            request = base_replay.BaseRequest(tree, checkout.folder, [*questions.values()])
            variables = base_environment.variables(checkout)
            for number, answer in base_replay.ask(request, variables, self.deadline_s):
                answers[positions[number]] = answer

    def _was_open(self, name: str) -> bool:
        """Return whether a crash was open before the gate, if only as a regressed one."""
        crash = pending.known(self.known, (name,))
        return isinstance(crash, Crash) and crash.is_open


def _is_type_error(crash: Crash) -> bool:
    return crash.example.failure.type in (error.__name__ for error in MISTAKES)


def _notices(crashes: Sequence[FailingCrash], reasons: Mapping[str, str]) -> list[tuple[Job, str]]:
    """Return one line for the crashes of a job that count as new for the same reason."""
    alike: dict[tuple[str, str], list[FailingCrash]] = {}
    for crash in crashes:
        if not crash.is_regression and (reason := reasons.get(crash.crash)):
            alike.setdefault((crash.job.name, " ".join(reason.split())), []).append(crash)
    notices = []
    for (_, reason), members in alike.items():
        names = ", ".join(member.crash for member in members)
        verb = "count" if members[1:] else "counts"
        notices.append((members[0].job, f"{names} {verb} as new, because {reason}"))
    return notices
