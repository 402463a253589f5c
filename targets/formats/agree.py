"""The `agree` check: the subject accepts the same inputs as a second parser, with equal values."""

from __future__ import annotations

from fuzzfarm.targets.formats.flat import brief, difference
from fuzzfarm.targets.formats.implementation import (
    DecodeOutcome,
    Implementation,
    Partner,
    Silent,
    modes,
    outcome,
)
from fuzzfarm.targets.formats.wording import reworded


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if the verdict or the value differs and no known deviation applies."""
    for variant in modes(subject, data):
        if variant.compare is not None:
            variant.compare(data)
        if not variant.partners:
            continue
        mine = outcome(variant.decode, data)
        for partner in variant.partners:
            try:
                theirs = outcome(partner.decode, data)
            except Silent:
                continue
            found = _compare(mine, theirs, variant, partner)
            if found is None or any(
                exemption.excuses(data, mine, theirs) for exemption in partner.exemptions
            ):
                continue
            raise reworded(f"agree: {variant.name} {found[0]}", found[1])


def _compare(
    mine: DecodeOutcome, theirs: DecodeOutcome, subject: Implementation, partner: Partner
) -> tuple[str, str] | None:
    """Return the kind of difference and its details, or None if the outcomes agree."""
    if mine.accepted and not theirs.accepted:
        return (
            f"accepts what {partner.name} refuses: {theirs.refused}",
            f"the subject returns {brief(mine.value)}",
        )
    if theirs.accepted and not mine.accepted:
        return (
            f"refuses what {partner.name} accepts: {mine.refused}",
            f"{partner.name} returns {brief(theirs.value)}",
        )
    if not mine.accepted or partner.verdict_only:
        return None
    found = difference(subject.normal(mine.value), partner.normal(theirs.value))
    if found is None:
        return None
    return f"reads another value than {partner.name}: {found[0]}", found[1]
