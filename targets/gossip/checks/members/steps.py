"""The steps of the check `members`, and the invariants that must hold between them."""

from __future__ import annotations

import contextlib
import random
import shutil
from collections.abc import Callable, Iterator
from typing import Final

from fuzzfarm.targets.frontends.cluster.interfaces import Node
from fuzzfarm.targets.frontends.cluster.promises import membership, polling
from fuzzfarm.targets.frontends.cluster.promises.waiting import SILENT
from fuzzfarm.targets.frontends.cluster.suite import views
from fuzzfarm.targets.frontends.cluster.suite.waiting import Goal, Pending, wait
from fuzzfarm.targets.gossip.checks.members.programs import Operator
from fuzzfarm.targets.gossip.checks.wording import violation
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure

SIZES: Final = (3, 5)
"""The smallest and the largest number of members in a cluster."""
STEPS: Final = 6
"""The number of steps that are run on one cluster."""
PATIENCE_S: Final = 90.0
"""The wall-clock seconds within which a cluster must converge.

A serf agent catches up on missed updates within 15 s, and lets a name move to another address after
30 s.
"""
NOT_STARTED: Final = "gossip: a member does not start"
ENDED: Final = "gossip: a member ends by itself"
_NOT_ANSWERING: Final = "gossip: a member does not answer"
_KEYS: Final = {
    membership.MISSING: "gossip: a member that is there counts as gone",
    membership.LINGERING: "gossip: a member that is gone counts as there",
    SILENT: _NOT_ANSWERING,
}
"""The crash key of this check for each violation of the promise `membership`."""


class Members:
    """The steps on one cluster. Each returns without waiting for the members to agree."""

    def __init__(self, operator: Operator) -> None:
        self.cluster, self._operator = operator.cluster, operator
        self.slots: list[Node] = []
        """The nodes whose name and address no other node has taken."""
        self.agreed_s: list[float] = []
        """The wall-clock seconds that each convergence took."""

    def begin(self, count: int) -> None:
        """Start the first members, and wait until they agree."""
        self.cluster.found(count)
        self.slots += self.cluster.nodes
        for node in self.slots:
            self._introduce(node)
        self.settle()

    def mishap(self, chance: random.Random) -> None:
        """Kill, pause or remove a member, or bring it back if it is not running."""
        node, is_noticed = chance.choice(self.slots), chance.random() < 0.5
        harm = chance.choice([self.cluster.kill, self.cluster.pause, self.leave])
        if node.state != "running":
            self.bring_back(node)
        elif len(polling.running(self.cluster)) > 1:  # a member must remain to observe the failure
            harm(node)
        if is_noticed:
            self.settle()

    def change(self, chance: random.Random) -> None:
        """Kill a member, and give its name or its address to a new one.

        No member is paused here. If all others moved during the pause, it could not find them.
        """
        node, moves = chance.choice(self.slots), chance.random() < 0.5
        self.cluster.kill(node)
        # A name stays taken until the other members have detected the crash.
        if moves or chance.random() < 0.5:
            self.settle()
        (self.move if moves else self.replace)(node)

    def leave(self, node: Node) -> None:
        """Make a member leave gracefully."""
        self._insist(_NOT_ANSWERING, self._operator.remove, node)

    def bring_back(self, node: Node) -> None:
        """Resume a paused member, or start one that is not running."""
        if node.state == "paused":
            self.cluster.resume(node)
        else:
            self.cluster.start(node, polling.running(self.cluster))
            self._introduce(node)

    def move(self, node: Node) -> None:
        """Restart a member that is down at a new address, with its name and its data."""
        successor = self.cluster.add(name=node.name)
        shutil.copytree(node.folder, successor.folder, dirs_exist_ok=True)
        self._succeed(node, successor)

    def replace(self, node: Node) -> None:
        """Start a member with a new name at the address of one that is down."""
        self._succeed(node, self.cluster.add(address=node.address))

    def settle(self, stable_s: float = 0.0) -> None:
        """Wait until the running members have seen exactly one another for `stable_s` seconds."""
        goal = Goal(_NOT_ANSWERING, membership.PROMISE, PATIENCE_S, stable_s)
        with _own_keys(ENDED):
            self.agreed_s.append(wait(self.cluster, goal, self._what_is_wrong).took_s)

    def _succeed(self, node: Node, successor: Node) -> None:
        self.slots[self.slots.index(node)] = successor
        self.bring_back(successor)

    def _introduce(self, node: Node) -> None:
        self._insist(NOT_STARTED, self._operator.introduce, node)

    def _insist(self, key: str, action: Callable[[Node], None], node: Node) -> None:
        """Repeat an action of the operator until the node responds to it."""
        with _own_keys(NOT_STARTED if key == NOT_STARTED else ENDED):
            wait(self.cluster, Goal(key, membership.PROMISE, PATIENCE_S), lambda: action(node))

    def _what_is_wrong(self) -> Pending | None:
        if pending := views.members(self.cluster):
            return pending
        departed = {node.name for node in self.slots if node.state == "left"}
        for node in polling.running(self.cluster) if departed else ():
            if lost := self._operator.failed(node) & departed:
                detail = f"{node.name} still lists {', '.join(sorted(lost))}"
                return Pending(detail, failure="gossip: who said goodbye counts as lost")
        return None


@contextlib.contextmanager
def _own_keys(of_exit: str) -> Iterator[None]:
    """Give violations the crash keys of this check. `of_exit` is the key if a member exits."""
    try:
        yield
    except ServerFailure as error:
        ended = violation(of_exit, error.summary)
        for note in getattr(error, "__notes__", ()):
            ended.add_note(note)
        raise ended from None
    except Violation as error:
        raise violation(_KEYS.get(error.oracle, error.oracle), error.detail) from None
