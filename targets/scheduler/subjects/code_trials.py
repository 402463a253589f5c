"""The features that a run tries on the user's scheduler."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.trials import Trial, Trials
from fuzzfarm.targets.scheduler.interface import SYNTAX, Parts

_CHECKS: Final = ("due",)
_MANY_JOBS: Final = ("add", "remove", "tick_on_time", "ask")


def _features(parts: Parts) -> Iterator[Trial]:
    if parts.scheduler is not None:
        for policy in ("once", "all", "skip"):
            yield Trial("missed", policy, _CHECKS, steps=("tick", "restart"))
    for days in ("either", "both"):
        yield Trial("days", days, _CHECKS, steps=_MANY_JOBS)
    for word in SYNTAX:
        yield Trial("syntax", [word], _CHECKS, steps=_MANY_JOBS)
    yield Trial("zones", True, _CHECKS)


TRIALS: Final = Trials(_features)
