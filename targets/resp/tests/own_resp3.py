"""A parser of all of RESP3, with several ways to represent the values and bugs to switch on."""

import dataclasses
import decimal
import enum

CHANGES = {}
"""For a type byte, a function that damages the content of its frames."""
UNKNOWN = set()
"""The type bytes that the parser rejects."""
FRAMES_AFTER_ATTRIBUTE = 1


def without_value_before_repeat(items):
    """Lose the value of the pair before a repeated key, unless that pair has the same key."""
    keys = items[::2]
    for at in range(1, len(keys)):
        if keys[at] in keys[:at] and keys[at] != keys[at - 1]:
            return [*items[: 2 * at - 1], None, *items[2 * at :]]
    return items


class ProtocolError(Exception):
    pass


class Incomplete(Exception):
    pass


class ReplyError(Exception):
    pass


def _number(kind, line):
    try:
        return kind(line)
    except ValueError:
        raise ProtocolError("not a number") from None


class _Reader:
    def __init__(self, data, build):
        self.data, self.at, self.build = data, 0, build

    def take(self, size):
        if size < 0:
            raise ProtocolError("negative length")
        self.at += size + 2
        if self.at > len(self.data):
            raise Incomplete
        return self.data[self.at - size - 2 : self.at - 2]

    def line(self):
        end = self.data.find(b"\r\n", self.at)
        if end < 0:
            raise Incomplete
        return self.take(end - self.at)

    def value(self, depth=0):
        line = self.line()
        kind = line[:1].decode("latin-1")
        if not kind or kind in UNKNOWN or kind not in "+-:$*_,#(!=%~>|" or depth > 20:
            raise ProtocolError("unknown type")
        if kind == "_" or line in (b"$-1", b"*-1"):
            kind, content = "_", None
            if line in UNKNOWN:
                raise ProtocolError("a null of RESP2")
        elif kind in "*%~>|":
            content = self.items(kind, line[1:], depth + 1)
        else:
            content = self.scalar(kind, line[1:])
        return self.build(kind, CHANGES.get(kind, lambda same: same)(content), self.at)

    def items(self, kind, line, depth):
        if line == b"?" and kind in "*%~":
            items = []
            while not self.data.startswith(b".", self.at):
                items.append(self.value(depth))
            self.line()
            return items
        count = max(0, _number(int, line))
        return [
            self.value(depth)
            for _ in range(
                {"%": 2 * count, "|": 2 * count + FRAMES_AFTER_ATTRIBUTE}.get(kind, count)
            )
        ]

    def scalar(self, kind, line):
        if (kind, line) == ("$", b"?"):
            data = b""
            while size := _number(int, self.line()[1:]):
                data += self.take(size)
            return data
        if kind in "$!=":
            return self.take(_number(int, line))
        if kind in ":(,":
            return _number(float if kind == "," else int, line)
        return line == b"t" if kind == "#" else line


def _parse(data, build):
    reader = _Reader(data, build)
    return reader.value(), reader.at


def _native(kind, content, _end):
    if kind in "-!":
        return ReplyError(content.decode(errors="replace").removeprefix("ERR "))
    if kind == "=":
        return content[4:]
    try:
        if kind == "%":
            return dict(zip(content[::2], content[1::2], strict=False))
        if kind == "~":
            return set(content)
    except TypeError:
        return content
    return content[-1] if kind == "|" and FRAMES_AFTER_ATTRIBUTE else content


def native(data):
    return _parse(data, _native)


def like_a_client(data):
    def build(kind, content, end):
        value = _native(kind, content, end)
        if isinstance(value, ReplyError):
            raise ReplyError("try later") if content.startswith(b"LOADING") else value
        if kind == ",":
            return decimal.Decimal(repr(value))
        if (kind, value) == ("+", b"OK"):
            return True
        return value.decode(errors="replace") if isinstance(value, bytes) else value

    return _parse(data, build)


Kind = enum.Enum("Kind", {f"TYPE_{ord(kind)}": kind for kind in "+-:$*_,#(!=%~>|"})


@dataclasses.dataclass
class Value:
    kind: Kind
    end: int
    content: object


def with_offsets(data):
    return _parse(data, lambda kind, content, end: Value(Kind(kind), end, content))


def as_tuples(data):
    def build(kind, content, _end):
        if kind == "%":
            return kind, list(zip(content[::2], content[1::2], strict=False))
        return kind, str(content) if kind in ":(," else content

    return _parse(data, build)
