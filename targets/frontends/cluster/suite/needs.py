"""A scenario, and the settings that a cluster needs for it."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable

from fuzzfarm.targets.frontends.cluster import running
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings


@dataclasses.dataclass(frozen=True, slots=True)
class Scenario:
    """A fixed sequence of faults and checks."""

    play: Callable[[Cluster, float], str]
    """The function that takes an empty cluster and the scale, and returns its measurements."""
    promises: tuple[tuple[str, ...], ...]
    """The promises that the scenario checks. The user must make one of each inner tuple."""
    faults: tuple[str, ...] = ()
    """The faults that the scenario injects."""
    lacks: Callable[[ClusterSettings], str] | None = None
    """A function that describes any other need that the settings do not meet, or returns ""."""

    def unmet(self, settings: ClusterSettings) -> str:
        """Return what a cluster lacks for this scenario, as a noun phrase, or "" if nothing."""
        for choices in self.promises:
            if not set(choices) & set(settings.promises):
                return f"the promise {' or '.join(choices)}"
        for fault in self.faults:
            if settings.faults and fault not in settings.faults:
                return f"the fault {fault}"
        if {"partition", "one-way"} & set(self.faults) and not running.can_partition():
            return "network namespaces"
        return self.lacks(settings) if self.lacks else ""
