"""The base of the drawers, each of which makes the values and the choices of one strategy."""

from __future__ import annotations

import functools
from collections.abc import Sequence
from typing import Any, ClassVar, Final

from fuzzfarm.harness.engines.choices.direct.draws import Draws
from fuzzfarm.harness.engines.choices.direct.nodes import Node, is_reusable
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import MAX_DEPTH
from fuzzfarm.targets.support.stored_choices import choices_to_bytes

_DEEPEST: Final = MAX_DEPTH - 10
"""Hypothesis's limit on nesting, less some room for the spans that the drawers do not count."""
_BYTES_PER_DRAW: Final = 4


class Drawer:
    """A maker of values. A hint that does not fit the strategy is repaired or ignored."""

    is_sequence: ClassVar[bool] = False
    """Whether parts can be inserted into a node and deleted from it."""
    is_primitive: ClassVar[bool] = False
    """Whether the choice of a node is its value."""
    spans = 1
    """The number of spans that Hypothesis nests around the parts."""

    @functools.cached_property
    def donors(self) -> list[Node]:
        """Nodes from the finds of all tests that use the strategy."""
        return []

    def draw(self, draws: Draws, hint: Node | None, nodes: list[Node]) -> Any:
        """Return a value, add its choices to the tape, and append its node to `nodes`."""
        if hint is not None:
            if hint.drawer is self and hint.code is not None:
                if hint.height:  # Hypothesis would count its leaves and spans again
                    draws.leaves -= hint.leaves
                    if draws.depth + hint.height > _DEEPEST:
                        draws.reject()
                draws.tape += hint.code
                nodes.append(hint)
                return hint.value
            if type(hint.drawer) is type(self):
                return self.make(draws, hint, nodes)
        draws.fuel -= 1
        earlier = draws.earlier.get(self)
        if earlier is None:
            earlier = draws.earlier[self] = list(draws.inherited.get(self, ()))
        if earlier and draws.random() < draws.style.reuse and draws.fuel > 0:
            before = len(draws.tape)
            value = self.draw(draws, draws.pick(earlier), nodes)
            # A repeated subtree is one draw, but nested repeats would grow without bound.
            draws.fuel -= (len(draws.tape) - before) // _BYTES_PER_DRAW
            return value
        value = self.make(draws, None, nodes)
        earlier.append(nodes[-1])
        return value

    def make(self, draws: Draws, hint: Node | None, nodes: list[Node]) -> Any:
        """Draw a value that is not ready."""
        start = len(draws.tape)
        effects = draws.effects
        depth = draws.depth
        leaves = draws.leaves
        if depth > _DEEPEST:
            draws.reject()
        parts: list[Node] = []
        draws.depth = depth + self.spans
        try:
            choice, value = self.build(draws, hint, parts)
        finally:
            draws.depth = depth
        # A test may change its arguments, so a mutable value is built again for each test case.
        if draws.effects == effects and is_reusable(value) and draws.catalog.keeps_values:
            node = Node(self, choice, parts, bytes(draws.tape[start:]), value)
            node.leaves = leaves - draws.leaves
            node.height = self.spans + _height_of(parts)
        else:
            node = Node(self, choice, parts)
        nodes.append(node)
        return value

    def build(self, draws: Draws, hint: Node | None, parts: list[Node]) -> tuple[Any, Any]:
        """Draw the parts of a value. Return the node's own choice or None, and the value."""
        raise NotImplementedError

    def varied(self, node: Node, draws: Draws) -> Node | None:
        """Return a hint with another choice than the node's, or None to draw anew."""
        if draws.random() < 0.5:
            return None
        # The parts stay, because alternatives often take the same arguments.
        anywhere = int(draws.random() * 999)  # an index wraps around
        return Node(self, node.choice + draws.pick((1, -1, anywhere)), node.parts)


@functools.lru_cache(1 << 12)
def code_of(number: int) -> bytes:
    """Serialize an integer choice."""
    return choices_to_bytes([number])


def _height_of(parts: Sequence[Node | None]) -> int:
    highest = 0
    for part in filter(None, parts):
        height = part.height
        if part.code is None:  # only a ready node knows its height
            height = part.drawer.spans + _height_of(part.parts)
        highest = max(highest, height)
    return highest


def first_part(hint: Node | None) -> Node | None:
    """Return the hint for the only part of a node."""
    if hint is None or not hint.parts:
        return None
    return hint.parts[0]
