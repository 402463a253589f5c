"""Reads a stream as the RESP specification does, and names the first flaw of a malformed frame."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Collection, Iterator
from typing import Final

from fuzzfarm.targets.resp.inputs.flaws import Flaw
from fuzzfarm.targets.resp.inputs.samples import INLINE

RESP2_FORMS: Final = frozenset((*"+-:$*", "$-1", "*-1"))
RESP3_FORMS: Final = frozenset("_,#(!=%~")
"""The forms that `resp3` promises. Pushes and attributes may go to a handler instead."""
OLD_NULLS: Final = frozenset(("$-1", "*-1"))
NULLS: Final = OLD_NULLS | {"_"}
ERRORS: Final = frozenset("-!")
PAYLOADS: Final = frozenset(("$", "!", "=", "$?"))
AGGREGATES: Final = frozenset((*"*%~>|", "*?", "%?", "~?", INLINE))
NEGATIVE: Final = "negative"
"""The form of a header with a length below -1, after which reading goes on as after a null."""
FORMAT_BYTES: Final = len("txt:")
_CRLF: Final = b"\r\n"
_END: Final = b".\r\n"
_INTEGER: Final = re.compile(rb"[+-]?[0-9]+")
_DOUBLE: Final = re.compile(rb"[+-]?[0-9]+(\.[0-9]*)?([eE][+-]?[0-9]+)?|[+-]?inf|nan")
_INLINE: Final = re.compile(rb"[A-Za-z]{1,16}(?: {1,2}\w{1,16}){0,4}\r\n")
_PART: Final = re.compile(rb";(0|[1-9][0-9]{0,8})\r\n")


@dataclasses.dataclass(slots=True)
class Node:
    """A frame or one of its elements."""

    form: str
    """The type, as a key of `SAMPLES`."""
    depth: int
    data: bytes = b""
    """The payload or else the line, as far as it has arrived."""
    has_header: bool = False
    size: int = 0
    """The length or count in the header."""
    children: list[Node] = dataclasses.field(default_factory=list)
    start: int = 0
    """The offset in the stream. The words of an inline command have none."""

    @property
    def keys(self) -> list[Node]:
        """The children that a parser may have to hash."""
        if self.form[0] == "~":
            return self.children
        if self.form == "|":
            return self.children[: 2 * self.size : 2]
        return self.children[::2] if self.form[0] == "%" else []

    @property
    def is_full(self) -> bool:
        """Whether an aggregate has all the children that its header announces."""
        if self.form == "|":
            return len(self.children) > 2 * self.size  # the annotated frame follows the pairs
        if self.form == "%":
            return len(self.children) == 2 * self.size
        return len(self.children) == self.size and not self.form.endswith("?")


@dataclasses.dataclass(slots=True)
class Message:
    """A top-level frame, which may be incomplete or malformed."""

    data: bytes = b""
    nodes: list[Node] = dataclasses.field(default_factory=list)
    """The frame and all elements in it, in the order of the stream."""
    is_complete: bool = False
    is_unclear: bool = False
    """Whether reading has stopped at bytes on which parsers differ."""
    flaw: Flaw | None = None


class _Incomplete(Exception):
    """The stream ends inside a frame."""


class _Unclear(Exception):
    """The frame has a flaw, or else a spelling that the specification leaves open."""

    def __init__(self, flaw: Flaw | None = None) -> None:
        self.flaw = flaw


def messages(data: bytes, forms: Collection[str]) -> Iterator[Message]:
    """Yield the top-level frames of a stream, for a parser that knows these forms."""
    start = 0
    while start < len(data):
        reader = _Reader(data, start, forms)
        message = reader.message
        end = len(data)
        try:
            end = reader.read()
            message.is_complete = True
        except _Incomplete:
            pass
        except _Unclear as unclear:
            message.is_unclear = True
            message.flaw = message.flaw or unclear.flaw
        message.data = data[start:end]
        yield message
        start = end


class _Reader:
    """The reader of one top-level frame. It does not recurse, so any depth works."""

    def __init__(self, data: bytes, start: int, forms: Collection[str]) -> None:
        self.message = Message()
        self._data = data
        self._at = start
        self._forms = forms

    def read(self) -> int:
        """Fill the message, and return the offset of its end."""
        if INLINE in self._forms and (line := _INLINE.match(self._data, self._at)):
            words = [Node("$", 1, word, has_header=True) for word in line[0].split()]
            self.message.nodes = [Node(INLINE, 0, has_header=True, children=words), *words]
            return line.end()
        enclosing: list[Node] = []
        while True:
            if enclosing and self._ends_streamed(enclosing[-1]):
                enclosing.pop()
            else:
                node = self._node(enclosing)
                if node.form in AGGREGATES:
                    enclosing.append(node)
            while enclosing and enclosing[-1].is_full:
                enclosing.pop()
            if not enclosing:
                return self._at

    def _ends_streamed(self, node: Node) -> bool:
        if not (node.form.endswith("?") and self._data.startswith(b".", self._at)):
            return False
        lacks_value = node.form == "%?" and len(node.children) % 2
        if lacks_value or not self._data.startswith(_END, self._at):
            raise _Unclear
        self._at += len(_END)
        return True

    def _node(self, enclosing: list[Node]) -> Node:
        if self._at == len(self._data):
            raise _Incomplete
        node = Node(chr(self._data[self._at]), len(enclosing))
        node.start = self._at
        self.message.nodes.append(node)
        if enclosing:
            enclosing[-1].children.append(node)
        end = self._data.find(_CRLF, self._at + 1)
        node.has_header = end >= 0
        node.data = self._data[self._at + 1 : end if node.has_header else None]
        # The last byte of an incomplete line may be the CR of its end.
        line = node.data if node.has_header else node.data.removesuffix(b"\r")
        if node.form not in self._forms:
            raise _Unclear(Flaw.UNKNOWN_TYPE)
        if b"\r" in line or b"\n" in line:
            raise _Unclear(Flaw.LINE_BREAK)
        if not node.has_header:
            raise _Incomplete
        self._at = end + len(_CRLF)
        if node.form in PAYLOADS or node.form in AGGREGATES:
            self._header(node)
        elif flaw := _flaw_of_line(node.form, line):
            raise _Unclear(flaw)
        if node.form in PAYLOADS:
            self._payload(node)
        return node

    def _header(self, node: Node) -> None:
        line = node.data
        if line in (b"-1", b"?") and node.form + line.decode() in self._forms:
            node.form += line.decode()
            return
        size = _int64(line)
        if size is None:
            raise _Unclear(_flaw_of_line(":", line))
        if line.startswith(b"-") and line != b"-1":
            if node.form in PAYLOADS:
                self.message.flaw = self.message.flaw or Flaw.NEGATIVE_LENGTH
            else:
                self.message.flaw = self.message.flaw or Flaw.NEGATIVE_COUNT
            node.form = NEGATIVE
        node.size = size
        # Correct parsers differ on `+1`, on `01`, and on -1 for a type that has no null.
        if size == -1 or line != b"%d" % size:
            raise _Unclear

    def _payload(self, node: Node) -> None:
        node.data = b""
        if node.form != "$?":
            self._append(node, node.size)
            if node.form == "=" and node.data[FORMAT_BYTES - 1 : FORMAT_BYTES] != b":":
                raise _Unclear(Flaw.INVALID_VERBATIM)
            return
        while part := _PART.match(self._data, self._at):
            self._at = part.end()
            if part[1] == b"0":
                return
            node.size += int(part[1])
            self._append(node, int(part[1]))
        raise _Unclear

    def _append(self, node: Node, size: int) -> None:
        end = self._at + size
        node.data += self._data[self._at : end]
        self._at = end + len(_CRLF)
        if not _CRLF.startswith(self._data[end : self._at]):
            raise _Unclear(Flaw.MISSING_CRLF)
        if self._at > len(self._data):
            raise _Incomplete


def _int64(line: bytes) -> int | None:
    """Return the number in a line, or None if it has none or that needs more than 64 bits."""
    if len(line) < 19 and line.isdigit():  # the usual case, which cannot overflow
        return int(line)
    digits = line.lstrip(b"+-0") or b"0"  # `int` limits the number of digits, even of zeros
    if len(digits) > 19 or not _INTEGER.fullmatch(line):
        return None
    value = -int(digits) if line.startswith(b"-") else int(digits)
    return value if -(2**63) <= value < 2**63 else None


def _flaw_of_line(form: str, line: bytes) -> Flaw | None:
    if form == "_" and line:
        return Flaw.INVALID_NULL
    if form == "#" and line not in (b"t", b"f"):
        return Flaw.INVALID_BOOLEAN
    if form not in ":(,":
        return None
    pattern, convert = (_DOUBLE, float) if form == "," else (_INTEGER, int)
    if pattern.fullmatch(line):
        if form == ":" and _int64(line) is None:
            return Flaw.OVERFLOW
        return None
    try:
        convert(line.decode())
    except ValueError:
        return Flaw.INVALID_NUMBER
    return Flaw.LOOSE_NUMBER
