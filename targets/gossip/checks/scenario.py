"""The check `scenario`: plays a short scenario on the user's nodes, with the machine's model."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.gossip.checks.operation_table import STEPS, Action
from fuzzfarm.targets.gossip.explaining.replaying import play, simulation_for
from fuzzfarm.targets.gossip.inputs.scenarios import FORMAT, KEY, NAMES, SETTLE
from fuzzfarm.targets.gossip.subjects.code import OwnNodes
from fuzzfarm.targets.kit.operations import Operation

SEEDS: Final = 4
"""The number of seeds with which a scenario must pass, so that the base rarely does by luck."""
_JUMP_S: Final = -60.0
_SETTLING: Final = (Action("run_until_noticed"), Action("settle", lasting=True))
"""A failure that ends before it is noticed would test the timeouts."""


def check(data: bytes, subject: OwnNodes) -> None:
    """Raise an exception unless the nodes agree at each `settle`, and at the end."""
    operations = FORMAT.decode(data)
    for number in range(SEEDS):
        story = story_of(subject, operations, number)
        with simulation_for(subject, story) as simulation:
            _, error = play(simulation, story)
        if error is not None:
            raise error


def story_of(subject: OwnNodes, operations: Sequence[Operation], number: int) -> list[Action]:
    """Return the calls of a `Simulation` for a scenario. `number` is added to its seed."""
    count, seed = next((given for name, given in operations if name == "start"), (2, 0))
    names = NAMES[:count]
    creation = Action("create", seed=seed + number, judge_errors=True)
    story = [creation, Action("start", names), Action("settle")]
    for name, nodes in operations:
        if {*nodes} <= {*names}:
            story += _calls(subject, name, nodes)
    return story if story[-1].method == SETTLE.name else [*story, *_SETTLING]


def _calls(subject: OwnNodes, name: str, nodes: tuple[str, ...]) -> Iterator[Action]:
    """Yield the calls for a step, unless it needs a feature that the nodes do not declare."""
    features = subject.features
    match name:
        case "settle":
            yield from _SETTLING
        case "wait":
            yield Action("run", seconds=features.detects_within)
        case "kill" | "partition" | "pause" | "run_until_noticed":
            yield Action(name, nodes)
        case "restart" | "move":
            if features.restarts:
                yield Action("restart", nodes, moves=name == "move" and features.moves)
        case "delete" if not subject.deletes:
            pass
        case _ if STEPS[name].feature and getattr(features, STEPS[name].feature):
            if STEPS[name].is_checking:
                yield from _SETTLING
            yield Action(name, nodes, key=KEY, seconds=_JUMP_S)
