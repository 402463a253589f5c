"""Runs a function against a fresh cluster, in a process with a network of its own."""

from __future__ import annotations

import contextlib
import pathlib
import signal
from collections.abc import Callable
from typing import Final, TypeVar

from fuzzfarm.targets.frontends.cluster import forks
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster
from fuzzfarm.targets.frontends.cluster.nodes.cluster import RealCluster
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.support import temporary_folders
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.world import lans
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

T = TypeVar("T")
LONGEST_S: Final = 3600.0


def with_cluster(
    settings: ClusterSettings, body: Callable[[Cluster], T], seconds: float = LONGEST_S
) -> T:
    """Call `body` with an empty cluster in a forked process, and return its result.

    The result must be picklable. An exception is raised here, with its type, key and notes. Raise
    Undecided if the process is killed or takes longer than `seconds`.
    """
    is_routed = can_partition()

    def run(folder: pathlib.Path) -> T:
        lan = lans.RoutedLan() if is_routed else lans.LoopbackLan()
        with contextlib.closing(RealCluster(settings, lan, folder)) as cluster:
            return body(cluster)

    with contextlib.ExitStack() as stack:
        try:
            folder = stack.enter_context(temporary_folders.temporary_folder("fuzzfarm-nodes-"))
        except OSError as error:
            fix = "set TMPDIR to a writable folder"
            raise MissingError(f"cannot create the nodes' folders ({error}): {fix}") from None
        try:
            return forks.call(lambda: run(folder), seconds)
        except forks.NoResult as error:
            raise _undecided(error.code) from None


def can_partition() -> bool:
    """Return whether this process can give nodes network namespaces."""
    return not lans.obstacle()


def _undecided(code: int | None) -> Undecided:
    if code is None:
        reason = "a trial did not end: give each call of the client a timeout"
        return Undecided("trials that did not end", reason)
    how = signal.strsignal(-code) if code < 0 else f"exit code {code}"
    reason = f"the process of the clients ended ({how}): check the client and the free memory"
    return Undecided("trials whose clients' process ended", reason)
