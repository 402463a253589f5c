"""Waits for a cluster to reach a goal within a time limit, and measures how long that takes."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Unreachable
from fuzzfarm.targets.frontends.cluster.promises.waiting import POLL_S, until
from fuzzfarm.targets.toolkit import machine_load
from fuzzfarm.targets.toolkit.oracles import Violation

MARKS: Final = (0.5, 0.9)
"""The fractions of progress whose times are reported in addition to the total time."""


@dataclasses.dataclass(frozen=True, slots=True)
class Goal:
    """A state that a cluster must reach in time."""

    failure: str
    """A fixed phrase for missing the goal, such as `no node takes over`. It is the crash key."""
    limit: str
    """The key in the setting `limits` that overrides `default_s`: usually the scenario's name."""
    default_s: float
    stable_s: float = 0.0
    """The seconds for which the state must then last. They do not count towards the limit."""


@dataclasses.dataclass(frozen=True, slots=True)
class Pending:
    """The reason why a poll did not find the goal."""

    detail: str
    done: float = 0.0
    """The fraction of the goal that has been reached."""
    failure: str = ""
    """A more exact phrase than the goal's, if there is one."""


@dataclasses.dataclass(frozen=True, slots=True)
class Reached:
    """The time that a goal took. Its text continues a sentence: `after 1.2 s (limit 15 s)`."""

    took_s: float
    limit_s: float
    marks_s: tuple[float, ...] = ()
    """The time to each of `MARKS`, if the polls measured progress."""

    def __str__(self) -> str:
        marks = [f"{it:.0%} {at_s:.1f} s" for it, at_s in zip(MARKS, self.marks_s, strict=False)]
        return f"after {self.took_s:.1f} s ({', '.join([*marks, f'limit {self.limit_s:g} s'])})"


def wait(cluster: Cluster, goal: Goal, poll: Callable[[], Pending | None]) -> Reached:
    """Call `poll` until it returns None, and return how long that took.

    `poll` may raise Unreachable, which counts as pending. Raise a violation after the time limit,
    ServerFailure if a node ends, and MachineBusyError if the machine's load explains a delay.
    """
    limit_s = float(cluster.settings.limits.get(goal.limit, goal.default_s))
    deadline = machine_load.Deadline(limit_s, goal.failure)
    marks_s, has_progress = dict.fromkeys(MARKS, 0.0), False

    def measured(waited_s: float) -> Pending | None:
        nonlocal has_progress
        try:
            pending = poll()
        except Unreachable as error:
            pending = Pending(str(error))
        if pending is not None:
            has_progress = has_progress or pending.done > 0
            marks_s.update({mark: waited_s for mark in MARKS if pending.done < mark})
        return pending

    pending, waited_s = until(cluster, measured, deadline, cluster.now_s(), goal.stable_s)
    if pending is None:
        return Reached(waited_s, limit_s, tuple(marks_s.values()) if has_progress else ())
    advice = f"the limit is {limit_s:g} s, and the setting is limits.{goal.limit}"
    detail = f"{pending.detail}, after {waited_s:.1f} s ({advice})"
    raise Violation(pending.failure or goal.failure, detail)


def idle(cluster: Cluster, seconds: float) -> None:
    """Let the cluster run for some time. Raise ServerFailure if a node ends."""
    end_s = cluster.now_s() + seconds
    while cluster.now_s() < end_s:
        cluster.require_alive()
        time.sleep(POLL_S)
