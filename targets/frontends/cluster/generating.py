"""Generates fault schedules: each fault alone at first, and then longer and overlapping ones."""

from __future__ import annotations

import itertools
import random
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.frontends.cluster.schedules import (
    CUTS,
    LEADER,
    OTHERS,
    REPAIR_OF,
    Schedule,
    Step,
)
from fuzzfarm.targets.frontends.cluster.settings import FAULTS, ClusterSettings

FIRST_S: Final = 1.0
"""The time of the first fault. Clients write before it, so that there is something to lose."""
AFTER_S: Final = 2.0
"""The time for which clients continue after the last repair."""
SIMPLE_S: Final = 6.0
"""The duration of a fault in the first schedules. Most elections take less."""
DURATIONS_S: Final = (0.2, 1.0, 3.0, 3.0, 6.0, 6.0, 10.0)
LONG_S: Final = (15.0, 35.0)
"""The durations for slow failure detectors, which a few of the later schedules have."""
MOST_FAULTS: Final = 6
_LOSSES: Final = ("wipe", "leave")
"""The faults that remove a copy of the data for good."""


def allowed_faults(settings: ClusterSettings) -> tuple[str, ...]:
    """Return the faults that the user lists, or else those that the cluster must tolerate."""
    # A node that forgets its votes and its log may legitimately break the other promises.
    may_forget = set(settings.promises) <= {"membership", "convergence"}
    can_join = bool(settings.join or settings.admit or settings.arguments.get("join"))
    is_legitimate = {
        "wipe": can_join and may_forget,
        "join": can_join,
        "leave": bool(settings.leave),
    }
    wanted = settings.faults or [it for it in FAULTS if is_legitimate.get(it, True)]
    impossible = (*CUTS, *_LOSSES) if settings.nodes == 1 else ()
    return tuple(it for it in FAULTS if it in wanted and it not in impossible)


def schedules(nodes: int, faults: Sequence[str], seed: int) -> Iterator[Schedule]:
    """Yield schedules for a cluster of this size without end. They depend only on the arguments."""
    rng = random.Random(seed)
    names = [f"n{number}" for number in range(1, nodes + 1)]
    for victims in ([LEADER], names):
        for fault in rng.sample(faults, len(faults)):
            steps = _episode(fault, [rng.choice(victims)], FIRST_S, SIMPLE_S, rng)
            yield _schedule(steps, rng)
    for number in itertools.count():
        count = rng.randint(2, min(2 + number // 3, MOST_FAULTS))
        yield _schedule([*_mixed(names, faults, count, number, rng)], rng)


def _mixed(
    names: Sequence[str], faults: Sequence[str], count: int, number: int, rng: random.Random
) -> Iterator[Step]:
    """Yield the steps of up to `count` faults, about half of which overlap the one before."""
    minority = max((len(names) - 1) // 2, 1)
    time_s, losses = FIRST_S, 0
    long = rng.randrange(count) if number % 5 == 4 else None
    for index in range(count):
        choices = [it for it in faults if it not in _LOSSES or losses < minority]
        if not choices:
            return
        fault = rng.choice(choices)
        losses += fault in _LOSSES
        if rng.random() < 0.5:
            victims = [LEADER]
        elif fault in CUTS:
            victims = sorted(rng.sample(names, rng.randint(1, len(names) // 2)))
        elif fault == "kill" and rng.random() < 0.25:  # a power cut
            victims = list(names)
        else:
            victims = [rng.choice(names)]
        duration_s = rng.choice(LONG_S if index == long else DURATIONS_S)
        yield from _episode(fault, victims, time_s, duration_s, rng)
        overlaps = rng.random() < 0.5
        time_s += duration_s * rng.uniform(0.1, 0.9) if overlaps else duration_s + rng.uniform(0, 2)


def _episode(
    fault: str, victims: Sequence[str], time_s: float, duration_s: float, rng: random.Random
) -> list[Step]:
    """Return the steps of one fault and its repair."""
    nodes: tuple[str, ...] = () if fault == "join" else tuple(victims)
    targets: tuple[str, ...] = (OTHERS,) if fault in CUTS else ()
    if fault == "one-way" and rng.random() < 0.5:
        nodes, targets = targets, nodes
    steps = [Step(round(time_s, 1), fault, nodes, targets)]
    if fault in REPAIR_OF:
        # By the time of the repair, `leader` may be another node.
        named = () if LEADER in nodes or fault in CUTS else nodes
        steps.append(Step(round(time_s + duration_s, 1), REPAIR_OF[fault], named))
    return steps


def _schedule(steps: Sequence[Step], rng: random.Random) -> Schedule:
    ordered = tuple(sorted(steps, key=lambda step: step.time_s))
    return Schedule(ordered, round(ordered[-1].time_s + AFTER_S, 1), rng.randrange(1000))
