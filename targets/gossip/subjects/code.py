"""The adapter of the user's own node, which is selected as `gossip@MODULE:NAME`."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.code import sampling
from fuzzfarm.targets.frontends.pyfunction.as_subject.timeline import UPTIME_S, imported
from fuzzfarm.targets.gossip.interface import Features, Implementation
from fuzzfarm.targets.gossip.subjects.own_node import OwnNode
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.world import surroundings
from fuzzfarm.targets.toolkit.world.hosts import BEGIN_S, World
from fuzzfarm.targets.toolkit.world.loop import LIFE

SHAPES: Final = (
    "Node(name, seeds) with tick(now), which returns (peer, data) pairs, receive(data, now), and "
    "members(), which returns the live names",
    "Node(host, join) with async run() and members()",
)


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
        host, peer = world.host("a"), world.host("b")
        outcome = code.attempt("a sample node", lambda: host.start(make, (peer.address,)).probe())
    if isinstance(outcome, Exception):
        raise code.wrong_shape("gossip", SHAPES)
    return Implementation(make, features, _surroundings)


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
