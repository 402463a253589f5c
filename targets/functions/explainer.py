"""Assesses the failures of `functions`, and selects the writer of their calls by the subject."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.functions import requests
from fuzzfarm.targets.functions.own import explaining
from fuzzfarm.targets.functions.subjects.code import OwnRuntime
from fuzzfarm.targets.kit.races import burst_check
from fuzzfarm.targets.kit.races.burst_oracle import Tally
from fuzzfarm.targets.toolkit.explanations import (
    Assessment,
    Explainer,
    Explanation,
    FailedCase,
    InputClass,
)
from fuzzfarm.targets.wasm.checks.load import verdict

_SUITES: Final = ("stress", "bench")


def assess(failed: FailedCase) -> Assessment | None:
    """Classify the input. The measurements of a suite need no explanation."""
    subject = failed.subject
    if failed.check in _SUITES or not (isinstance(subject, OwnRuntime) or subject.name):
        return None
    if failed.check == "deploy" and isinstance(verdict(failed.data), str):
        return Assessment(InputClass.MALFORMED)
    return Assessment(InputClass.VALID)


def explain(failed: FailedCase) -> Explanation | None:
    """Return the calls that have failed."""
    if not isinstance(failed.subject, OwnRuntime):
        return requests.explain(failed)
    if isinstance(failed.facts, Tally):
        return burst_check.explain(failed.facts)
    return explaining.explain(failed, failed.subject)


EXPLAINER: Final = Explainer(assess, explain)
