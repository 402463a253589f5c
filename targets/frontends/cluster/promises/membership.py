"""Checks that the running nodes agree on who the members are."""

from __future__ import annotations

from collections.abc import Mapping, Set
from typing import Final

from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster
from fuzzfarm.targets.frontends.cluster.outcomes import Broken
from fuzzfarm.targets.frontends.cluster.promises import polling
from fuzzfarm.targets.frontends.cluster.promises.waiting import SILENT

PROMISE: Final = "membership"
MISSING: Final = "a running node is not listed as a member"
LINGERING: Final = "a node that has left is still listed as a member"
STABLE_S: Final = 1.5
"""The seconds for which the nodes must keep agreeing."""


def poll(cluster: Cluster) -> Broken | None:
    """Ask the nodes for their members, and return what is wrong with the answers."""
    views, errors = polling.ask_all(cluster, lambda node: access.members(cluster, node))
    return Broken(PROMISE, SILENT, polling.describe(errors)) if errors else compare(views)


def compare(views: Mapping[str, Set[str]]) -> Broken | None:
    """Return what is wrong with the member lists of all running nodes. A node may omit itself."""
    for name, view in views.items():
        if missing := views.keys() - view - {name}:
            return Broken(PROMISE, MISSING, f"{name} does not list {', '.join(sorted(missing))}")
    for name, view in views.items():
        if extra := set(view) - views.keys():
            return Broken(PROMISE, LINGERING, f"{name} lists {', '.join(sorted(extra))}")
    return None
