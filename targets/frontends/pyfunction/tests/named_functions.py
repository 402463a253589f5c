"""Functions of many shapes, which the tests of the target `pyfunction` name."""

from __future__ import annotations

import dataclasses
import enum
import ipaddress
import json
import os
import pathlib
import re
from typing import IO, TYPE_CHECKING, Literal

if TYPE_CHECKING:
    from typing import BinaryIO

Source = str | bytes
SERIAL = re.compile(r"SN-(?P<year>\d{4})/[A-F]{3}(-rev\d+)?")


class RefusedError(Exception):
    pass


class Mode(enum.Enum):
    LAX = 1
    STRICT = 2


@dataclasses.dataclass
class Span:
    start: int
    end: float


def text(value: str):
    return value


def either(value: Source):
    return value


def binary_file(source: BinaryIO):
    return source.read()


def text_file(source: IO[str] | None = None):
    return source.read()


def path(source: os.PathLike[str]):
    return pathlib.Path(source).read_bytes()


def options(value: str, count: int, mode: Mode, *, end: Literal["a", "b"] = "a", trim=False):
    return value, count, mode, end, trim


def hazardous(value: str, allow_pickle: bool = False, encoding: str = "ascii"):
    return value, allow_pickle, encoding


def spans(items: list[Span], scale: int):
    return [item.start // scale for item in items]


def labelled(label: str, span: Span):
    return label, span


def unhinted_text(value):
    return value.split(",")


def unhinted_bytes(value):
    return value.split(b",")


def silent_bytes(value):
    return value if value[:2] != b"PK" else None


def unhinted_file(value):
    return value.read().decode()


def unhinted_name(value):
    return pathlib.Path(value).read_bytes()


def unhinted_pair(value, times):
    return value.split(",") * times


def wrapping(value):
    try:
        return value.decode()
    except Exception as error:  # hides our mistake, as some packages do
        raise RefusedError from error


def unhinted_mapping(value):
    return value.items()


def nothing():
    return None


def lazy(value: str):
    yield value
    yield value[1]


def endless(value: str):
    while True:
        yield value


async def awaited(value: str):
    return value[1]


async def streamed(value: str):
    yield value[1]


class Reader:
    def __init__(self, value: str = "empty"):
        self.seen = [value]

    def feed(self, value: str):
        self.seen.append(value)
        return self.seen

    def first(self):
        return self.seen[0]

    @classmethod
    def of(cls, value: bytes):
        return cls.__name__, value

    @staticmethod
    def plain(value: str):
        return value


def fail(how: str):
    """Fail in some way.

    :raises OverflowError: for a large number. It never raises KeyError.
    """
    if how == "own":
        raise RefusedError(how)
    if how == "raise":
        raise ValueError(how)
    if how == "limit":
        raise RecursionError(how)
    if how == "group":
        raise ExceptionGroup("all", [RefusedError()])
    assert how != "assert"
    try:
        return _FAILURES[how]()
    except ZeroDivisionError as error:
        raise error


_FAILURES = {
    "documented": lambda: float(10**400),
    "int": lambda: int("x"),
    "again": lambda: 1 / 0,
    "deep": lambda: fail("deep"),
    "library": lambda: ipaddress.ip_address("x"),
}


def address(value: str):
    return ipaddress.ip_address(value)


def lossy_dumps(value):
    return json.dumps(abs(value) if isinstance(value, int) else value)


class Opaque:
    def __init__(self, value: str):
        self.value, self.source = value.strip(), value

    def __str__(self):
        return self.value


def escape(value: str):
    return value.replace(" ", "+")


def unescape(value: str):
    return value.replace("+", " ")


def lax_loads(value: str):
    return json.loads(value.replace("'", '"').lower())


def quadratic(value: str):
    return sum(value.count("a", at) for at in range(len(value)))
