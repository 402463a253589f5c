"""The features that a run tries on the user's scheduler."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.kit.life_cycle import Location
from fuzzfarm.targets.kit.trials import Trial, Trials
from fuzzfarm.targets.scheduler.inputs import examples
from fuzzfarm.targets.scheduler.inputs.probes import Probe
from fuzzfarm.targets.scheduler.interface import SYNTAX, Behavior, Parts
from fuzzfarm.targets.scheduler.subjects.code import OwnParts

_CHECKS: Final = ("due",)
_MANY_JOBS: Final = ("add", "remove", "tick_on_time")
_INVALID: Final = ("add_with_invalid_expression", "tick_on_time", "ask_invalid", "ask")
_WITH_SYNTAX: Final = {
    "names": ("0 0 * feb *", "0 0 * * tue", "0 0 * * sun"),
    "sunday-7": ("0 0 * * 7", "0 0 * * 5-7", "0 0 * * 3,7"),
    "open-steps": ("0/15 * * * *", "0 3/5 * * *", "0 0 1/7 * *"),
    "wrapping-ranges": ("50-2 * * * *", "0 22-14 * * *", "0 0 30-2 * *", "0 0 * * 5-2"),
}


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
    if shape is not None and shape.code.has_threads:
        yield Trial("concurrent", True, ("concurrent",))


def _of_expressions(parts: Parts) -> Iterator[Trial]:
    for days in ("either", "both"):
        yield _of_probes("days", days, examples.with_both_days())
    for word in SYNTAX:
        yield _of_probes("syntax", [word], map(Probe, _WITH_SYNTAX[word]))
    yield _of_probes("zones", True, examples.at_clock_changes())
    if parts.rejections is None:
        yield Trial("validates", True, _CHECKS, steps=_INVALID)


def _of_probes(key: str, value: object, probes: Iterable[Probe]) -> Trial:
    """Return a trial with one job in each case, so that an open crash spoils few of them."""
    return Trial(key, value, ("expressions",), [*map(Probe.encode, probes)], cost=3)


TRIALS: Final = Trials(_features)
