"""Waits for a promise to hold, within a limit that allows for the machine's load."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable
from typing import Final, TypeVar

from fuzzfarm.targets.frontends.cluster.interfaces import Cluster
from fuzzfarm.targets.frontends.cluster.outcomes import Broken
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.toolkit import machine_load

T = TypeVar("T")
LIMITS: Final = {
    "membership": 60.0,
    "convergence": 30.0,
    "one-leader": 30.0,
    "durable": 30.0,
    "linearizable": 30.0,
    "step-down": 20.0,
}
"""The default seconds for each key of the setting `limits` that trials use."""
POLL_S: Final = 0.1
SILENT: Final = "a node does not answer after the heal"
_TIMER_SHARE: Final = 0.75
"""The part of a limit that a cluster is assumed to spend on timers, which load does not stretch."""

Poll = Callable[[], Broken | None]
"""A function that returns what is wrong at the moment."""


def limit_s(settings: ClusterSettings, name: str) -> float:
    """Return the seconds of a limit."""
    return float(settings.limits.get(name, LIMITS[name]))


def deadline(settings: ClusterSettings, name: str) -> machine_load.Deadline:
    """Return a deadline for a limit."""
    seconds = limit_s(settings, name)
    return machine_load.Deadline(seconds, f"{name} is not reached", _TIMER_SHARE * seconds)


def overdue(broken: Broken, settings: ClusterSettings, name: str, waited_s: float) -> Broken:
    """Return a violation with the limit that it missed in its detail."""
    limit = f"limits.{name} is {limit_s(settings, name):g}"
    return dataclasses.replace(broken, detail=f"{broken.detail}, after {waited_s:.1f} s ({limit})")


def wait(
    cluster: Cluster, name: str, poll: Poll, since_s: float, stable_s: float = 0.0
) -> Broken | None:
    """Poll until nothing is wrong for `stable_s`, or return what is wrong after the limit `name`.

    Raise MachineBusyError if the load explains a delay, and ServerFailure if a node ends.
    """
    limit = deadline(cluster.settings, name)
    # Earlier waits may have used up the time, and one lost reply proves nothing.
    broken, waited_s = until(cluster, lambda _: poll(), limit, since_s, stable_s, least_failures=3)
    if broken is None:
        return None
    cluster.require_alive()
    return overdue(broken, cluster.settings, name, waited_s)


def until(
    cluster: Cluster,
    poll: Callable[[float], T | None],
    limit: machine_load.Deadline,
    since_s: float,
    stable_s: float,
    *,
    least_failures: int = 1,
) -> tuple[T | None, float]:
    """Call `poll` with the seconds since `since_s`, until it has returned None for `stable_s`.

    Return None and the time of the first of those polls. Once the limit is over and enough polls
    have failed, return the result and the time of the last one instead.
    """
    held_s: float | None = None
    failures = 0
    while True:
        cluster.require_alive()
        # A poll of many nodes is slow. Its result counts for the time at which it began.
        waited_s = cluster.now_s() - since_s
        if (wrong := poll(waited_s)) is None:
            held_s = waited_s if held_s is None else held_s
            if waited_s - held_s >= stable_s:
                limit.require_measured()
                return None, held_s
        else:
            held_s, failures = None, failures + 1
            if failures >= least_failures and limit.is_over(waited_s):
                return wrong, waited_s
        time.sleep(POLL_S)
