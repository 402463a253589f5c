"""Decides which new inputs are worth sending to every node. This module does no I/O.

Nodes that start together find different inputs for the same branches. Only a node can measure an
input, so the nodes of a job form a tree, in the order in which they joined. An input that is new to
its finder is measured by the finder's parent, then by that node's parent, and so on. It is
published if the root needs it too, and it is redundant as soon as one of them does not.

A node only reviews the inputs of later nodes, so two equivalent inputs never displace each other.
Each node has at most `CHILDREN` children, so its traffic does not depend on the size of the tree.
"""

from __future__ import annotations

import bisect
import collections
import dataclasses
from collections.abc import Iterator
from typing import Final

CHILDREN: Final = 8
DIRECT_PER_S: Final = 5.0
"""The rate of finds of one job up to which they are published without a review."""
DIRECT_BURST: Final = 50.0
"""The number of finds of one job that may be published without a review at one time."""
FEW_NODES: Final = 4
"""The number of nodes of one job up to which all finds are published, as between local workers."""
PATIENCE_S: Final = 60.0
"""The time for which an input may wait for one review. Some engines do not measure inputs."""


@dataclasses.dataclass(slots=True)
class InputReview:
    """An input on its way to the root. Nodes are numbered in the order in which they joined."""

    name: str
    holder: int
    """The earliest node that is known to need the input."""
    reviewer: int = -1
    since_s: float = 0.0


class ReviewTree:
    """The nodes that run one job, and the inputs that wait for their verdicts."""

    def __init__(self) -> None:
        self._members: list[int] = []
        self._open: collections.OrderedDict[str, InputReview] = collections.OrderedDict()
        """The inputs under review, with the one that has waited longest first."""
        self._unsent: dict[int, list[str]] = {}
        self._allowance, self._refilled_s = DIRECT_BURST, 0.0

    def join(self, node: int) -> None:
        """Add a node that has started to run the job."""
        bisect.insort(self._members, node)

    def leave(self, node: int, now_s: float) -> list[str]:
        """Remove a node, and return the inputs that no other node is left to review."""
        self._members.remove(node)
        self._unsent.pop(node, None)
        orphans = [review for review in self._open.values() if review.reviewer == node]
        return [review.name for review in orphans if not self._pass_up(review, now_s)]

    def admits(self, count: int, now_s: float) -> bool:
        """Return whether this many finds of one report may be published without a review."""
        earned = (now_s - self._refilled_s) * DIRECT_PER_S
        # Every find is charged, so that the allowance stays empty for as long as a flood lasts.
        balance = min(DIRECT_BURST, self._allowance + earned) - count
        self._allowance, self._refilled_s = max(balance, -DIRECT_BURST), now_s
        return len(self._members) <= FEW_NODES or balance >= 0

    def submit(self, name: str, node: int, now_s: float) -> bool:
        """Start the review of a node's find. Return False if no earlier node can review it."""
        return self._pass_up(InputReview(name, node), now_s)

    def is_with(self, name: str, node: int) -> bool:
        """Return whether the input waits for the verdict of this node."""
        return name in self._open and self._open[name].reviewer == node

    def approve(self, name: str, now_s: float) -> bool:
        """Pass an input that its reviewer needs to the next one. Return False if none is left."""
        review = self._open[name]
        review.holder = review.reviewer
        return self._pass_up(review, now_s)

    def withdraw(self, name: str) -> None:
        """End the review of an input."""
        self._open.pop(name, None)

    def for_node(self, node: int) -> Iterator[str]:
        """Yield the inputs that a node has to review, newest first. Each is yielded once."""
        names = self._unsent.get(node, [])
        while names:
            if self.is_with(name := names.pop(), node):
                yield name

    def overdue(self, now_s: float) -> list[str]:
        """End the reviews that began more than `PATIENCE_S` ago, and return their inputs."""
        names = []
        while self._open and next(iter(self._open.values())).since_s < now_s - PATIENCE_S:
            names.append(self._open.popitem(last=False)[0])
        return names

    def _pass_up(self, review: InputReview, now_s: float) -> bool:
        self._open.pop(review.name, None)
        earlier = bisect.bisect_left(self._members, review.holder)
        if not earlier:
            return False
        review.reviewer, review.since_s = self._members[(earlier - 1) // CHILDREN], now_s
        self._open[review.name] = review
        self._unsent.setdefault(review.reviewer, []).append(review.name)
        return True
