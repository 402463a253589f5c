"""Reads and validates the role changes in the nodes' logs."""

from __future__ import annotations

import itertools
import re
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.sqlite_cluster.member import BEGINS
from fuzzfarm.targets.toolkit.oracles import Violation

_CHANGE: Final = re.compile(r"\b(start|healthy|stop) (\w+)(?: in epoch (\d+))?$", re.MULTILINE)


HEALTHY: Final = "healthy "
"""The start of the log message with which a node reports that it is operational in its role."""


def runs(log: str) -> list[str]:
    """Split a node's log into one part for each of its processes."""
    return log.split(f" {BEGINS}\n")


def are_healthy(logs: Sequence[str]) -> bool:
    """Return whether the last role message in every log reports a healthy role."""
    changes = [_CHANGE.findall(log) for log in logs]
    return all(items and items[-1][0] == HEALTHY.strip() for items in changes)


def count_changes(logs: Mapping[str, Sequence[str]]) -> int:
    """Return the number of role changes in `logs`, which has one log for each run of each node.

    Raise Violation unless each change is one stop of the old role followed by one start of the new
    role. Also raise it if a "healthy" message does not directly follow its start, or if an epoch
    has two primaries.
    """
    count = 0
    led: dict[str, str] = {}
    for name, log in [(name, log) for name, lives in logs.items() for log in lives]:
        items = _CHANGE.findall(log)
        all_words = [f"{verb} {role}" for verb, role, _ in items]
        words = [word for word in all_words if not word.startswith(HEALTHY)]
        for before, word in itertools.pairwise(["", *all_words]):
            if word.startswith(HEALTHY) and before != word.replace(HEALTHY, "start "):
                detail = f"{name}: {before}, {word}"
                raise Violation(
                    "failover: a role is not logged as healthy exactly once after its start",
                    detail,
                    key="failover: a role does not become healthy once",
                )
        roles = [role for verb, role, _ in items if verb == "start"]
        right = [f"{verb} {role}" for role in roles for verb in ("start", "stop")]
        again = any(old == new for old, new in itertools.pairwise(roles))
        if again or words not in (right, right[:-1]):  # the last role may not have stopped
            detail = f"{name}: {', '.join(words)}"
            raise Violation(
                "failover: a role change is not logged as one stop and one start",
                detail,
                key="failover: a role does not stop and start once",
            )
        for epoch in [epoch for _, role, epoch in items if epoch and role == "primary"]:
            if led.setdefault(epoch, name) != name:
                detail = f"{led[epoch]} and {name} in epoch {epoch}"
                raise Violation("failover: an epoch has two primaries", detail)
        count += max(0, len(roles) - 1)
    return count
