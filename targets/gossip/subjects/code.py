"""The adapter of the user's own node, which is selected as `gossip@MODULE:NAME`."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.gossip.checks import rules
from fuzzfarm.targets.gossip.checks.wording import description_of
from fuzzfarm.targets.gossip.interface import OWNED, Features, Implementation, Trait
from fuzzfarm.targets.gossip.subjects.code_node import ASYNCIO_SHAPE, OwnNode
from fuzzfarm.targets.kit import accidents, guesses, sample_sessions
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.guesses import Basis, Question
from fuzzfarm.targets.kit.sampling import MisfitError, Sampler, adapter
from fuzzfarm.targets.kit.timeline import UPTIME_S, imported
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import calls
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.world import surroundings
from fuzzfarm.targets.toolkit.world.hosts import BEGIN_S, World
from fuzzfarm.targets.toolkit.world.loop import LIFE

_LARGEST_DATAGRAM_BYTES: Final = 65_507
_SAMPLE_TICKS: Final = 5


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class OwnNodes(Implementation):
    """The user's kind of node."""

    code: Code
    uses_asyncio: bool = False

    @classmethod
    def of(cls, code: Code, features: Features) -> OwnNodes:
        """Return the subject for a class or a factory."""
        return cls(functools.partial(OwnNode, code, features), features, _surroundings, code=code)


@adapter("gossip", load=imported)
def adapt(sampler: Sampler) -> Implementation:
    """Return the user's node as a subject."""
    code = sampler.code
    features = code.features(Features)
    if not (features.tick and features.converges_within):
        raise FarmError(f"gossip@{code.name}: tick and converges-within must be more than 0")
    if features.max_datagram > _LARGEST_DATAGRAM_BYTES:
        raise FarmError(
            f"gossip@{code.name}: max-datagram = {features.max_datagram} is more than UDP carries: "
            f"give at most {_LARGEST_DATAGRAM_BYTES}"
        )
    subject = OwnNodes.of(code, features)
    world = World()
    world.tolerates = lambda error, _life: isinstance(error, RejectionError)
    with _surroundings(world), world:
        sample = functools.partial(_sample, world, subject.make, features)
        # Its signatures decide how a node is called, so this is the only attempt.
        node = sampler.attempt(sample, shape=code.contract.shape, description="a sample node")
        deletes = isinstance(node, OwnNode) and bool(features.map) and _deletes(code, node)
    if isinstance(node, Violation):
        raise MisfitError(description_of(node))
    if isinstance(node, MisfitError):
        raise MisfitError(str(node))
    if isinstance(node, Exception):
        raise MisfitError
    sampler.choose([(node.shape, node)])
    subject = dataclasses.replace(subject, uses_asyncio=node.shape == ASYNCIO_SHAPE)
    if not features.map:
        return subject
    sampler.require(Trait.DELETE, is_observed=deletes, evidence="the map has no delete(key)")
    return dataclasses.replace(subject, deletes=deletes)


def _sample(world: World, make: Callable[..., OwnNode], features: Features) -> OwnNode:
    """Return one of two nodes that have met, because a lone node has no members and no replies."""
    host = world.host("a")
    peer = world.host("b")
    node: OwnNode = host.start(make, (peer.address,))
    node.probe()
    try:
        peer.start(make, (host.address,))
        world.run(_SAMPLE_TICKS * features.tick)
        node.members()
    except Exception as error:  # the machine reports any other failure, with its story
        if isinstance(error, Violation) and error.rule == rules.RESULT_TYPES.name:
            raise
    return node


def _deletes(code: Code, node: OwnNode) -> bool:
    """Return whether to test the map's `delete`. Ask about one that leaves its key in place."""
    store = node.store
    basis = guesses.basis_of(code, "delete", trait=Trait.DELETE)
    # An owned map is declared to have that method.
    if not store.deletes or basis is not Basis.GUESSED or code.features(Features).map == OWNED:
        return store.deletes
    with calls.recording() as made, contextlib.suppress(Exception):  # the record has the error
        store.set("sample", b"value")
        store.delete("sample")
        if store.get("sample") is None:
            return True
    if any(accidents.is_accident_of_guess(code, call) for call in made):
        return True
    if all(call.operation != "delete" for call in made):
        return True  # `set` has failed, which the machine reports
    if Trait.DELETE not in code.contract.lacks:
        Question(
            "is delete() meant to delete a key of the map?",
            sample_sessions.on_existing(code, "node", [*made]),
            *(f'{key} = ["{Trait.DELETE}"]' for key in ("provides", "lacks")),
        ).ask()
    return False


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
