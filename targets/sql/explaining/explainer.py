"""Selects the writer of a failure's calls by its subject."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.sql.explaining import normalizer, other_packages, samples
from fuzzfarm.targets.sql.explaining.assessing import assess
from fuzzfarm.targets.sql.subjects.code import OwnNormalizer
from fuzzfarm.targets.toolkit.explanations import Explainer, Explanation, FailedCase


def explain(failed: FailedCase) -> Explanation | None:
    """Return the calls that have failed, or None for a reference normalizer."""
    subject = failed.subject
    if isinstance(subject, OwnNormalizer):
        return normalizer.explain(failed, subject)
    if subject.name == "sqlparse":
        from fuzzfarm.targets.sql.explaining import sqlparse_calls  # it imports sqlparse

        return sqlparse_calls.explain(failed, subject)
    if subject.name in other_packages.FUNCTIONS:
        return other_packages.explain(failed, subject)
    return None


EXPLAINER: Final = Explainer(assess, explain, samples.explain)
