"""Makes simpler streams from a stream, by changing its frames and keeping their headers right."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.resp.checks.specification import (
    AGGREGATES,
    FORMAT_BYTES,
    NEGATIVE,
    NULLS,
    PAYLOADS,
    Message,
    Node,
)
from fuzzfarm.targets.resp.inputs.samples import INLINE

PLAIN: Final = {
    **dict.fromkeys("+$", b"a"),
    **dict.fromkeys("-!", b"ERR oops"),
    **dict.fromkeys(":(", b"1"),
    ",": b"1.5",
    "#": b"t",
    "=": b"txt:a",
}
"""The most ordinary data of each type of scalar."""
MOST_PADDING: Final = 300
"""The number of bytes or elements that are added to complete a frame."""
_CRLF: Final = b"\r\n"


def scalar(form: str, data: bytes) -> bytes:
    """Return the encoding of a scalar."""
    header = b"%d\r\n" % len(data) if form in PAYLOADS else b""
    return form.encode() + header + data + _CRLF


def _plain_element(number: int, *, commands: bool) -> bytes:
    """Return the simplest element that a parser reads. A command has only bulk strings."""
    if commands:
        return scalar("$", b"a")
    return scalar(":", b"%d" % (number % 10))


def is_plain(node: Node) -> bool:
    """Return whether the data of a scalar is as simple as a reader of the example would wish."""
    return node.data == PLAIN[node.form] or (len(node.data) == 1 and node.data.isalnum())


def without_parts(size: int, step: int = 1) -> Iterator[tuple[int, int]]:
    """Yield ranges to remove from a sequence, from the whole of it down to `step` items."""
    width = size // step
    while width:
        for start in range(0, size, width * step):
            yield start, min(start + width * step, size)
        width //= 2


class Stream:
    """The frames of a stream, with the position of each part."""

    def __init__(self, frames: Sequence[Message]) -> None:
        """Take all frames of a stream."""
        self.frames = frames
        self.data = b"".join(frame.data for frame in frames)
        self.nodes: list[Node] = []
        """The parts of all frames but inline commands."""
        self._ends: dict[int, int] = {}
        ends = itertools.accumulate(len(frame.data) for frame in frames)
        for frame, end in zip(frames, ends, strict=True):
            if frame.nodes[0].form == INLINE:
                continue
            self.nodes += frame.nodes
            self._ends[id(frame.nodes[0])] = end
            for node in frame.nodes:
                starts = [*(child.start for child in node.children[1:]), self.end_of(node)]
                self._ends.update(zip(map(id, node.children), starts, strict=False))

    def end_of(self, node: Node) -> int:
        """Return the offset after a node and its elements."""
        return self._ends[id(node)]

    def bytes_of(self, node: Node) -> bytes:
        """Return the encoding of a node with its elements."""
        return self.data[node.start : self.end_of(node)]

    def replacing(self, node: Node, other: bytes) -> bytes:
        """Return the stream with other bytes in the place of a node."""
        return self.data[: node.start] + other + self.data[self.end_of(node) :]

    def simpler(self, *, commands: bool) -> Iterator[bytes]:
        """Yield simpler streams, those with the largest changes first."""
        frames = [frame.data for frame in self.frames]
        for start, end in without_parts(len(frames)):
            yield b"".join(frames[:start] + frames[end:])
        for node in reversed(self.nodes):
            if node.depth:
                yield self.bytes_of(node)
        for node in self.nodes:
            yield from (self.replacing(node, other) for other in self._smaller(node))
        for number, node in enumerate(self.nodes):
            plain = _plain_element(number, commands=commands)
            if len(plain) < self.end_of(node) - node.start:
                yield self.replacing(node, plain)
        last = self.frames[-1]
        if last.is_unclear or not last.is_complete:
            offset = last.nodes[-1].start
            for start, end in without_parts(len(self.data) - offset):
                yield self.data[: offset + start] + self.data[offset + end :]

    def _smaller(self, node: Node) -> Iterator[bytes]:
        """Yield simpler encodings of the same type, and the elements of an aggregate."""
        if node.form in AGGREGATES:
            children = [*map(self.bytes_of, node.children)]
            yield from children
            step = 2 if node.form[0] in "%|" else 1
            count = len(children)
            if node.form == "|":  # the annotated frame follows the pairs, and must stay
                count = min(count, 2 * node.size)
            for start, end in without_parts(count, step):
                size = (count - (end - start) + step - 1) // step
                header = b"%b%d\r\n" % (node.form[0].encode(), size)
                yield b"".join([header, *children[:start], *children[end:]])
        elif node.form in PLAIN and not is_plain(node):
            yield scalar(node.form, PLAIN[node.form])
            kept = FORMAT_BYTES if node.form == "=" else 0
            for start, end in without_parts(len(node.data[kept:])):
                yield scalar(node.form, node.data[: kept + start] + node.data[kept + end :])

    def numbered(self) -> bytes:
        """Return the stream with different digits as its integers, which shows where each goes."""
        data = bytearray(self.data)
        digits = (node for node in self.nodes if node.form == ":" and len(node.data) == 1)
        for digit, node in zip(b"123456789", digits, strict=False):
            data[node.start + 1] = digit
        return bytes(data)

    def completions(self) -> Iterator[bytes]:
        """Yield longer streams, each of which is a step closer to a complete last frame."""
        last = self.frames[-1].nodes[-1]
        if not last.has_header:
            ends = (b"\n", _CRLF, PLAIN.get(last.form, b"1") + _CRLF, b"1" + _CRLF)
            yield from (self.data + end for end in ends)
            return
        if last.form in PAYLOADS and last.size <= MOST_PADDING:
            filler = PLAIN["="] + b"a" * last.size
            whole = scalar(last.form, (last.data + filler[len(last.data) :])[: last.size])
            if len(whole) > len(self.bytes_of(last)):
                yield self.replacing(last, whole)
                return
        if last.form in (*AGGREGATES, *NULLS, *PLAIN) and last.form != NEGATIVE:
            yield self.data + scalar("$", b"%c" % (ord("a") + len(self.nodes) % 26))
