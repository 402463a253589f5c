"""The check `scenario`: plays a short scenario on the user's nodes, with the machine's model."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.gossip.explaining.replaying import play, simulation_for
from fuzzfarm.targets.gossip.inputs.scenarios import FORMAT, KEY, NAMES, SETTLE
from fuzzfarm.targets.gossip.subjects.code import OwnNodes
from fuzzfarm.targets.kit.operations import Operation

SEEDS: Final = 4
"""The number of seeds with which a scenario must pass, so that the base rarely does by luck."""
_JUMP_S: Final = -60.0


def check(data: bytes, subject: OwnNodes) -> None:
    """Raise an exception unless the nodes agree at each `settle`, and at the end."""
    operations = FORMAT.decode(data)
    for number in range(SEEDS):
        story = story_of(subject, operations, number)
        with simulation_for(subject, story) as simulation:
            _, error = play(simulation, story)
        if error is not None:
            raise error


def story_of(subject: OwnNodes, operations: Sequence[Operation], number: int) -> list[Operation]:
    """Return the calls of a `Simulation` for a scenario. `number` is added to its seed."""
    count, seed = next((given for name, given in operations if name == "start"), (2, 0))
    names = NAMES[:count]
    story = [Operation("create", (seed + number, False, True)), Operation("start", names), SETTLE]
    for operation in operations:
        if {*operation.arguments} <= {*names}:
            story += _calls(subject, operation)
    return story if story[-1].name == SETTLE.name else [*story, *_calls(subject, SETTLE)]


def _calls(subject: OwnNodes, operation: Operation) -> Iterator[Operation]:
    """Yield the calls for a step, unless it needs a feature that the nodes do not declare."""
    features = subject.features
    name, node = operation
    match name:
        case "settle":  # a failure that ends before it is noticed would test the timeouts
            yield from (Operation("run_until_noticed"), Operation("settle", (True,)))
        case "wait":
            yield Operation("run", (features.detects_within,))
        case "kill" | "partition" | "pause" | "run_until_noticed":
            yield operation
        case "restart" | "move" if features.restarts:
            yield Operation("restart", (*node, name == "move" and features.moves))
        case "write" | "delete" if features.map and (subject.deletes or name == "write"):
            yield Operation(name, (*node, KEY))
        case "leave" if features.leaves_within:
            yield operation
        case "notices_departure" if features.leaves_within:
            yield from (*_calls(subject, SETTLE), operation)
        case "move_clock" if features.clock_jumps:
            yield Operation(name, (*node, _JUMP_S))
        case "start_stranger" if features.secret:
            yield operation
