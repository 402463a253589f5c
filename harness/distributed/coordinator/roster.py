"""Tracks the nodes of a run from their arrival until they are ready, lost or left out."""

from __future__ import annotations

import dataclasses
import itertools
import queue
import threading
import urllib.parse
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from typing import Final, NamedTuple, Protocol

from fuzzfarm.harness.distributed.coordinator.nodes import (
    ClusterMember,
    Nodes,
    NoReplyError,
    call_of,
)
from fuzzfarm.harness.distributed.messages import NodeCall

RETRY_S: Final = 2.0
"""The pause before a node that failed is prepared again."""
MOST_FAILURES: Final = 3
"""The number of errors in slices after which a node gets no further attempt."""


class _Offer(Protocol):
    @property
    def missing(self) -> Mapping[str, str]: ...


class _Delivery(_Offer, Protocol):
    @property
    def workspace(self) -> str: ...


class NodePreparer(Protocol):
    """The part of a `Shipment` that prepares nodes."""

    def survey(self, call: NodeCall, /) -> _Offer:
        """Return the jobs that a node cannot run. Raise NodeError if it is unusable."""

    def deliver(self, call: NodeCall, /) -> _Delivery:
        """Send the project to a node. Raise NodeError if that fails."""


@dataclasses.dataclass(slots=True, eq=False)
class Stay:
    """One node's part in a run. A node that was lost and comes back begins a new one."""

    member: ClusterMember
    serial: int
    key: str
    """The node's name, with a number if the name has had a stay before."""
    is_retry: bool
    workspace: str | None = None
    """The name of the node's copy of the project, once it is ready."""
    number: int = 0
    """The number of the node's next order."""
    is_busy: bool = True
    """Whether the node is being prepared, or an order is in flight."""
    is_reported: bool = False
    """Whether the node was reported as left out because it can run no job."""
    is_ending: bool = False
    """Whether the latest order was a last one."""

    @property
    def host(self) -> str:
        """The node's machine."""
        return urllib.parse.urlsplit(self.member.address).hostname or self.member.address


class Surveyed(NamedTuple):
    """The jobs that a node cannot run. With `workspace`, the node is ready."""

    stay: Stay
    missing: Mapping[str, str]
    workspace: str | None = None


class FailedPreparation(NamedTuple):
    """The error that ended the preparation of a node."""

    stay: Stay
    error: Exception


class Replied(NamedTuple):
    """The completed call of a slice."""

    stay: Stay
    reply: Future[bytes]


News = Surveyed | FailedPreparation | Replied


class Roster:
    """The current stays by address. All that happens to them arrives in the queue `news`."""

    def __init__(self, nodes: Nodes, project: NodePreparer, clock: Callable[[], float]) -> None:
        self._nodes, self._project, self._clock = nodes, project, clock
        self.stays: dict[str, Stay] = {}
        self.news: queue.SimpleQueue[News] = queue.SimpleQueue()
        self._serials = itertools.count(1)
        self._retry_s: dict[str, float] = {}
        """The time of the next attempt for each failed node, which is infinite if it gets none."""
        self._failures: dict[str, int] = {}
        self._counts: dict[str, int] = {}

    def arrivals(self, members: Sequence[ClusterMember]) -> Iterator[Stay]:
        """Begin to prepare the members that are new or due for another attempt, and yield them."""
        for address in self._retry_s.keys() - {member.address for member in members}:
            del self._retry_s[address]  # another worker may take the address
            self._failures.pop(address, None)
        for member in members:
            address = member.address
            if address not in self.stays and self._retry_s.get(address, 0.0) <= self._clock():
                count = self._counts[member.name] = self._counts.get(member.name, 0) + 1
                key = member.name if count == 1 else f"{member.name} (attempt {count})"
                stay = Stay(member, next(self._serials), key, is_retry=address in self._retry_s)
                self.stays[address] = stay
                threading.Thread(target=self._prepare, args=(stay,), daemon=True).start()
                yield stay

    def departures(self, members: Sequence[ClusterMember]) -> list[Stay]:
        """Return the idle stays whose nodes are gone. The call of a busy one fails by itself."""
        gone = self.stays.keys() - {member.address for member in members}
        return [self.stays[address] for address in gone if not self.stays[address].is_busy]

    def is_current(self, stay: Stay) -> bool:
        """Return whether a stay has not ended."""
        return self.stays.get(stay.member.address) is stay

    def end(self, stay: Stay, error: Exception | None = None) -> None:
        """End a stay. The node gets another attempt unless its error is likely to recur."""
        address = stay.member.address
        del self.stays[address]
        is_final = False
        if not isinstance(error, NoReplyError):
            self._failures[address] = self._failures.get(address, 0) + 1
            is_final = stay.workspace is None or self._failures[address] >= MOST_FAILURES
        self._retry_s[address] = float("inf") if is_final else self._clock() + RETRY_S

    def send(self, stay: Stay, order: bytes, timeout_s: float) -> None:
        """Start a slice on a node."""
        stay.is_busy = True
        future = self._nodes.submit(stay.member.address, "slice", order, timeout_s)
        future.add_done_callback(lambda done: self.news.put(Replied(stay, done)))

    def _prepare(self, stay: Stay) -> None:
        """Survey a node and deliver the project, in a thread that ends when the node is ready."""
        call = call_of(self._nodes, stay.member.address)
        try:
            self.news.put(Surveyed(stay, self._project.survey(call).missing))
            delivery = self._project.deliver(call)
            self.news.put(Surveyed(stay, delivery.missing, delivery.workspace))
        except Exception as error:  # the loop raises it again unless it is the node's fault
            self.news.put(FailedPreparation(stay, error))
