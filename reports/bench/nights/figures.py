"""Computes the figures of a series of nights from its events (see README.md)."""

from __future__ import annotations

import collections
from collections.abc import Sequence
from typing import NamedTuple

from fuzzfarm.reports.bench.nights.series import Night
from fuzzfarm.reports.changes.nights import without_lane


class Figures(NamedTuple):
    """The finds of a series, and the account of its last night."""

    branches: int
    crashes: int
    groups: int
    executions: int
    wall_s: float
    spent_s: dict[str, float]
    """The seconds of each activity. It is empty for a version that does not report them."""


def figures_of(nights: Sequence[Night]) -> Figures:
    """Return the figures of these consecutive nights."""
    best = collections.Counter[str]()
    for night in nights:
        for end in _events(night, "JobFinished"):
            name = without_lane(end["job"])
            best[name] = max(best[name], end["edges"])
    crashes = {found["crash"] for night in nights for found in _events(night, "CrashFound")}
    groups = [group["crashes"] for group in _events(nights[-1], "CrashesGrouped")]
    ends = _events(nights[-1], "JobFinished")
    spent_s = collections.defaultdict[str, float](float)
    for end in ends:
        for activity in end.get("activities", ()):
            spent_s[activity["name"]] += activity["spent_s"]
    return Figures(
        branches=best.total(),
        crashes=len(crashes),
        # A crash is in no group if it is the only one, or if its replay was too slow.
        groups=len(groups) + len(crashes.difference(*groups)),
        executions=sum(end["executions"] for end in ends),
        wall_s=sum(end["wall_s"] for end in _events(nights[-1], "RunFinished")),
        spent_s=dict(spent_s),
    )


def _events(night: Night, name: str) -> Night:
    return [event for event in night if event["event"] == name]
