"""Explains the failures of every kit: it reduces the input, and the kit writes the calls."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.kit.api.judging import Case
from fuzzfarm.targets.kit.api.kit import KitSubject
from fuzzfarm.targets.kit.reduction import Reduction
from fuzzfarm.targets.toolkit.explanations import (
    Assessment,
    Explainer,
    Explanation,
    FailedCase,
    InputClass,
)
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.same_failure import error_of, is_cheap, is_same

MOST_CALLS: Final = 400
"""The calls that reducing an input may make, in multiples of the kit's cost of an input."""


def assess(failed: FailedCase) -> Assessment:
    """Return the worth of the failing input as an example."""
    subject: KitSubject = failed.subject
    return subject.kit.assess(subject, failed.check, failed.data, failed.error)


def explain(failed: FailedCase) -> Explanation | None:
    """Return the calls of the simplest input that fails in the same way."""
    subject: KitSubject = failed.subject
    kit = subject.kit
    if not isinstance(failed.attempt, Case):
        return None
    best = (failed.data, failed.attempt, failed.error)
    weakness = _weakness(assess(failed))
    made = 0

    def replay(data: bytes) -> bytes | None:
        nonlocal best, weakness, made
        case = subject.case(failed.check)
        error = error_of(kit.play, case, subject, data)
        made = len(case.calls)
        if error is None or not is_same(error, failed.error):
            return None
        found = _weakness(kit.assess(subject, failed.check, data, error))
        if found > weakness:
            return None
        best = (data, case, error)
        weakness = found
        return data

    if is_cheap(failed.error):
        search = Reduction(failed.data, replay, MOST_CALLS * kit.cost**2, lambda _: made or 1)
        search.run(kit.inputs.simpler)
    found = kit.explanation(subject, *best)
    *_, error = best
    if isinstance(error, Violation) and not found.summary:  # one key may have several wordings
        return dataclasses.replace(found, summary=error.symptom)
    return found


def _weakness(assessment: Assessment) -> tuple[bool, int]:
    return not assessment.is_convincing, [*InputClass].index(assessment.input_class)


EXPLAINER: Final = Explainer(assess, explain)
