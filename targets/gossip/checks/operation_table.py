"""The table of a node's methods, and that of the steps of a `Simulation`."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.kit.operation_table import Request, Row
from fuzzfarm.targets.toolkit.program.operations import Kind

NOW: Final = ("now", "now_ms")
"""The roles of the time, which any method may take."""


@dataclasses.dataclass(frozen=True, kw_only=True)
class NodeRow(Row):
    """The facts about one method of a node or of its map."""

    order: tuple[str, ...] = ()
    """The roles for the required parameters whose names mean nothing."""
    roles: tuple[str, ...] = ()
    """The further roles, which a parameter gets only by its name."""


_KEY: Final = {"key": Kind.TEXT}
_METHODS: Final = (
    NodeRow(
        "tick",
        guessed_names=("tick", "on_tick", "step"),
        order=("now",),
        roles=("elapsed",),
        is_required=True,
        request=Request(
            {},
            "Do one second's work. Return a list of messages, each a list of its receiver's name "
            "and its bytes.",
        ),
    ),
    NodeRow(
        "receive",
        guessed_names=("receive", "handle", "handle_message", "on_message"),
        order=("data",),
        roles=("sender",),
        is_required=True,
        request=Request(
            {"sender": Kind.TEXT, "data": Kind.BYTES},
            "Handle a message. Return a list of messages, like tick.",
        ),
    ),
    NodeRow(
        "members",
        guessed_names=(  # `members` comes last, because it may include the dead
            *("live_members", "alive_members", "live_nodes", "alive_nodes", "alive", "members"),
        ),
        order=NOW,
        is_required=True,
        request=Request({}, "Return a list of the names of the nodes that seem alive."),
    ),
    NodeRow(
        "close",
        guessed_names=("close", "aclose", "shutdown", "stop"),
        is_required=True,
        request=Request({}, "Release the node, which has been killed."),
    ),
    NodeRow("leave", request=Request({}, "Announce a departure. Return a list of messages.")),
    NodeRow(
        "set",
        guessed_names=("set", "put"),
        order=("key", "value"),
        request=Request(
            _KEY | {"value": Kind.BYTES},
            "Write a key of the replicated map. Return a list of messages, or null.",
        ),
    ),
    NodeRow(
        "get",
        order=("key",),
        request=Request(
            _KEY, "Return a value of the map as bytes, or null.", null_samples=("never-written",)
        ),
    ),
    NodeRow(
        "delete",
        order=("key",),
        request=Request(_KEY, "Remove a key. Return a list of messages, or null."),
    ),
)
METHODS: Final = {row.name: row for row in _METHODS}


@dataclasses.dataclass(frozen=True, kw_only=True)
class StepRow(Row):
    """The facts about one method of `Simulation`."""

    feature: str = ""
    """The field of `Features` without which a node need not cope with the step."""
    is_checking: bool = False
    """Whether it returns if the nodes have kept the rules."""
    isolates: bool = False
    """Whether a partition around its first node is a plainer form of it."""


_OUT_OF_REACH: Final = "a node that is out of reach"
_STEPS: Final = (
    *map(StepRow, ("create", "start", "heal", "resume", "run_until_noticed")),
    StepRow("run", is_checking=True),
    StepRow("settle", is_checking=True),
    StepRow("kill", phrase="a node that stops"),
    StepRow("forgets", phrase="a node that stops", feature="forgets_after", is_checking=True),
    StepRow("leave", phrase="a graceful leave", feature="leaves_within"),
    StepRow(
        "notices_departure", phrase="a graceful leave", feature="leaves_within", is_checking=True
    ),
    StepRow("restart", phrase="a restart"),
    StepRow("partition", phrase=_OUT_OF_REACH, feature="heals"),
    StepRow("pause", phrase=_OUT_OF_REACH, feature="heals", isolates=True),
    *(StepRow(name, phrase=_OUT_OF_REACH, isolates=True) for name in ("cut", "delay", "drop")),
    StepRow("duplicate", phrase="a duplicated message", isolates=True),
    StepRow("refuse", phrase="an error on sending", isolates=True),
    StepRow("pause_task", phrase="a paused task", feature="stalls", isolates=True),
    StepRow("move_clock", phrase="a clock that jumps", feature="clock_jumps"),
    StepRow("start_stranger", phrase="a stranger", feature="secret"),
    StepRow("damage", phrase="a damaged message", feature="survives_damage"),
    StepRow("write", feature="map"),
    StepRow("write_many", phrase="many keys", feature="map"),
    StepRow("delete", phrase="a deletion", feature="map"),
)
STEPS: Final = {row.name: row for row in _STEPS}


@dataclasses.dataclass(frozen=True, slots=True)
class Action:
    """A call on a `Simulation`, or `create` for the call of that class.

    `nodes` are its first arguments. Each further parameter gets the field with its name.
    """

    method: str
    nodes: tuple[str, ...] = ()
    _: dataclasses.KW_ONLY
    seconds: float = 0.0
    step_s: float = 1.0
    lasting: bool = False
    leaves: bool = False
    moves: bool = False
    number: int = 0
    count: int = 0
    key: str = ""
    numbers: range = range(0)
    size: int = 1
    ttl_s: float | None = None
    seed: int = 0
    thorough: bool = False
    judge_errors: bool = False

    @property
    def row(self) -> StepRow:
        """The facts about its method."""
        return STEPS[self.method]
