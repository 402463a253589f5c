"""A test case as a tree of drawn values. A mutant shares all unchanged nodes with its parent."""

from __future__ import annotations

import collections
import datetime
import decimal
import enum
import fractions
import operator
import uuid
from collections.abc import Callable, Sequence
from typing import Any, ClassVar, Final, Protocol

_ATOMS: Final = frozenset({int, str, bytes, bool, type(None), fractions.Fraction, uuid.UUID})
_TIMES: Final = frozenset({datetime.date, datetime.time, datetime.datetime, datetime.timedelta})


class Maker(Protocol):
    """The interface of `drawers.Drawer`, which describes its members."""

    is_sequence: ClassVar[bool]
    is_primitive: ClassVar[bool]
    spans: int

    @property
    def donors(self) -> list[Node]:
        """Nodes from earlier finds."""

    def draw(self, draws: Any, hint: Node | None, nodes: list[Node]) -> Any:
        """Return a value, and append its node to `nodes`."""

    def varied(self, node: Node, draws: Any) -> Node | None:
        """Return a hint with another choice."""


class Node:
    """One draw. A node never changes, and holds no value that a test could change.

    A node with a `code`, its serialized choices, is *ready*: its value is used as it is. Any other
    node is a hint from which the value is built again. A part that is None is drawn at random.
    """

    __slots__ = ("choice", "code", "drawer", "height", "leaves", "parts", "value")

    def __init__(
        self,
        drawer: Maker,
        choice: Any = None,
        parts: Sequence[Node | None] = (),
        code: bytes | None = None,
        value: Any = None,
    ) -> None:
        self.drawer = drawer
        self.choice = choice
        self.parts = parts
        self.code = code
        self.value = value
        self.height = self.leaves = 0
        """The depth of the spans in a ready node, and its leaves of a recursive strategy."""

    def with_parts(self, parts: Sequence[Node | None]) -> Node:
        """Return a hint that differs from this node in its parts."""
        return Node(self.drawer, self.choice, parts)


Path = tuple[int, ...]
Site = tuple[Path, Node]
"""A plain tuple, because a named one would slow down the indexing of every node."""
Change = Callable[[Node], Node | None]
Edit = tuple[Path, Change]


class NodeIndex:
    """The nodes of one test case, grouped for the mutations."""

    def __init__(self, root: Node) -> None:
        self.root = root
        self.sites: list[Site] = []
        self.choices: list[Site] = []
        self.sequences: list[Site] = []
        self.by_drawer: dict[Maker, list[Node]] = collections.defaultdict(list)
        self._add((), root)

    def _add(self, above: Path, parent: Node) -> None:
        for position, node in enumerate(parent.parts):
            if node is None:
                continue
            path = (*above, position)
            site = (path, node)
            if node.choice is not None:
                self.choices.append(site)
            elif node.drawer.is_sequence:
                self.sequences.append(site)
            elif not node.parts:  # a constant
                continue
            self.sites.append(site)
            self.by_drawer[node.drawer].append(node)
            if node.parts:
                self._add(path, node)


def edited(root: Node, edits: Sequence[Edit]) -> Node | None:
    """Return a tree with these edits. Inner nodes change first, so that all paths stay valid."""
    result: Node | None = root
    for path, change in sorted(edits, key=operator.itemgetter(0), reverse=True):
        result = _changed(result, path, change)
    return result


def _changed(node: Node | None, path: Path, change: Change) -> Node | None:
    if node is None:
        return None
    if not path:
        return change(node)
    parts = list(node.parts)
    position = path[0]
    parts[position] = _changed(parts[position], path[1:], change)
    return node.with_parts(parts)


def is_reusable(value: Any) -> bool:
    """Return whether no test can change a value, or distinguish it from an equal one."""
    kind = type(value)
    if kind in _ATOMS:
        return True
    if kind is tuple or kind is frozenset:
        return all(map(is_reusable, value))
    if kind is float:
        return bool(value == value)  # noqa: PLR0124 - containers compare a NaN by its identity
    if kind is decimal.Decimal:
        return not value.is_nan()
    return kind in _TIMES or type(kind) is enum.EnumType
