"""Runs a function against a fresh cluster, in a process with a network of its own."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from fuzzfarm.targets.cluster.interfaces import Cluster
from fuzzfarm.targets.cluster.settings import ClusterSettings

T = TypeVar("T")


def with_cluster(settings: ClusterSettings, body: Callable[[Cluster], T]) -> T:
    """Call `body` with an empty cluster in a forked process, and return its result.

    The result must be picklable. An exception is raised here, with its type, key and notes.
    """
    raise NotImplementedError


def can_partition() -> bool:
    """Return whether this process can give nodes network namespaces."""
    raise NotImplementedError
