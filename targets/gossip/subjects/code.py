"""The adapter of the user's own node, which is selected as `gossip@MODULE:NAME`."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.code import sampling
from fuzzfarm.targets.frontends.pyfunction.as_subject.timeline import UPTIME_S, imported
from fuzzfarm.targets.gossip.interface import Features, Implementation
from fuzzfarm.targets.gossip.subjects.code_calls import ShapeError
from fuzzfarm.targets.gossip.subjects.code_node import MISFITS, OwnNode
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world import surroundings
from fuzzfarm.targets.toolkit.world.hosts import BEGIN_S, World
from fuzzfarm.targets.toolkit.world.loop import LIFE

SHAPES: Final = (
    "Node(name, seeds) with tick(now), which returns (peer, data) pairs, receive(data, now), and "
    "members(), which returns the live names",
    "Node(host, join) with async run() and members()",
)
_SAMPLE_TICKS: Final = 5


@sampling
def adapt(settings: Mapping[str, Any]) -> Implementation:
    """Return the user's node as a subject. Raise FarmError if it has another shape."""
    code = imported(settings)
    features = code.features(Features)
    if not (features.tick and features.converges_within):
        raise FarmError(f"gossip@{code.name}: tick and converges-within must be more than 0")
    make = functools.partial(OwnNode, code, features)
    world = World()
    with _surroundings(world), world:
        outcome = code.attempt("a sample node", lambda: _sample(world, make, features))
    if isinstance(outcome, ShapeError | Violation):
        raise code.wrong_shape("gossip", SHAPES, str(outcome).removeprefix("gossip: "))
    if isinstance(outcome, Exception):
        raise code.wrong_shape("gossip", SHAPES)
    if features.map and not outcome.store.deletes:
        remarks.leave_out("delete(key)")
        return Implementation(make, features, _surroundings, deletes=False)
    return Implementation(make, features, _surroundings)


def _sample(world: World, make: Callable[..., OwnNode], features: Features) -> OwnNode:
    """Return one of two nodes that have met, because a lone node has no members and no replies."""
    host, peer = world.host("a"), world.host("b")
    node: OwnNode = host.start(make, (peer.address,))
    node.probe()
    try:
        peer.start(make, (host.address,))
        world.run(_SAMPLE_TICKS * features.tick)
        node.members()
    except Exception as error:  # the machine reports any other failure, with its story
        if isinstance(error, Violation) and error.summary in MISFITS:
            raise
    return node


def _surroundings(world: World) -> contextlib.AbstractContextManager[None]:
    return surroundings.simulated(_HostClock(world), world.seed)


class _HostClock:
    """The clocks of the host whose code is running."""

    def __init__(self, world: World) -> None:
        self._world = world

    def time(self) -> float:
        life = LIFE.get()
        for host in self._world.hosts.values():
            if life is not None and host.address == life.address:
                return host.time()
        return BEGIN_S + self._world.loop.time()

    def monotonic(self) -> float:
        return UPTIME_S + self._world.loop.time()
