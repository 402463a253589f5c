"""Replays a stored schedule."""

from __future__ import annotations

from fuzzfarm.targets.cluster.schedules import parse
from fuzzfarm.targets.cluster.settings import ClusterSettings
from fuzzfarm.targets.cluster.trials import run_trial
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.oracles import Violation


def check(data: bytes, settings: ClusterSettings) -> None:
    """Play a schedule, and raise an exception if the cluster breaks a promise."""
    verdict = run_trial(settings, parse(data.decode(errors="replace")))
    if verdict.death:
        raise verdict.death
    for broken in verdict.broken:
        raise Violation(f"{broken.promise}: {broken.summary}", broken.detail)
    for reason in verdict.undecided:
        raise MissingError(reason)
