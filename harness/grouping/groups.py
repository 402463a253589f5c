"""Divides crashes into groups that probably have one cause each, from stored data alone."""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Iterator, Sequence

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.fingerprint import blamed
from fuzzfarm.harness.grouping.clues import SuspiciousLine
from fuzzfarm.harness.grouping.differences import same_difference
from fuzzfarm.harness.grouping.severity import SEVERITIES, severity_of
from fuzzfarm.harness.home import Home

__all__ = ["SEVERITIES", "Group", "SuspiciousLine", "groups_of"]


@dataclasses.dataclass(frozen=True, slots=True)
class Group:
    """Crashes that probably have one cause. The group is named after its simplest member."""

    members: tuple[Crash, ...]
    """The crashes, with the simplest first."""
    simplest: Crash
    severity: str
    """The highest severity of a member, which is one of `SEVERITIES`."""
    title: str
    evidence: tuple[str, ...] = ()
    """The sentences that state what the members share. A group of one crash has none."""
    suspicious: tuple[SuspiciousLine, ...] = ()
    """The lines of the subject to look at first, with the most suspicious first."""


def groups_of(home: Home, crashes: Sequence[Crash]) -> list[Group]:  # noqa: ARG001 - for traces
    """Return the groups of these crashes, the most severe first. Each crash is in exactly one."""
    parts = collections.defaultdict(list)
    for crash in crashes:
        parts[crash.target, crash.package, crash.state == "fixed"].append(crash)
    groups = [group for part in parts.values() for group in _divided(part)]
    return sorted(
        groups, key=lambda it: (SEVERITIES.index(it.severity), -len(it.members), it.simplest.id)
    )


def _divided(crashes: Sequence[Crash]) -> Iterator[Group]:
    left = {crash.id: crash for crash in crashes}
    for clue in same_difference(crashes):
        if len(clue.crashes) > 1:
            members = [left.pop(name) for name in clue.crashes]
            yield _group(members, (f"All {len(members)} crashes {clue.fact}.",))
    yield from (_group([crash], ()) for crash in left.values())


def _group(crashes: Sequence[Crash], evidence: tuple[str, ...]) -> Group:
    members = tuple(sorted(crashes, key=lambda crash: (len(crash.data), crash.id)))
    simplest = members[0]
    call = blamed(simplest.example.failure, simplest.example.own)
    lines = (SuspiciousLine(call.file, call.line, call.source),) if call else ()
    severity = min(map(severity_of, members), key=SEVERITIES.index)
    return Group(members, simplest, severity, simplest.title, evidence, lines)
