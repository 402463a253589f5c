"""Computes the figures of a series of nights from its events (see README.md)."""

from __future__ import annotations

import collections
import statistics
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.reports.bench.nights.series import Night
from fuzzfarm.reports.changes.nights import without_lane

REGAINED: Final = 0.99


class Figures(NamedTuple):
    """The result of a series. A share is None if no night allows measuring it."""

    branches: int
    crashes: int
    saturated_share: float | None
    regain_share: float | None


class _Check(NamedTuple):
    active_s: float
    edges: int


def figures_of(nights: Sequence[Night]) -> Figures:
    """Return the figures of these consecutive nights."""
    best = collections.Counter[str]()
    previous: dict[str, _Check] = {}
    crashes: set[str] = set()
    saturated, regains = [], []
    for night in nights:
        checks = _checks(night)
        found = [it for it in night if it["event"] == "CrashFound" and it["crash"] not in crashes]
        crashes.update(event["crash"] for event in found)
        yielding = {name for name, check in checks.items() if check.edges > best[name]}
        yielding.update(without_lane(event["job"]) for event in found)
        total_s = sum(check.active_s for check in checks.values())
        if previous and total_s:
            regains.append(_regain_s(night, checks, previous) / total_s)
            if yielding and len(checks) > 1:
                idle = (check for name, check in checks.items() if name not in yielding)
                saturated.append(sum(check.active_s for check in idle) / total_s)
        best |= collections.Counter({name: check.edges for name, check in checks.items()})
        previous = checks
    return Figures(
        branches=best.total(),
        crashes=len(crashes),
        saturated_share=statistics.median(saturated) if saturated else None,
        regain_share=statistics.median(regains) if regains else None,
    )


def _checks(night: Night) -> dict[str, _Check]:
    checks: dict[str, _Check] = {}
    for end in (event for event in night if event["event"] == "JobFinished"):
        name = without_lane(end["job"])
        active_s, edges = checks.get(name, (0.0, 0))
        checks[name] = _Check(active_s + end["active_s"], max(edges, end["edges"]))
    return checks


def _regain_s(night: Night, checks: Mapping[str, _Check], previous: Mapping[str, _Check]) -> float:
    """Return the time until the checks had their previous branches, or all of it if never."""
    regained_s = {name: check.active_s for name, check in checks.items() if name in previous}
    for event in night:
        if event["event"] == "Progress" and (name := event["job"]) in regained_s:
            is_regained = event["edges"] >= REGAINED * previous[name].edges
            if is_regained:
                regained_s[name] = min(regained_s[name], event["active_s"])
    return sum(regained_s.values())
