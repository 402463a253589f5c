"""Waits until a new cluster keeps its promises without any fault."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster
from fuzzfarm.targets.frontends.cluster.outcomes import Broken
from fuzzfarm.targets.frontends.cluster.promises import leaders, membership, replicas, waiting
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit import machine_load
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure

SPREAD_SHARE: Final = 1 / 3
"""The part of `start_seconds` after which a cluster counts as one that does not copy writes."""
MOST_EXTENSION: Final = 3
"""The largest factor by which the machine's load extends `start_seconds`."""
_LINE_CHARACTERS: Final = 160


@dataclasses.dataclass(frozen=True, slots=True)
class Health:
    """The facts that the start has shown about a cluster."""

    has_copies: bool
    """Whether a write can be read on all nodes."""
    write_s: float
    """The seconds that one write took."""


def has_data(settings: ClusterSettings) -> bool:
    """Return whether a promise concerns keys and values."""
    return any("write" in access.NEEDS[promise] for promise in settings.promises)


def await_health(cluster: Cluster) -> Health:
    """Wait for a healthy cluster. Raise MissingError after `start_seconds`."""
    limit_s, began_s = cluster.settings.start_seconds, cluster.now_s()
    deadline = machine_load.Deadline(limit_s, "the cluster is not healthy", limit_s / 2)
    marker = replicas.Marker(replicas.Replicas(cluster))
    answering_s: float | None = None
    while True:
        try:
            cluster.require_alive()
        except ServerFailure as failure:
            raise _unhealthy(cluster, str(failure), "correct its command") from None
        problem = next(filter(None, _problems(cluster, marker)), None)
        waited_s = cluster.now_s() - began_s
        may_diverge = "convergence" not in cluster.settings.promises
        if problem and problem.summary == replicas.DIVERGED and may_diverge:
            answering_s = waited_s if answering_s is None else answering_s
            if waited_s - answering_s > SPREAD_SHARE * limit_s:
                problem = marker.poll(must_spread=False)
        if problem is None and has_data(cluster.settings):
            problem = marker.misread()
        if problem is None:
            return Health(marker.is_everywhere or not has_data(cluster.settings), marker.write_s)
        if problem.summary == replicas.MISREAD:
            cause = f"{problem.summary} ({problem.detail})"
            raise _unhealthy(cluster, cause, "make the client return the text that was written")
        if waited_s > MOST_EXTENSION * limit_s or deadline.is_over(waited_s):
            cause = f"{problem.summary.removesuffix(' after the heal')} ({problem.detail})"
            fix = "correct the settings or the client, or raise start_seconds"
            raise _unhealthy(cluster, f"after {waited_s:.0f} s, {cause}", fix)
        time.sleep(waiting.POLL_S)


def _problems(cluster: Cluster, marker: replicas.Marker) -> Iterator[Broken | None]:
    if "membership" in cluster.settings.promises:
        yield membership.poll(cluster)
    if "one-leader" in cluster.settings.promises:
        yield leaders.poll(cluster)
    if has_data(cluster.settings):
        yield marker.poll()


def _unhealthy(cluster: Cluster, cause: str, fix: str) -> MissingError:
    lines = [
        f"{name}: {log.strip().splitlines()[-1][-_LINE_CHARACTERS:]!r}"
        for name, log in cluster.logs().items()
        if log.strip()
    ]
    output = f"; the last output is {', '.join(lines[:3])}" if lines else ""
    text = f"cluster {cluster.settings.name} is not healthy without any fault: {cause}: {fix}"
    return MissingError(" ".join(f"{text}{output}".split()))
