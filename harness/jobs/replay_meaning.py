"""Decides whether the choices of a stored test case still give its values, for every replay."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.harness.crashes import renamed_tests
from fuzzfarm.harness.failures.case_report import CaseReport
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.meaning import LISTS, Meaning, Owner, digest, meaning_of
from fuzzfarm.harness.jobs.replay import ReplayOutcome
from fuzzfarm.targets.support.secrets.masking import MASK, mask
from fuzzfarm.targets.toolkit.caveats import Caveat, Kind

_REBUILT: Final = "# The choices now give other values, so the test ran on the stored values:"


def offer(data: bytes, stored: Meaning | None, test: str | None) -> Meaning | None:
    """Return the meaning that a replay needs before it begins. `test` is named by the input."""
    if stored is None:
        return None
    if not test:
        return stored if stored.choices == digest(data) else None  # a user may edit a kept input
    name = renamed_tests.current_name(test, stored)
    owner = dataclasses.replace(stored.owner or Owner(test), test=test if MASK in name else name)
    return Meaning(owner=owner)


def with_origin(outcome: ReplayOutcome, report: CaseReport | None, data: bytes) -> ReplayOutcome:
    """Return an outcome with the origin of the values that a kit or a Hypothesis check has got."""
    if report is None or report.test or report.meaning is None:
        return outcome
    is_bare = meaning_of(data) is None and report.meaning.generator not in ("", LISTS)
    bare = report.meaning if is_bare else None
    return dataclasses.replace(outcome, bare=bare, is_rebuilt=report.is_rebuilt)


def with_reply(failure: Failure, reply: CaseReport | None, data: bytes) -> Failure:
    """Return a failure with the meaning that its replay has recorded before it began."""
    if reply is None or reply.meaning is None:
        return failure
    if reply.meaning.owner is None:
        meaning = dataclasses.replace(reply.meaning, choices=digest(data))
        call = dataclasses.replace(reply, meaning=meaning).with_texts(mask)
        return dataclasses.replace(failure, call=call)
    case = failure.case
    if case is None or case.meaning is None:
        return failure
    owner = renamed_tests.described(dataclasses.replace(reply.meaning.owner, test=case.test))
    meaning = dataclasses.replace(case.meaning, owner=owner)
    is_rebuilt = case.is_rebuilt or reply.is_rebuilt
    case = dataclasses.replace(case, meaning=meaning, is_rebuilt=is_rebuilt)
    return dataclasses.replace(failure, case=case)


def has_changed(stored: Meaning, outcome: ReplayOutcome) -> bool:
    """Return whether the test must run on the stored values, given the outcome of the choices."""
    if outcome.refused is not None and (stored.steps or stored.calls) and not outcome.is_blocked:
        return True  # this version of Hypothesis may be unable to read the choices
    if outcome.log is None:
        return False
    seen = outcome.log.report.meaning or Meaning()
    if any(caveat.kind is Kind.NOT_RUN for caveat in outcome.caveats):
        return True
    return not stored.is_repeated_by(seen, has_failed=outcome.failure is not None)


def combined(stored: Meaning, of_choices: ReplayOutcome, of_values: ReplayOutcome) -> ReplayOutcome:
    """Return the outcome of the stored values, unless only the choices have given a verdict."""
    failure = of_values.failure
    if failure is not None and failure.case is not None:
        seen = failure.case.meaning
        meaning = stored if stored.choices else seen  # the text of an old crash has no digests
        if meaning is not None and seen is not None:
            meaning = dataclasses.replace(
                meaning, owner=seen.owner, calls=meaning.calls or seen.calls
            )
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


def change_in(outcome: ReplayOutcome) -> str:
    """Return why an edited test could not take the stored values, or else ""."""
    for kind, text in outcome.caveats:
        if kind is Kind.TEST_CHANGED:
            return f"the test changed, and {text}"
    return ""
