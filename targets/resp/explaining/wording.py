"""States in words what the specification demands for a stream."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.resp.checks.specification import AGGREGATES, NULLS, Message, Node
from fuzzfarm.targets.resp.inputs.samples import SAMPLES
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.scripts import Script

MOST_CHARACTERS: Final = 160
MOST_DEPTH: Final = 4


class Finding(NamedTuple):
    """The right outcome as a phrase, and the code that shows the wrong one."""

    expected: str
    script: Script | None


def values(sources: Sequence[str], used: int | None = None) -> str:
    """Name values that have literals, and the size of the frame if there is only one."""
    text = _bounded(" and then ".join(sources))
    return text if used is None else f"{text}, from {used} bytes"


def described(frames: Sequence[Message]) -> str:
    """Name the frames of a stream by their types and their data."""
    return _bounded(" and then ".join(_node(frame.nodes[0]) for frame in frames))


def no_value(count: int, *, waits: bool, may_reject: bool) -> str:
    """Name the outcome for a frame that must give no value, after `count` valid ones."""
    value = "no further value" if count else "no value"
    if not waits:
        return f"an error, and {value}"
    if not may_reject:
        value += " and no error"
    return f"{value} until the frame is complete"


def no_accident(*, may_reject: bool) -> str:
    """Name the outcome for a stream that has caused an exception or a hang."""
    if may_reject:
        return "a value, or a deliberate error"
    return "the values of the complete frames"


def _node(node: Node) -> str:
    name = SAMPLES[node.form].name
    if node.form in NULLS:
        return "a null"
    if node.form == "|":
        return f"{_node(node.children[-1])} with its attribute"
    if node.form not in AGGREGATES:
        if node.form in ":(,#":
            return f"the {name} {node.data.decode()}"
        return f"the {name} {literal(node.data)}"
    if not node.children:
        return f"an empty {name}"
    if node.depth >= MOST_DEPTH:
        return f"the {name} of (…)"
    return f"the {name} of ({', '.join(map(_node, node.children))})"


def _bounded(text: str) -> str:
    if len(text) <= MOST_CHARACTERS:
        return text
    return f"{text[:MOST_CHARACTERS]}…"
