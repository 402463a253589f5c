"""The parsers. Each raises ValueError for malformed input, and BugError where its bug shows."""

import io
import os
import struct

BLOCK = 3 * 1000


class BugError(Exception):
    pass


def frame(data):
    """A name of exactly 256 bytes inside a frame overflows a table."""
    if len(data) < 8 or data[:2] != b"FR" or struct.unpack(">I", data[2:6])[0] != len(data) - 6:
        raise ValueError
    name = data[8 : 8 + struct.unpack(">H", data[6:8])[0]]
    if data[8 + len(name) :] != b"\0end":
        raise ValueError
    # Arithmetic hides the size from the hooks on comparisons.
    if {0: len(name) >> 8}.get(len(name) & 255):
        raise BugError("frame")


def lines(data):
    """A line ending is split by the end of a block, whose size is a constant of this module."""
    if not data.startswith(b"note="):
        raise ValueError
    stream = io.BytesIO(data)
    first, second = stream.read(BLOCK), stream.read(BLOCK)
    if first.endswith(b"\r") and second.startswith(b"\n"):
        raise BugError("lines")


def netstring(data):
    """A value of exactly 65,536 bytes does not fit its two-byte length."""
    size, _, rest = data.partition(b":")
    if not size.isdigit() or len(size) > 9 or rest[int(size) :] != b",":
        raise ValueError
    if {0: int(size) >> 16}.get(int(size) & 0xFFFF):
        raise BugError("netstring")


def _nested(data, read_length, depth):
    length, rest = read_length(data)
    if length != len(rest):
        raise ValueError
    return _nested(rest, read_length, depth - 1) if depth > 1 else rest


def behind(data):
    """A second bug is reached only by inputs that otherwise fail in a known way."""
    if data[:2] == b"go":
        if data[2:3] == b"a" and data[3:4] == b"7" and data[4:5] == b"!" and data[5:6] == b"z":
            raise BugError("behind")
        raise KeyError("known")


def _tokens(data, trap):
    depth = 0
    for at, byte in enumerate(data[:200]):
        if byte == ord("("):
            depth += 1
        elif byte == ord(")"):
            depth -= 1
        elif byte == ord(";") and data[at + 1 : at + 2] == b";":
            trap()
        elif byte == ord("=") and depth == 3 and data[at + 1 : at + 3] == b"#!":
            raise BugError("tokens")


def _spin():
    while True:
        pass


def hanging(data):
    """Two semicolons in a row hang."""
    _tokens(data, _spin)


def dying(data):
    """Two semicolons in a row end the process."""
    _tokens(data, os.abort)


def raising(data):
    """Two semicolons in a row raise a known error after some work."""
    _tokens(data, lambda: sum(range(50_000)) // 0)


def slicing(data):
    """Each word after a marker copies the rest of the input."""
    if not data.startswith(b"words "):
        raise ValueError
    counts = {}
    while data:
        word, _, data = data.partition(b" ")
        word = word.decode("latin-1").strip().lower()
        counts[word] = counts.get(word, 0) + 1


def joining(data):
    """Each continuation line copies the value so far."""
    fields = []
    for line in data.split(b"\n"):
        if line.startswith(b" ") and fields:
            fields[-1] = (fields[-1][0], fields[-1][1] + line)
        else:
            name, _, value = line.partition(b":")
            fields.append((name.strip().lower(), value.strip()))


def queueing(data):
    """Each new name goes to the front of a list."""
    seen, order = set(), []
    for item in data.split(b","):
        name = item.strip().lower()
        if name not in seen:
            seen.add(name)
            order.insert(0, name)


def sorting(data):
    """This takes n log n, and has no bug."""
    return sorted({word: len(word) for word in data.split()}.items())


SEEDS = {
    "frame": b"FR\0\0\0\x0b\0\5alice\0end",
    "lines": b"note=one\r\nnext=two\r\n",
    "netstring": b"5:hello,",
    "behind": b"hello",
    **dict.fromkeys(("hanging", "dying", "raising"), b"a=(b;c);d=(e);"),
    "slicing": b"words one two",
    "joining": b"Name: value\n more\nOther: x\n",
    "queueing": b"red,green,blue",
    "sorting": b"one two three",
}
