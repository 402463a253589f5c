"""Decides whether the choices of a stored test case still give its values, for every replay."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.harness.failures.meaning import Meaning
from fuzzfarm.harness.jobs.replay import Outcome
from fuzzfarm.targets.toolkit.caveats import Caveat, Kind

_REBUILT: Final = "# The test or Hypothesis has changed, so the test ran on the stored values:"


def has_changed(stored: Meaning, outcome: Outcome) -> bool:
    """Return whether the test must run on the stored values, given the outcome of the choices."""
    if outcome.refused is not None and stored.steps and not outcome.is_blocked:
        return True  # this version of Hypothesis may be unable to read the choices
    if outcome.log is None:
        return False
    seen = outcome.log.report.meaning or Meaning()
    if any(caveat.kind is Kind.NOT_RUN for caveat in outcome.caveats):
        return True
    return not stored.is_repeated_by(seen, has_failed=outcome.failure is not None)


def combined(stored: Meaning, of_choices: Outcome, of_values: Outcome) -> Outcome:
    """Return the outcome of the stored values, unless only the choices have given a verdict."""
    failure = of_values.failure
    if failure is not None and failure.case is not None:
        seen = failure.case.meaning
        meaning = stored if stored.choices else seen  # the text of an old crash has no digests
        case = dataclasses.replace(failure.case, meaning=meaning)
        text = "\n".join([_REBUILT, *case.arguments, failure.text])
        failure = dataclasses.replace(failure, case=case, text=text)
        return dataclasses.replace(of_values, failure=failure)
    kinds = {caveat.kind for caveat in of_values.caveats}
    if of_values.refused is not None or kinds & {Kind.NOT_RUN, Kind.TEST_CHANGED}:
        return of_values if of_choices.failure is None else of_choices
    if failure is None and not (of_values.log and of_values.log.report.meaning):
        caveat = Caveat(Kind.TEST_CHANGED, "it did not receive the stored values")
        return dataclasses.replace(of_values, caveats=(caveat,))
    return of_values


def change_in(outcome: Outcome) -> str:
    """Return why an edited test could not take the stored values, or else ""."""
    for kind, text in outcome.caveats:
        if kind is Kind.TEST_CHANGED:
            return f"the test changed, and {text}"
    return ""
