"""The interface through which the coordinator reaches its nodes. It does not depend on dask."""

from __future__ import annotations

from collections.abc import Sequence
from concurrent.futures import CancelledError, Future
from typing import NamedTuple, Protocol

from fuzzfarm.harness.distributed.messages import NodeCall, NodeError
from fuzzfarm.targets.support.errors import MissingError


class ClusterMember(NamedTuple):
    """A node of the cluster. `name` is the dask worker's name, or else its address."""

    address: str
    name: str
    cores: int


class NoReplyError(NodeError):
    """A node did not reply, so it may be dead, frozen or cut off. It may also come back."""


class SchedulerLostError(MissingError):
    """The scheduler has closed the connection or has stopped answering."""


class Nodes(Protocol):
    """The nodes of a cluster. Any thread may call these methods, and none of them blocks."""

    def members(self) -> Sequence[ClusterMember]:
        """Return the latest list of nodes. Raise SchedulerLostError if the scheduler is gone."""

    def submit(self, address: str, handler: str, message: bytes, timeout_s: float) -> Future[bytes]:
        """Start a call on one node. The future has its reply or a NodeError after `timeout_s`."""


def call_of(nodes: Nodes, address: str) -> NodeCall:
    """Return the function that calls a handler on one node and waits for its reply."""

    def call(handler: str, message: bytes, timeout_s: float, /) -> bytes:
        try:
            return nodes.submit(address, handler, message, timeout_s).result()
        except CancelledError:
            raise NoReplyError("the connection to the scheduler was closed") from None

    return call
