"""A reader of lines in every shape, with bugs to switch on."""

import dataclasses

BUGS = set()


class Incomplete(Exception):
    pass


def with_rest(data):
    line, end, rest = bytes(data).partition(b"\n")
    if not end and not ("early" in BUGS and line == b"x"):
        raise Incomplete
    if "trips" in BUGS and line == b"x":
        return line.split()[1]
    return (line.strip() if "strips" in BUGS else line), rest


def with_count(data):
    try:
        line, rest = with_rest(data)
    except Incomplete:
        return None
    return line, len(data) - len(rest)


def with_offset(data, start):
    return with_count(data[start:]) or (None, 0)


@dataclasses.dataclass(slots=True)
class Parsed:
    used: int
    line: bytes


def with_record(data):
    found = with_count(data)
    return found and Parsed(found[1], found[0])


async def awaited(data):
    return with_count(data)


def in_place(buffer):
    line, rest = with_rest(buffer)
    del buffer[: len(buffer) - len(rest)]
    return line


def generated(data):
    while found := with_count(data):
        yield found[0]
        data = data[found[1] :]


def one_message(data):
    return with_rest(data)[0]


class WithGetter:
    def __init__(self):
        self._buffer = bytearray()

    def feed(self, chunk):
        self._buffer += chunk

    def take(self):
        return in_place(self._buffer)


class WithMarker(WithGetter):
    def take(self):
        return super().take() if with_count(self._buffer) else NotImplemented


class Fed(WithGetter):
    def feed(self, chunk):
        super().feed(chunk)
        while with_count(self._buffer):
            yield self.take()


def from_file(stream):
    found = with_count(stream.readline())
    return found and found[0]


class OnSocket:
    def __init__(self, connection):
        self._connection = connection

    def read(self):
        data = b""
        while not data.endswith(b"\n") and (byte := self._connection.recv(1)):
            data += byte
        return one_message(data)


async def from_asyncio(stream):
    return one_message(await stream.readline())


async def all_from_asyncio(stream):
    while found := with_count(await stream.readline()):
        yield found[0]
