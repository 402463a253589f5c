"""Short scenarios for the user's nodes, whose steps are methods of `Simulation`.

The first line, such as `start 3, 0`, has the number of nodes and the seed. Between two steps,
either no time passes or enough for every timeout, so that little depends on the nodes' timing.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.kit.histories import Format, number_from
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

NAMES: Final = ("a", "b", "c")
KEY: Final = "x"
MOST_SEED: Final = 1000
SETTLE: Final = Operation("settle")
_NOTICE: Final = Operation("run_until_noticed")
_OF_NODE: Final = ("kill", "restart", "move", "partition", "pause", "write", "delete", "leave")
_OF_NODE_RARELY: Final = ("notices_departure", "move_clock")
FORMAT: Final = Format(
    b"gossip scenario 1",
    {
        "start": (number_from(2, len(NAMES)), number_from(0, 2**16)),
        **dict.fromkeys((*_OF_NODE, *_OF_NODE_RARELY), (NAMES.__contains__,)),
        **dict.fromkeys((SETTLE.name, _NOTICE.name, "wait", "start_stranger"), ()),
    },
    most_lines=16,
)


def steps(draw: Draw) -> list[Operation]:
    """Return a failure or a write, and the time that passes after it."""
    name = draw.choice((*_OF_NODE, *_OF_NODE, *_OF_NODE_RARELY, "write", "wait", "start_stranger"))
    step = Operation(name, (draw.choice(("a", "b", *NAMES)),) * len(FORMAT.parameters[name]))
    return [step, *draw.choice(([], [], [_NOTICE], [SETTLE]))]


def build(draw: Draw) -> bytes:
    """Return a new scenario."""
    start = Operation("start", (draw.choice((2, 2, 3)), draw.integer(0, MOST_SEED - 1)))
    return FORMAT.encode(
        [start, *(step for _ in range(draw.integer(1, 4)) for step in steps(draw))]
    )


def examples() -> Iterator[bytes]:
    """Yield each step by itself, and then the changes of a value that all nodes have."""
    for name in ("notices_departure", *_OF_NODE, "move_clock"):
        yield FORMAT.encode([Operation("start", (2, 0)), Operation(name, ("a",))])
    yield FORMAT.encode([Operation("start", (3, 0)), Operation("kill", ("a",))])
    for name, is_apart in itertools.product(("write", "delete"), (False, True)):
        first = [Operation("start", (2, 0)), Operation("write", ("b",)), SETTLE]
        apart = [Operation("partition", ("a",)), Operation("write", ("b",))] * is_apart
        yield FORMAT.encode([*first, *apart, Operation(name, ("a",))])


GRAMMAR: Final = Grammar(
    build=build,
    piece=lambda draw: FORMAT.encode(steps(draw)).partition(b"\n")[2],
    tokens=lambda scenario: scenario.splitlines(keepends=True),
)
