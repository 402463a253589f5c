"""Decides whether the decision about one crash's issue is likely to suit another crash."""

from __future__ import annotations

from collections.abc import Iterable

from fuzzfarm.harness.crashes.cause_groups.clues import Strength
from fuzzfarm.harness.crashes.cause_groups.demonstrated import has_fields
from fuzzfarm.harness.crashes.cause_groups.differences import difference_traits
from fuzzfarm.harness.crashes.cause_groups.locations import location_traits, site_of
from fuzzfarm.harness.crashes.cause_groups.severity import SEVERITIES, severity_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.targets.toolkit import doubts


def shares_strong_evidence(crash: Crash, others: Iterable[Crash]) -> bool:
    """Return whether strong evidence links a crash to another that is at least as severe."""
    strong = strong_evidence_of(crash)
    as_severe = SEVERITIES[: SEVERITIES.index(severity_of(crash)) + 1]
    return any(
        severity_of(other) in as_severe and not strong.isdisjoint(strong_evidence_of(other))
        for other in others
    )


def strong_evidence_of(crash: Crash) -> set[tuple[object, ...]]:
    """Return the facts that can identify a crash's cause, even after lines move.

    A possible security bug has none, because each one needs a decision of its own.
    """
    if crash.split or crash.example.has_secret or severity_of(crash) == SEVERITIES[0]:
        return set()
    # A check may report an exception as a violation, but a hang in its line is another bug.
    kind = crash.kind
    law = ""
    if kind == "oracle":
        kind = "exception"
        law = doubts.property_of(crash.example.data)
    traits = [*location_traits(crash, site_of(crash))]
    if not has_fields(crash):
        traits += difference_traits(crash)
    return {
        (crash.package, kind, law, basis, *key)
        for basis, key, _ in traits
        if basis.strength is Strength.STRONG
    }
