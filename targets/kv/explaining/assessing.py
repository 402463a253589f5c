"""The target's `Explainer`, which imports only the part that a failure needs."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.kv.checks import rules
from fuzzfarm.targets.kv.subjects.servers import Pair
from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.toolkit.explanations import (
    Assessment,
    Explainer,
    Explanation,
    FailedCase,
    InputClass,
)


def assess(failed: FailedCase) -> Assessment | None:
    """Return the assessment for the user's store or for a real server."""
    if isinstance(failed.subject, OwnStore):
        return Assessment()
    if not (isinstance(failed.subject, Pair) and failed.subject.name):
        return None
    is_lenient = failed.violation and failed.violation.broken is rules.REJECTS_MALFORMED
    return Assessment(InputClass.MALFORMED if is_lenient else InputClass.VALID)


def _explain(failed: FailedCase) -> Explanation | None:
    if isinstance(failed.subject, Pair):
        from fuzzfarm.targets.kv.explaining import servers

        return servers.explain(failed)
    # It imports Hypothesis, which takes twice as long as the whole replay of a server's crash.
    from fuzzfarm.targets.kv.explaining.explainer import explain

    return explain(failed)


EXPLAINER: Final = Explainer(assess, _explain)
