"""Names the unusual things in a reduced stream without which a parser would read it correctly."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.resp.checks.representation import has_equal_keys
from fuzzfarm.targets.resp.checks.specification import (
    AGGREGATES,
    NULLS,
    PAYLOADS,
    Node,
)
from fuzzfarm.targets.resp.explaining import classes, edits
from fuzzfarm.targets.resp.explaining.edits import PLAIN, Stream
from fuzzfarm.targets.resp.explaining.reducing import Reducer
from fuzzfarm.targets.resp.inputs.samples import INLINE, SAMPLES
from fuzzfarm.targets.resp.interface import Implementation

NULL: Final = "a null"
NESTING: Final = "a nested aggregate"
MANY_ELEMENTS: Final = "many elements"
LONG_STRING: Final = "a long string"
_OTHERS: Final = (b"$1\r\nz\r\n", b":9\r\n")
"""Ordinary scalars that differ from those in a reduced stream."""
MOST_ABLATED: Final = 20
"""The number of parts beyond which a reduced stream needs its size rather than any of them."""


def needs_of(reducer: Reducer) -> tuple[str, ...]:
    """Return the needs of the reduced chunks. This runs the parser on variations of them."""
    stream = reducer.stream()
    if found := evident_needs(reducer.subject, stream):
        return found
    parts = {*_of_parts(reducer, stream)}
    split = _split(reducer, stream)
    if split:  # a parser that cannot resume at some place fails there for many types
        parts -= {type_name(node) for node in stream.nodes if node.form in "$*:+"}
    # A wrong end of one frame may show only in the next one, or in the enclosing one.
    if not parts and not split:
        if any(node.depth and node.form in AGGREGATES for node in stream.nodes):
            parts.add(NESTING)
        elif len(stream.frames) > 1:
            parts.add("a second frame")
    return tuple(sorted(parts | split))


def evident_needs(subject: Implementation, stream: Stream) -> tuple[str, ...]:
    """Return the flaw or the extreme size of a stream, if it has one. This runs no parser."""
    for frame in stream.frames:
        if not classes.is_valid_for(subject, frame):
            return (classes.flaw_of(subject, frame),)
    for node in stream.nodes:
        if node.depth > classes.MOST_DEPTH:
            return ("deep nesting",)
        if classes.is_extreme(node):
            if node.form in AGGREGATES:
                return (MANY_ELEMENTS,)
            return (LONG_STRING if node.form in PAYLOADS else "a long line",)
    return ()


def type_name(node: Node) -> str:
    """Return the type of a node, with its article."""
    if node.form in NULLS:
        return NULL
    name = SAMPLES[node.form].name
    return f"{'an' if name[0] in 'aeiou' else 'a'} {name}"


def _of_parts(reducer: Reducer, stream: Stream) -> Iterator[str]:
    if any(frame.nodes[0].form == INLINE for frame in stream.frames):
        yield "an inline command"
    if len(stream.nodes) > MOST_ABLATED:
        yield MANY_ELEMENTS
        return
    keys: list[Node] = []
    for node in stream.nodes:
        if any(key.form in AGGREGATES for key in node.keys):
            yield "an aggregate as a key"
            return
        if has_equal_keys(node):
            keys += node.keys
            yield "a repeated key"
        elif not any(node is key for key in keys):
            yield from _of_node(reducer, stream, node)


def _of_node(reducer: Reducer, stream: Stream, node: Node) -> Iterator[str]:
    """Yield the need for a node, unless another one in its place fails as well."""
    if node.form == "*" and node.size:
        if node.size > 9:  # the count needs a second digit
            yield MANY_ELEMENTS
        return
    others = [other for other in _OTHERS if other[:1].decode() != node.form]
    if node.children:
        elements = [*map(stream.bytes_of, node.children)]
        others = [b"*%d\r\n" % len(elements) + b"".join(elements)]
    if any(reducer.still_fails(stream.replacing(node, other)) for other in others):
        return
    if node.form == "*":
        yield "an empty array"
    elif node.form in PLAIN and not reducer.still_fails(
        stream.replacing(node, edits.scalar(node.form, PLAIN[node.form]))
    ):
        yield _content(node)
    elif not (reducer.subject.commands and node.form == "$"):  # each command has a bulk string
        yield type_name(node)


def _content(node: Node) -> str:
    """Name the data of a scalar that is read correctly with ordinary data."""
    name = type_name(node)
    data = node.data
    if not data:
        return f"{name} that is empty"
    if node.form == "#":
        return name
    if node.form in ":(,":
        signs = {b"-": "a minus sign", b"+": "a plus sign"}
        return f"{name} with {signs.get(data[:1], 'other digits')}"
    if not data.isascii():
        return f"{name} that is no ASCII"
    if len(data) > len(PLAIN[node.form]) + 4:
        return f"{name} that is long"
    # One call of `strip` or `split` mistreats all kinds of white space.
    if any(bytes([byte]).isspace() for byte in data.removeprefix(b"ERR ")):
        return f"{name} with white space"
    return f"{name} with other text"


def _split(reducer: Reducer, stream: Stream) -> set[str]:
    """Return the place at which the first chunk ends, unless it is the end of the stream."""
    cut = len(reducer.chunks[0])
    if len(reducer.chunks) == 1 and stream.frames[-1].is_complete:
        return set()
    node = next((node for node in reversed(stream.nodes) if node.start < cut), None)
    if node is None:
        return {"a split inside a line"}
    line_end = stream.data.find(b"\r\n", node.start)
    if line_end < 0 or cut <= line_end:
        return {"a split inside a line"}
    if cut == line_end + 1:
        return {"a split between CR and LF"}
    payload_end = line_end + len(b"\r\n") + node.size
    if node.form in PAYLOADS:
        if cut < payload_end:
            return {"a split inside a string"}
        if cut < payload_end + len(b"\r\n"):
            return {"a split before the end of a string"}
    return {"a split between elements"}
