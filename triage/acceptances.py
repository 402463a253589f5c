"""Adds and withdraws the acceptances of crashes and of whole groups."""

from __future__ import annotations

import dataclasses
from collections.abc import Collection, Iterator, Sequence

from fuzzfarm.harness.crashes import attribution, input_records, regressions, store
from fuzzfarm.harness.crashes.cause_groups.groups import groups_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.rulings import Accepted, AcceptedMember, Rulings
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery.registry import Found, Registry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.text import safe


def neighbours(home: Home, crash: Crash) -> list[Crash]:
    """Return the other stored crashes of a crash's target and package."""
    stored = (other for other in store.crashes(home) if isinstance(other, Crash))
    scope = crash.target, crash.package
    return [
        other for other in stored if (other.target, other.package) == scope and other.id != crash.id
    ]


def group_members(
    home: Home, crash: Crash, others: Sequence[Crash], decided: Rulings
) -> list[Crash]:
    """Return a crash and the rest of its group, without those that another decision accepts."""
    rest = withdrawn(decided, {crash.id, *crash.aliases, *accepted_with(crash, decided)})
    groups = groups_of(home, [crash, *others], {crash.target: rest})
    members = next(group.members for group in groups if crash in group.members)
    return [
        crash,
        *(other for other in members if other is not crash and not rest.acceptance(other)),
    ]


def accepted_with(crash: Crash, decided: Rulings) -> list[str]:
    """Return the IDs of the members of the accepted group that includes a crash."""
    members = decided.accepted_members
    groups = {member.group for member in members if member.crash in (crash.id, *crash.aliases)}
    return [member.crash for member in members if member.group in groups]


def added(decided: Rulings, crash: Crash, accepted: Accepted, group: str) -> Rulings:
    """Return the decisions with a crash's new acceptance. Without `group`, an earlier one stays."""
    names = {crash.id, *crash.aliases}
    groups = (
        {group} if group else {it.group for it in decided.accepted_members if it.crash in names}
    )
    rest = withdrawn(decided, names)
    members = (*rest.accepted_members, *(AcceptedMember(crash.id, name) for name in groups))
    return dataclasses.replace(rest, accepted=(*rest.accepted, accepted), accepted_members=members)


def with_subjects(decided: Rulings, crash: Crash) -> Rulings:
    """Return the decisions with the subjects of a crash that has just been accepted."""
    subjects = (*decided.accepted_subjects, *attribution.accepted_subjects(crash))
    return dataclasses.replace(decided, accepted_subjects=subjects)


def withdrawn(decided: Rulings, names: Collection[str]) -> Rulings:
    """Return the decisions without the acceptances of the crashes with these IDs."""
    return dataclasses.replace(
        decided,
        accepted=tuple(item for item in decided.accepted if item.crash not in names),
        accepted_members=tuple(
            item for item in decided.accepted_members if item.crash not in names
        ),
        accepted_subjects=tuple(
            item for item in decided.accepted_subjects if item.crash not in names
        ),
    )


def remove_inputs(
    found: Found, crash: Crash, registry: Registry, names: Collection[str] = ()
) -> Iterator[str]:
    """Remove the inputs that accepting stored for a crash and these IDs; yield a line for each."""
    try:
        folder = regressions.folder_for(crash, registry)
    except FarmError:  # the code is gone, but its input must still be found
        folder = crash.checks[0]
    with_names = dataclasses.replace(crash, aliases=(*crash.aliases, *names))
    copies = regressions.copies_of(found, folder, with_names)
    own = [path for path in copies if input_records.read(path).is_from_accept]
    for path in copies:
        if path in own:
            regressions.remove(path)
            yield f"{crash.id}  removed {safe(str(path))}"
        else:
            yield (
                f"{crash.id}  {safe(str(path))} stays as a regression input; delete it if runs "
                "should not replay it"
            )
