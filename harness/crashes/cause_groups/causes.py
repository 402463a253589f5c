"""Recognizes the cause of a group in a later crash, without needing the group's crashes."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Sequence

from fuzzfarm.harness.crashes.cause_groups.clues import Basis, Strength
from fuzzfarm.harness.crashes.cause_groups.demonstrated import demonstrated_traits, has_fields
from fuzzfarm.harness.crashes.cause_groups.differences import difference_traits
from fuzzfarm.harness.crashes.cause_groups.locations import location_traits, site_of
from fuzzfarm.harness.crashes.cause_groups.severity import SEVERITIES, severity_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.rulings import AcceptedCause
from fuzzfarm.targets.discovery.registry import Found
from fuzzfarm.targets.toolkit import doubts


def causes_of(members: Sequence[Crash], name: str, found: Found) -> list[AcceptedCause]:
    """Return the cause of each member of the group with this name.

    If the members share evidence, only that counts, because anything else about one of them may
    lead to another bug. Otherwise each member's strong evidence counts.
    """
    checks = found.target.checks
    public = tuple(sorted(key for key in checks if not getattr(checks[key], "sensitive", False)))
    evidence = [evidence_of(crash) if set(crash.checks) <= set(public) else {} for crash in members]
    common = set(evidence[0]).intersection(*evidence) if len(members) > 1 else set()
    causes = []
    for crash, own in zip(members, evidence, strict=True):
        strong = {digest for digest, basis in own.items() if basis.strength is Strength.STRONG}
        digests = tuple(sorted(common & strong or common or strong))
        causes.append(
            AcceptedCause(crash.id, name, severity_of(crash), bool(crash.doubt), public, digests)
        )
    return causes


def match(crash: Crash, causes: Iterable[AcceptedCause]) -> tuple[AcceptedCause, Basis] | None:
    """Return the first cause that explains a crash and is at least as serious, with the reason."""
    evidence = evidence_of(crash, with_wording=True)
    for cause in causes:
        shared = [basis for digest, basis in evidence.items() if digest in cause.evidence]
        if shared and set(crash.checks) <= set(cause.checks) and not _is_worse(crash, cause):
            return cause, shared[0]
    return None


def shares_strong_evidence(crash: Crash, others: Iterable[Crash]) -> bool:
    """Return whether strong evidence links a crash to another that is at least as severe."""
    evidence = evidence_of(crash).items()
    strong = {digest for digest, basis in evidence if basis.strength is Strength.STRONG}
    as_severe = SEVERITIES[: SEVERITIES.index(severity_of(crash)) + 1]
    return any(
        severity_of(other) in as_severe and not strong.isdisjoint(evidence_of(other))
        for other in others
    )


def _is_worse(crash: Crash, cause: AcceptedCause) -> bool:
    as_severe = SEVERITIES[: SEVERITIES.index(severity_of(crash)) + 1]
    return cause.severity not in as_severe or (cause.is_possible and not crash.doubt)


def evidence_of(crash: Crash, *, with_wording: bool = False) -> dict[str, Basis]:
    """Return the digests of the facts that can identify a crash's cause, even after lines move.

    A possible security bug has none, because each one needs a decision of its own. `with_wording`
    is for decisions that were stored before the crash's violation had fields.
    """
    if crash.split or crash.example.has_secret or severity_of(crash) == SEVERITIES[0]:
        return {}
    # A check may report an exception as a violation, but a hang in its line is another bug.
    kind = crash.kind
    law = ""
    if kind == "oracle":
        kind = "exception"
        law = doubts.property_of(crash.example.data)
    digests: dict[str, Basis] = {}
    traits = [*location_traits(crash, site_of(crash))]
    if with_wording or not has_fields(crash):
        traits += difference_traits(crash)
    # A rule alone, or mere leniency, would also cover bugs that a later change adds.
    demonstration = crash.example.failure.demonstration
    if demonstration is not None and demonstration.needs:
        specific = (Basis.BROKEN_RULE, Basis.NEEDS)
        traits += (trait for trait in demonstrated_traits(crash) if trait.basis in specific)
    for basis, key, _ in traits:
        if basis.strength is not Strength.WEAK and basis is not Basis.LINE_NUMBER:
            text = json.dumps([crash.package, kind, law, basis.name, *key])
            digests[hashlib.sha256(text.encode()).hexdigest()[:16]] = basis
    return digests
