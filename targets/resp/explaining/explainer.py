"""Passes each failure of `resp` to the module that explains its check."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.resp.explaining import connections, parsers, replies, samples, servers
from fuzzfarm.targets.toolkit.explanations import Assessment, Explainer, Explanation, FailedCase

_OF_PARSERS: Final = Explainer(parsers.assess, parsers.explain)
_BY_CHECK: Final = {
    **dict.fromkeys(("parse", "chunks", "roundtrip", "differential"), _OF_PARSERS),
    "serve": Explainer(servers.assess, servers.explain),
    "replies": Explainer(replies.assess, replies.explain),
    "pubsub": Explainer(connections.assess_subscriber, connections.explain_subscriber),
    "cancel": Explainer(lambda _: Assessment(), connections.explain_cancelling),
}


def assess(failed: FailedCase) -> Assessment | None:
    """Return the class of the input, and the rule that stands for the failure's cause."""
    return _BY_CHECK[failed.check].assess(failed)


def explain(failed: FailedCase) -> Explanation | None:
    """Return the calls that show a failure. The reference has none."""
    return _BY_CHECK[failed.check].explain(failed)


EXPLAINER: Final = Explainer(assess, explain, samples.explain)
