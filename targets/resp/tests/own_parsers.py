"""A small, correct RESP2 parser in the shapes that users write, with bugs to switch on."""

import dataclasses
import io

BUGS = set()
MAX_DEPTH = 8


class ProtocolError(Exception):
    pass


class Incomplete(Exception):
    pass


@dataclasses.dataclass
class ErrorReply:
    text: bytes


def _number(line):
    if "unchecked-number" in BUGS:
        return int(line)
    if not line.removeprefix(b"-").isdigit() or len(line) > 20 or not -(2**63) <= int(line) < 2**63:
        if "letters-are-zero" in BUGS:
            return 0
        raise Incomplete if "waits-for-number" in BUGS else ProtocolError("not a number")
    return abs(int(line)) if "lost-sign" in BUGS else int(line)


def _value(data, at, depth):
    if depth > MAX_DEPTH + ("deeper" in BUGS):
        raise ProtocolError("too deep")
    end = data.find(b"\r\n", at)
    if end < 0:
        raise Incomplete
    kind, line, at = data[at : at + 1], bytes(data[at + 1 : end]), end + 2
    if b"\r" in line or b"\n" in line:
        raise ProtocolError("a line break")
    if kind in (b"+", b"-", b":"):
        return {b"+": bytes, b"-": ErrorReply, b":": _number}[bytes(kind)](line), at
    if kind not in (b"$", b"*"):
        raise ProtocolError("unknown type")
    if line == b"-1" and "empty-array-for-null" in BUGS:
        return [], at
    if line == b"-1":
        return (b"" if "empty-for-null" in BUGS else None), at
    size = _number(line)
    if size < 0 and "any-length" not in BUGS:
        raise ProtocolError("negative length")
    if kind == b"$":
        return _bulk(data, at, size)
    items = []
    for _ in range(min(size, len(data))):  # only a bug lets this many elements succeed
        item, at = _value(data, at, depth + 1)
        items.append(item)
    return items, at


def _bulk(data, at, size):
    if len(data) < at + size + (0 if "early-end" in BUGS else 2):
        raise Incomplete
    if data[at + size : at + size + 2] != b"\r\n" and "any-trailer" not in BUGS:
        raise ProtocolError("no CRLF")
    payload = bytes(data[at : at + size])
    return (payload.strip() if "strips" in BUGS else payload), at + size + 2


def with_count(data):
    try:
        return _value(data, 0, 0)
    except Incomplete:
        return None


def with_rest(data):
    value, used = _value(data, 0, 0)
    return value, data[used:]


def with_offset(data, start):
    return _value(data, start, 0)


def with_zero(data):
    return with_count(data) or (None, 0)


def in_place(buffer):
    value, used = _value(buffer, 0, 0)
    del buffer[:used]
    return value


def all_with_rest(data):
    values = []
    while found := with_count(data):
        values.append(found[0])
        data = data[found[1] :]
    return values, data


def all_values(data):
    return all_with_rest(data)[0]


def whole_message(data):
    value, used = _value(data, 0, 0)
    if used < len(data):
        raise ProtocolError("more data follows")
    return value


def tagged(data):
    def wrapped(value):
        if isinstance(value, list):
            return {"type": "array", "items": [wrapped(item) for item in value]}
        return {"type": type(value).__name__, "value": value}

    value, used = _value(data, 0, 0)
    return wrapped(value), used


def commands_only(data):
    if not data.startswith(b"*"):
        line, end, _ = data.partition(b"\r\n")
        return (line.split(), len(line) + 2) if end else None
    found = with_count(data)
    if found and not (found[0] and all(isinstance(item, bytes) for item in found[0])):
        raise ProtocolError("no command")
    return found


def from_stream(stream):
    data = b""
    while byte := stream.read(1):
        data += byte
        if byte == b"\n" and (found := with_count(data)):
            return found[0]
    raise EOFError


async def from_asyncio(reader):
    data = b""
    while True:
        data += await reader.readuntil(b"\n")
        if found := with_count(data):
            return found[0]


class OnStream:
    def __init__(self, stream: io.BytesIO):
        self._stream = stream

    def read(self):
        return from_stream(self._stream)


class Connection:
    def __init__(self, reader, writer):
        self._reader, self._writer = reader, writer

    def read(self):  # like a compiled coroutine function, this only returns a coroutine
        return from_asyncio(self._reader)


def only_a_line(stream):
    return stream.readline()


class Fed:
    def __init__(self):
        self._buffer = b""

    def feed(self, chunk):
        values, self._buffer = all_with_rest(self._buffer + chunk)
        if "forgets" in BUGS and self._buffer.endswith(b"\r"):
            self._buffer = self._buffer[:-1]
        return values * 2 if "repeats" in BUGS and len(values) == 1 else values


class WithGetter:
    def __init__(self):
        self._buffer = bytearray()

    def feed(self, chunk):
        self._buffer += chunk

    def clear(self):
        self._buffer.clear()

    def gets(self):
        try:
            return in_place(self._buffer)
        except Incomplete:
            return None


def no_parser(data):
    return len(data)
