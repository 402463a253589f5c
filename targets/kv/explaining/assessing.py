"""The target's `Explainer`, which costs the failures of servers no imports."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.toolkit.explanations import Assessment, Explainer, Explanation, FailedCase


def assess(failed: FailedCase) -> Assessment | None:
    """Return the assessment for the user's store, which gets only valid calls."""
    return Assessment() if isinstance(failed.subject, OwnStore) else None


def _explain(failed: FailedCase) -> Explanation | None:
    # It imports Hypothesis, which takes twice as long as the whole replay of a server's crash.
    from fuzzfarm.targets.kv.explaining.explainer import explain

    return explain(failed)


EXPLAINER: Final = Explainer(assess, _explain)
