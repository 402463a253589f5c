"""A test case as a tree: the drawn values, nested in the spans of the strategies that drew them.

When a tree is replayed, a change in one span does not shift the choices of the next span. A flat
list of values would be misaligned from the first change on.
"""

from __future__ import annotations

import dataclasses
from typing import Final, NamedTuple

from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    CHOICE,
    DISCARDED,
    KEPT,
    LABELS,
    ChoiceNode,
    ConjectureData,
    span_record_of,
)

Value = int | float | bool | str | bytes


class SpanStart:
    """The token that starts a span. Its label identifies the strategy that drew the span."""

    __slots__ = ("label",)

    def __init__(self, label: int) -> None:
        self.label = label


class SpanEnd:
    """The token that ends a span."""


CLOSE: Final = SpanEnd()
Token = Value | SpanStart | SpanEnd | None
"""An element of a flattened tree. None stands for a value that is to be redrawn."""

_opens: dict[int, SpanStart] = {}


class Span(NamedTuple):
    """The tokens from `begin` up to but excluding `end`, including the span's `SpanStart` and
    `SpanEnd`."""

    label: int
    begin: int
    end: int
    parent: int
    """The token position at which the enclosing span begins, or -1 if there is none."""


@dataclasses.dataclass(slots=True)
class Tree:
    """The tokens of one test case.

    `nodes` has the Hypothesis choice of each value at the same index.
    """

    tokens: list[Token]
    nodes: list[ChoiceNode | None]
    spans: list[Span]
    values: list[int]
    """The positions of the values in `tokens`."""


def tree_of(data: ConjectureData) -> Tree:
    """Return the tree of an executed test case, without forced choices and draws that a filter
    discarded.
    """
    record = span_record_of(data)
    tokens: list[Token] = []
    nodes: list[ChoiceNode | None] = []
    begun: list[int] = []
    chosen = iter(data.nodes)
    for mark in record.trail:
        if mark == CHOICE:
            node = next(chosen)
            if not node.was_forced:
                tokens.append(node.value)
                nodes.append(node)
        elif mark == DISCARDED:
            begin = begun.pop()
            del tokens[begin:], nodes[begin:]
        elif mark == KEPT:
            begun.pop()
            tokens.append(CLOSE)
            nodes.append(None)
        else:
            begun.append(len(tokens))
            tokens.append(_open(record.labels[mark - LABELS]))
            nodes.append(None)
    tokens += [CLOSE] * len(begun)
    nodes += [None] * len(begun)
    values = [index for index, node in enumerate(nodes) if node is not None]
    return Tree(tokens, nodes, _spans(tokens), values)


def _open(label: int) -> SpanStart:
    found = _opens.get(label)
    if found is None:
        found = _opens[label] = SpanStart(label)
    return found


def _spans(tokens: list[Token]) -> list[Span]:
    """Return all spans except the outermost, which covers the whole test case."""
    begun: list[int] = []
    found: list[Span] = []
    for index, token in enumerate(tokens):
        if type(token) is SpanStart:
            begun.append(index)
        elif token is CLOSE:
            begin = begun.pop()
            opened = tokens[begin]
            if begun and type(opened) is SpanStart:
                found.append(Span(opened.label, begin, index + 1, begun[-1]))
    return found
