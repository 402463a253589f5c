"""Runs your gossip nodes in a test, on the simulated network on which fuzzfarm has tested them.

Exported tests import `Simulation`, so its methods must keep their meaning. It needs no Hypothesis.
"""

from __future__ import annotations

import functools
import inspect
import sys
from collections.abc import Callable, Sequence
from typing import Any, Self

from fuzzfarm.targets.gossip.checks.machine.cluster import Cluster
from fuzzfarm.targets.gossip.checks.wording import description_of
from fuzzfarm.targets.gossip.interface import Features, SimulatedMember
from fuzzfarm.targets.gossip.subjects.code import OwnNodes
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.timeline import imported
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world import surroundings
from fuzzfarm.targets.toolkit.world.hosts import Host


class Simulation:
    """A cluster in virtual time. Use it as a context manager, or call `close`.

    `node` is a class or a factory of a module, and `features` are the fields of `Features`. The
    `seed` decides all random numbers. With `thorough`, `settle` always watches the agreement.

    With `judge_errors`, an asyncio node may reject messages as long as the cluster converges, and
    the exceptions of its background tasks count. `allow` and `only_allow` are the settings of those
    names, and `adapts` has the packages that are under test in addition to the node's own.

    The methods that let time pass return whether the nodes have kept all rules so far. Steps that
    are impossible, such as killing the last node or writing to a paused one, do nothing.
    """

    def __init__(  # noqa: PLR0913 - an exported test names each option
        self,
        node: Callable[..., Any],
        *,
        seed: int = 0,
        thorough: bool = False,
        judge_errors: bool = False,
        adapts: Sequence[str] = (),
        allow: Sequence[str] = (),
        only_allow: Sequence[str] = (),
        **features: Any,
    ) -> None:
        if isinstance(node, Code):  # the nodes of a program, which no module defines
            code = node
        else:
            code = _code_of(node, tuple(adapts), tuple(allow), tuple(only_allow))
        subject = OwnNodes.of(code, Features(**features))
        self._cluster = Cluster(subject, seed, is_thorough=thorough, judges_errors=judge_errors)
        self.errors = self._cluster.errors
        """The record of the exceptions in the nodes."""
        self.violation: Violation | None = None
        """The first violation of a rule."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """End the nodes, and give the real clock back."""
        self._cluster.close()

    @property
    def problem(self) -> str:
        """A description of the first violation, which is empty if there is none."""
        if self.violation is None:
            return ""
        return description_of(self.violation)

    def views(self) -> dict[str, list[str]]:
        """Return the members that each running node considers alive, including itself."""
        return {name: sorted(view) for name, view in self._cluster.views().items()}

    def values(self, key: str) -> dict[str, bytes | None]:
        """Return the value that each running node has for a key."""
        return {member.name: member.store.get(key) for member in self._cluster.running}

    # Time

    def run(self, seconds: float, step_s: float = 1.0) -> bool:
        """Let time pass, and check the nodes after each step."""
        return self._holds(lambda: self._cluster.run(seconds, step_s))

    def run_until_noticed(self) -> bool:
        """Let time pass until the nodes have dropped all silent members, or should have."""
        return self._holds(self._cluster.run_until_noticed)

    def settle(self, lasting: bool = False) -> bool:
        """Undo all failures, and wait for the nodes to agree. A `lasting` agreement is watched."""
        return self._holds(lambda: self._cluster.settle(lasting=lasting))

    def notices_departure(self, name: str) -> bool:
        """Let a node leave a settled cluster, and check that the others notice that in time."""
        member = self._member(name)
        if not self._cluster.can_leave(member):
            return self.violation is None
        return self._holds(lambda: self._cluster.announce_departure(member))

    def forgets(self, name: str, leaves: bool = False) -> bool:
        """Remove a node, later restart another, and check that all forget the first for good."""
        return self._holds(lambda: self._cluster.outlive(self._member(name), is_polite=leaves))

    def _holds(self, wait: Callable[[], None]) -> bool:
        if self.violation is None:
            try:
                wait()
            except Violation as violation:
                self.violation = violation
        return self.violation is None

    # Nodes

    def start(self, *names: str) -> None:
        """Start the first nodes."""
        self._cluster.start(names)

    def kill(self, name: str) -> None:
        """End a node at once."""
        self._cluster.kill(self._host(name))

    def leave(self, name: str) -> None:
        """Stop a node gracefully."""
        member = self._member(name)
        if self._cluster.can_leave(member):
            self._cluster.stop(member)

    def restart(self, name: str, moves: bool = False) -> None:
        """Replace a node by a new one with the same name. With `moves`, it has a new address."""
        self._cluster.restart(self._member(name), moves=moves)

    def pause(self, name: str) -> None:
        """Pause a node. Its messages wait for it."""
        self._cluster.pause(self._host(name))

    def pause_task(self, name: str, number: int) -> None:
        """Pause one task of a node. Its oldest task has the number 0."""
        self._cluster.pause_task(self._host(name), number)

    def resume(self, name: str) -> None:
        """Resume a node and all of its tasks."""
        self._cluster.resume(self._host(name))

    def move_clock(self, name: str, seconds: float) -> None:
        """Move the wall clock of a node's host forward or back."""
        self._cluster.set_clock(self._host(name), seconds)

    def start_stranger(self) -> None:
        """Start a node with a wrong secret, which tries to join."""
        self._cluster.stranger()

    # The network

    def partition(self, *names: str) -> None:
        """Separate these nodes from the others."""
        self._cluster.part([*map(self._member, names)])

    def heal(self) -> None:
        """Undo all failures of the network."""
        self._cluster.heal()

    def cut(self, source: str, target: str) -> None:
        """Drop all messages from one node to another."""
        self._cluster.cut(self._host(source), self._host(target))

    def refuse(self, source: str, target: str) -> None:
        """Make sending from one node to another fail with an error."""
        self._cluster.refuse(self._host(source), self._host(target))

    def delay(self, source: str, target: str, seconds: float) -> None:
        """Set the time that the messages from one node to another take."""
        self._cluster.delay(self._host(source), self._host(target), seconds)

    def drop(self, source: str, target: str, count: int) -> None:
        """Drop the next messages from one node to another."""
        self._cluster.lose(self._host(source), self._host(target), count, twice=False)

    def duplicate(self, source: str, target: str, count: int) -> None:
        """Deliver the next messages from one node to another twice."""
        self._cluster.lose(self._host(source), self._host(target), count, twice=True)

    def damage(self, seed: int = 0) -> None:
        """Deliver damaged copies of all messages for five ticks. The nodes may believe them."""
        self._cluster.damage(seed)

    # The map

    def write(self, name: str, key: str, size: int = 1, ttl_s: float | None = None) -> None:
        """Write a new value of at least `size` bytes, which is the number of earlier changes."""
        if self._is_awake(name):
            self._cluster.write(self._member(name), key, size, ttl_s)

    def write_many(self, name: str, numbers: range, size: int = 1) -> None:
        """Write the key `many-NUMBER` for each number."""
        if self._is_awake(name):
            self._cluster.fill(self._member(name), numbers, size)

    def delete(self, name: str, key: str) -> None:
        """Delete a key."""
        if self._is_awake(name):
            self._cluster.delete(self._member(name), key)

    def _is_awake(self, name: str) -> bool:
        return self._host(name).is_running and not self._host(name).is_paused

    def _member(self, name: str) -> SimulatedMember:
        for member in self._cluster.members:
            if member.name == name:
                return member
        raise ValueError(f"no node {name!r} was started")

    def _host(self, name: str) -> Host:
        return self._member(name).host


@functools.cache
def _code_of(
    node: Callable[..., Any],
    adapts: tuple[str, ...],
    allow: tuple[str, ...],
    only_allow: tuple[str, ...],
) -> Code:
    """Return a node's code. It gets the virtual clock even if it has bound the real one already."""
    used = map(inspect.getmodule, vars(sys.modules[node.__module__]).values())
    packages = (_package_of(module.__name__) for module in used if module is not None)
    surroundings.install(set(filter(None, packages)))
    own = _package_of(node.__module__) or node.__module__
    name = {"module": node.__module__, "qualname": node.__qualname__}
    return imported({**name, "own": [own, *adapts], "allow": [*allow], "only-allow": [*only_allow]})


def _package_of(module: str) -> str:
    """Return the top-level package of a module, unless that is fuzzfarm or the standard library."""
    package = module.partition(".")[0]
    if package == "fuzzfarm" or package in sys.stdlib_module_names:
        return ""
    return package
