"""Decides whether a crash is accepted, for runs, triage, issues, exports and reports."""

from __future__ import annotations

import dataclasses

from fuzzfarm.harness.crashes.attribution import is_of_other_subject
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.rulings import Accepted, Rulings


def acceptance_of(crash: Crash, decided: Rulings) -> Accepted | None:
    """Return the decision that accepts a crash, or None if it is not accepted.

    For a later crash of an accepted group, this is the decision about a member, and its reason
    also names the evidence. Such a crash adds no evidence, so an acceptance cannot spread.
    """
    own = decided.acceptance(crash)
    if own or not decided.accepted_causes:
        return own
    # A crash that has had a fix of its own has a cause of its own.
    if decided.keeps_apart(crash) or not crash.is_open or crash.state == "regressed":
        return None
    if crash.widening is not None:  # the accepted bug did not make its input fail
        return None
    from fuzzfarm.harness.crashes.cause_groups.causes import (
        match,  # most runs need no rules for groups
    )

    accepted = {item.crash: item for item in decided.accepted}
    causes = (
        cause
        for cause in decided.accepted_causes
        if cause.crash in accepted and not is_of_other_subject(crash, cause.crash, decided)
    )
    found = match(crash, causes)
    if found is None:
        return None
    cause, basis = found
    member = accepted[cause.crash]
    reason = f"{member.reason} (with the group of {cause.crash}: {basis.description})"
    return dataclasses.replace(member, reason=reason)
