"""Checks that there is at most one leader, and none in a minority.

Polls are not simultaneous, and a deposed leader needs time to notice. So only a state that lasts
through all polls for the limit `step-down` is a violation.
"""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Callable, Sequence, Set
from typing import Final

from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Event, Node
from fuzzfarm.targets.frontends.cluster.outcomes import Broken
from fuzzfarm.targets.frontends.cluster.promises import polling, waiting
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.toolkit.machine_load import Deadline

PROMISE: Final = "one-leader"
TWO_LEADERS: Final = "two nodes are leaders at the same time"
IN_MINORITY: Final = "a node in a minority remains the leader"
NO_LEADER: Final = "there is no leader after the heal"
STABLE_S: Final = 0.5
ANSWER_S: Final = 2.0
"""The time limit of a poll during faults."""


def claims(
    cluster: Cluster, seconds: float = access.CALL_S, among: Sequence[Node] | None = None
) -> tuple[list[str], dict[str, Exception]]:
    """Return the names of the running nodes that consider themselves leaders, and the errors."""
    roles, errors = polling.ask_all(
        cluster, lambda it: access.is_leader(cluster, it, seconds), among
    )
    return [name for name, is_leader in roles.items() if is_leader], errors


def poll(cluster: Cluster) -> Broken | None:
    """Return what is wrong, unless all nodes answer and exactly one is the leader."""
    leaders, errors = claims(cluster)
    if len(leaders) > 1:
        return _suspicion(tuple(leaders))
    if errors:
        return Broken(PROMISE, waiting.SILENT, polling.describe(errors))
    return None if leaders else Broken(PROMISE, NO_LEADER, "no node considers itself the leader")


def _suspicion(names: tuple[str, ...]) -> Broken:
    if len(names) == 1:
        return Broken(PROMISE, IN_MINORITY, f"{names[0]} leads without reaching a majority")
    return Broken(PROMISE, TWO_LEADERS, f"{' and '.join(names)} consider themselves leaders")


@dataclasses.dataclass(frozen=True, slots=True)
class Round:
    """One poll of all nodes."""

    began_s: float
    ended_s: float
    leaders: Set[str]
    minority: Set[str]
    """The nodes that could not reach a majority at any time of the poll."""


class Suspicions:
    """The forbidden states that the latest round showed, with the times at which they began."""

    def __init__(self, settings: ClusterSettings) -> None:
        self._settings = settings
        self.open: dict[tuple[str, ...], tuple[float, Deadline]] = {}

    def observe(self, seen: Round) -> Broken | None:
        """Add a round, and return a state that has lasted too long. Raise MachineBusyError."""
        states: list[tuple[str, ...]] = [*itertools.combinations(sorted(seen.leaders), 2)]
        states += [(name,) for name in sorted(seen.leaders & seen.minority)]
        earlier = self.open
        self.open = {
            state: earlier.get(state)
            or (seen.ended_s, waiting.deadline(self._settings, "step-down"))
            for state in states
        }
        for state in earlier.keys() - self.open.keys():
            earlier[state][1].require_measured()
        for state, (since_s, deadline) in self.open.items():
            lasted_s = seen.began_s - since_s
            if deadline.is_over(lasted_s):
                return waiting.overdue(_suspicion(state), self._settings, "step-down", lasted_s)
        return None


class Watch:
    """Polls the roles while a schedule plays."""

    def __init__(self, cluster: Cluster, minority: Callable[[], Set[str]]) -> None:
        self._cluster = cluster
        self._minority = minority
        self._suspicions = Suspicions(cluster.settings)
        self._leaders: list[str] = []
        self.broken: Broken | None = None
        self.clear_s = 0.0
        """The start of the latest round that showed nothing forbidden."""

    def look(self) -> None:
        """Poll once, and note a change of leaders in the timeline. Raise MachineBusyError."""
        cluster = self._cluster
        began_s, minority = cluster.now_s(), self._minority()
        leaders, errors = claims(cluster, ANSWER_S)
        seen = Round(began_s, cluster.now_s(), set(leaders), minority & self._minority())
        if leaders != self._leaders and not errors.keys() & self._leaders:
            self._leaders = leaders
            text = f"leader: {', '.join(leaders) or 'none'}"
            cluster.timeline.append(Event(seen.ended_s, text, tuple(leaders)))
        self.broken = self.broken or self._suspicions.observe(seen)
        if not self._suspicions.open:
            self.clear_s = began_s
