"""The features that a run tries on the user's scheduler."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.life_cycle import Location
from fuzzfarm.targets.frontends.pyfunction.as_subject.trials import Trial, Trials
from fuzzfarm.targets.scheduler.interface import SYNTAX, Behavior, Parts
from fuzzfarm.targets.scheduler.subjects.code import OwnParts

_CHECKS: Final = ("due",)
_MANY_JOBS: Final = ("add", "remove", "tick_on_time", "ask")
_INVALID: Final = ("add_with_invalid_expression", "tick_on_time", "ask_invalid", "ask")


def _features(parts: Parts) -> Iterator[Trial]:
    if parts.has_timers:
        yield Trial("grace", 1, _CHECKS, steps=_MANY_JOBS)
    elif parts.scheduler is not None:
        for policy in ("once", "all", "skip"):
            yield Trial("missed", policy, _CHECKS, steps=("tick", "restart"))
        if Behavior.FAILS in parts.behaviors:
            yield Trial("isolates", True, _CHECKS, steps=("change_callback", "tick_on_time"))
    shape = parts.shape if isinstance(parts, OwnParts) else None
    if shape is not None and shape.life.location is not Location.NONE:
        yield Trial("persistent", True, _CHECKS)
    if parts.scheduler is None or "add" in parts.names:
        yield from _of_expressions(parts)
    if parts.scheduler is not None:
        yield Trial("concurrent", True, ("concurrent",))


def _of_expressions(parts: Parts) -> Iterator[Trial]:
    for days in ("either", "both"):
        yield Trial("days", days, _CHECKS, steps=_MANY_JOBS)
    for word in SYNTAX:
        yield Trial("syntax", [word], _CHECKS, steps=_MANY_JOBS)
    yield Trial("zones", True, _CHECKS)
    if parts.rejections is None:
        yield Trial("validates", True, _CHECKS, steps=_INVALID)


TRIALS: Final = Trials(_features)
