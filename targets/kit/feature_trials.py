"""Tries the features that a subject has not declared, each on top of those that have held."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.kit import trial_cases
from fuzzfarm.targets.kit.sampling import MisfitError
from fuzzfarm.targets.kit.trial_cases import TimeLimit, TriedCase
from fuzzfarm.targets.kit.trials import Trial
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import contracts, features
from fuzzfarm.targets.toolkit.calls import Ending
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError, Contract
from fuzzfarm.targets.toolkit.features import FeatureResult, Holding
from fuzzfarm.targets.toolkit.kinds import Check, Fuzz, Machine, Property, Subject, Target
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.rules import Rule, Severity

MACHINE_COST: Final = 10
"""The number of inputs that take about as long as one test case of a machine."""
FEWEST_CASES: Final = 3
"""The cases that a trial runs even if its time is up. Hypothesis's first case is nearly empty."""
MORE_FOR_RARE: Final = 3
"""The factor by which a trial is extended while too few of its cases have tested the feature."""
MOST_CRASHING: Final = 0.2
"""The share of cases that may end in an ordinary crash, which can hide their counterexamples."""
ENOUGH_INPUTS: Final = 3
ENOUGH_HISTORIES: Final = 10
"""The cases that must have tested a feature for it to hold. A trial's first inputs are chosen to
refute it, whereas the histories of a machine are random.
"""
ENOUGH_PLANS: Final = 30
"""The same for concurrent plans, each of which has only a few calls."""
_UNREPORTED: Final = "its cases have a failure that the run has not found; run it for longer"


class _OwnBug(BaseException):
    """The signal that carries a bug of a check past Hypothesis, which would catch an exception."""


class Effort(NamedTuple):
    """The cases for each trial, and the time for all. Whichever ends first stops a trial."""

    cases: int
    seconds: float


@dataclasses.dataclass
class FeatureTrials:
    """The trials of one subject."""

    target: Target
    subject: Subject
    pool: Sequence[bytes]
    """The seeds and the corpus, if the checks take bytes."""
    open_crashes: Collection[str]
    """The keys or exception classes of the failures that need no further feature."""
    limit: TimeLimit
    passed: Mapping[str, int] = dataclasses.field(default_factory=dict)
    """The executions of each check that has had no crash in the run."""
    is_check_error: Callable[[Exception], bool] = lambda _error: False
    """Returns whether a check is certainly to blame for an exception, although it made calls."""
    results: dict[str, FeatureResult] = dataclasses.field(default_factory=dict)
    """The result so far for each declaration."""

    def adapted(self, *more: str) -> Any:
        """Return the subject with the features that have held, and these declarations."""
        assert self.subject.described is not None, "the user's code is always described"
        settings = self.subject.described.settings
        lines = (*self._held(), *more)
        return load(self.subject.adapter)(contracts.with_declarations(settings, lines))

    def run(self, trials: Sequence[Trial], effort: Effort) -> Iterator[None]:
        """Run the trials, and yield whenever `results` has changed."""
        assert self.subject.described is not None, "the user's code is always described"
        declared = Contract.of(self.subject.described.settings).features
        end_s = time.monotonic() + effort.seconds
        waiting = list(trials)
        while True:
            # A feature that has held may settle other trials, such as further values of its key.
            settled = features.extended(declared, self._held())
            waiting = [
                trial
                for trial in waiting
                if features.extended(settled, [trial.declaration]) != settled
                and trial.declaration not in self.results
            ]
            if not waiting:
                return
            trial = waiting[0]
            share_s = (end_s - time.monotonic()) / len(waiting)
            self._try(trial, Effort(effort.cases // trial.cost, share_s), end_s)
            yield

    def _held(self) -> list[str]:
        return features.held(self.results.values())

    def _settle(self, line: str, verdict: Holding, cases: int, detail: str = "") -> None:
        self.results[line] = FeatureResult(
            declaration=line, verdict=verdict, cases=cases, detail=detail
        )

    def _try(self, trial: Trial, effort: Effort, end_s: float) -> None:
        """Settle a trial, unless it refutes an earlier one. It then has to run again.

        A rare feature may take time from later trials, up to the monotonic time `end_s`.
        """
        began_s = time.monotonic()
        line = trial.declaration
        if any(key.startswith(f"{trial.key}: ") for key in self.open_crashes):
            # The check of this name has found a failure, which a short trial may miss.
            self._settle(line, Holding.UNDECIDED, 0, features.BLOCKED)
            return
        try:
            subject = self.adapted(line)
        except (BrokenSampleError, FarmError) as error:
            self._settle(line, Holding.DIFFERS, 0, _why_unfit(error))
            return
        declared = (self.target.checks[name] for name in trial.checks)
        checks = [check.for_code or check for check in declared]
        most, enough = _case_counts(checks[0], effort.cases)
        cases = judged = crashes = 0
        if isinstance(checks[0], Property):
            judged = self.passed.get(trial.checks[0], 0)  # naming the check switches it on
        fewest = max(FEWEST_CASES, len(trial.inputs) * len(checks))

        def receive(case: TriedCase) -> bool:
            nonlocal cases, judged, crashes
            cases += 1
            if case.error is None:
                if features.name_in(line) in case.use.judged:
                    judged += 1
            elif self.is_check_error(case.error):
                raise _OwnBug from case.error
            elif trial_cases.is_accident_of_ours(case.error):
                if not case.calls:
                    raise _OwnBug from case.error
                crashes += 1  # it is no evidence against the feature
            elif trial.inputs and cases > fewest and _key_of(case.error) in self.open_crashes:
                pass  # its own inputs have passed, and this one hides no other
            elif self._refutes(line, case, judged + 1):
                return False
            else:
                crashes += 1
            factor = 1 if judged >= enough else MORE_FOR_RARE
            has_time = time.monotonic() < min(began_s + factor * effort.seconds, end_s)
            if cases < fewest or (cases < factor * most and has_time):
                return True
            if crashes > MOST_CRASHING * cases:
                reason = features.BLOCKED if self.open_crashes else _UNREPORTED
                self._settle(line, Holding.UNDECIDED, judged, reason)
            elif judged >= enough:
                self._settle(line, Holding.HOLDS, judged)
            else:
                self._settle(line, Holding.UNDECIDED, judged, "too few cases have tested it")
            return False

        try:
            self._run_cases(trial, checks, subject, receive)
        except _OwnBug as signal:
            raise RuntimeError(f"a check has a bug in the trial of {line}") from signal.__cause__

    def _run_cases(
        self, trial: Trial, checks: Sequence[Check], subject: object, receive: trial_cases.Receive
    ) -> None:
        if isinstance(checks[0], Machine):
            trial_cases.run_machine(checks[0], subject, trial.steps, self.limit, receive)
            return
        if isinstance(checks[0], Property):
            trial_cases.run_property(checks[0], subject, self.limit, receive)
            return
        inputs = trial_cases.mutations(checks[0].inputs(self.subject), trial.inputs, self.pool)
        of_bytes = [check for check in checks if isinstance(check, Fuzz)]
        trial_cases.run_inputs(of_bytes, subject, inputs, self.limit, receive)

    def _refutes(self, tried: str, case: TriedCase, cases: int) -> bool:
        """Record a failure against the latest feature that it needs, and return whether it has one.

        A failure that needs no tried feature is an ordinary crash, which the jobs report.
        """
        error = case.error
        assert error is not None, "only a failure refutes a feature"
        line = features.last_needed([*self._held(), tried], case.use.needed_by(error))
        is_open = _key_of(error) in self.open_crashes
        if line is None or (is_open and line != tried):
            return False
        if line != tried:
            cases += self.results[line]["cases"]
        if is_open:
            self._settle(line, Holding.UNDECIDED, cases, features.BLOCKED)
        else:
            self._settle(line, Holding.DIFFERS, cases, _counterexample(error, case))
            rule = error.broken if isinstance(error, Violation) else None
            severity = rule.severity if isinstance(rule, Rule) else Severity.WRONG_ANSWER
            self.results[line]["severity"] = severity
            if severity is Severity.SECURITY:
                self.results[line]["may_be_security_bug"] = True
        return True


def _case_counts(check: Check, inputs: int) -> tuple[int, int]:
    """Return how many cases cost as much as some inputs, and how many must test a feature."""
    if isinstance(check, Machine):
        return inputs // MACHINE_COST, ENOUGH_HISTORIES
    if isinstance(check, Property):
        return inputs // MACHINE_COST, ENOUGH_PLANS
    return inputs, ENOUGH_INPUTS


def _why_unfit(error: Exception) -> str:
    """Return why the code fails its sample with a feature, without the advice on shapes."""
    reason = error
    if isinstance(error.__context__, MisfitError):
        reason = error.__context__
    return str(reason) or "the code then fails the first trial call"


def _key_of(error: Exception) -> str:
    """Return the name that a failure has in `FeatureTrials.open_crashes`."""
    if isinstance(error, Violation):
        return error.oracle
    return type(error).__name__


def _counterexample(error: Exception, case: TriedCase) -> str:
    """Describe a failure on one line, with the call that shows it."""
    is_machine = any(call.time_s is not None for call in case.calls)
    if not isinstance(error, Violation):
        calls = case.calls
        if is_machine:  # its other nodes or timers may go on after the call that has failed
            calls = [call for call in calls if call.ending is Ending.EXCEPTION]
        return calls[-1].brief() if calls else shown(error)
    calls = case.calls
    if len(calls) > 1 and not is_machine and error.owed and error.owed.relates_calls:
        return f"{error.symptom}: {calls[0].brief()}, but {calls[-1].brief()}"
    # The details of a machine describe its history, which its last call alone would not show.
    if is_machine or error.detail or not calls:
        return " ".join((error.symptom + str(error).removeprefix(error.summary)).split())
    return f"{error.symptom}: {calls[-1].brief()}"
