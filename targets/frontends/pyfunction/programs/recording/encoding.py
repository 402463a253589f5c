"""Turns the objects that a test passes into the values of a program."""

from __future__ import annotations

import collections
import contextlib
import datetime as dt
import enum
import functools
import io
import os
import pathlib
import re
import tempfile
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    DICT,
    FILE,
    MAKE,
    NAME,
    REF,
    SEQUENCES,
    Program,
    Value,
    tag_of,
)
from fuzzfarm.targets.frontends.pyfunction.programs.values import STANDARD, of_bytes
from fuzzfarm.targets.support.secrets import subject_files
from fuzzfarm.targets.support.secrets.secret_detector import is_secret_file, is_secret_identifier

MOST_BYTES: Final = 1 << 16
"""The length of the longest text. A longer file is cut off."""
MOST_ITEMS, MOST_DEPTH, LARGEST_BITS = 300, 12, 4000
PLACEHOLDER: Final = "placeholder-0123"
"""The text that replaces a value whose name suggests a secret."""


class UnrecordableError(Exception):
    """A value cannot be made again, such as a mock."""


def _moment(value: dt.datetime | dt.time) -> list[Any]:
    parts: list[Any] = [value.hour, value.minute, value.second]
    if isinstance(value, dt.datetime):
        parts = [value.year, value.month, value.day, *parts]
    if value.microsecond or value.tzinfo:
        parts.append(value.microsecond)
    if value.tzinfo:
        parts.append(value.tzinfo)
    return parts


_PARTS: Final[dict[str, Callable[[Any], list[Any]]]] = {
    "builtins:bytearray": lambda data: [bytes(data)],
    "builtins:memoryview": lambda data: [bytes(data)],
    "builtins:complex": lambda number: [number.real, number.imag],
    "builtins:object": lambda _: [],
    "builtins:range": lambda span: [span.start, span.stop, span.step],
    "builtins:slice": lambda span: [span.start, span.stop, span.step],
    "collections:Counter": lambda mapping: [dict(mapping)],
    "collections:OrderedDict": lambda mapping: [dict(mapping)],
    "collections:defaultdict": lambda mapping: [mapping.default_factory, dict(mapping)],
    "collections:deque": lambda items: [list(items)],
    "datetime:date": lambda date: [date.year, date.month, date.day],
    "datetime:datetime": _moment,
    "datetime:time": _moment,
    "datetime:timedelta": lambda delta: [delta.days, delta.seconds, delta.microseconds],
    "datetime:timezone": lambda zone: [zone.utcoffset(None)],
    "decimal:Decimal": lambda number: [str(number)],
    "fractions:Fraction": lambda number: [number.numerator, number.denominator],
    "io:BytesIO": lambda file: [file.getvalue()],
    "io:StringIO": lambda file: [file.getvalue()],
    "uuid:UUID": lambda uuid: [str(uuid)],
    "zoneinfo:ZoneInfo": lambda zone: [zone.key],
}
"""The arguments from which each class of the standard library makes an equal object."""


def encode(thing: Any, of_package: Callable[[Any], Value | None], depth: int = 0) -> Value:
    """Return the value for an object. Raise UnrecordableError if there is none.

    `of_package` returns the value for an object of the package, and None for any other.
    """
    kind = type(thing)
    if (
        thing is None
        or kind in (bool, float)
        or (kind is int and thing.bit_length() < LARGEST_BITS)
    ):
        return thing
    if kind in (str, bytes) and len(thing) <= MOST_BYTES:
        return of_bytes(thing) if kind is bytes else _file(thing) or thing
    if (own := of_package(thing)) is not None:
        return own
    inner = functools.partial(encode, of_package=of_package, depth=depth + 1)
    name = f"{kind.__module__.lstrip('_').partition('.')[0]}:{kind.__qualname__}"
    if depth > MOST_DEPTH:
        raise UnrecordableError(name)
    if kind is dict and len(thing) <= MOST_ITEMS:
        return [DICT, *(inner(part) for pair in without_secrets(thing).items() for part in pair)]
    if name.removeprefix("builtins:") in SEQUENCES and len(thing) <= MOST_ITEMS:
        items = [inner(item) for item in thing]
        if kind in (set, frozenset):
            items.sort(key=repr)
        return [kind.__name__, *items]
    if name in _PARTS:
        return [MAKE, name, *map(inner, _PARTS[name](thing))]
    return _other(thing, inner)


def with_literals(program: Program, results: Sequence[Any]) -> Program:
    """Return a program with values in place of the references to results that are plain data."""
    plain = program
    for path, value in program.values():
        is_receiver = path[1:] == (0,) and program.steps[path[0]].kind != CALL
        if tag_of(value) == REF and value[1] < len(results) and not is_receiver:
            with contextlib.suppress(Exception):  # an object may be in any state
                literal = encode(results[value[1]], lambda _: None)
                if not _is_local(literal):
                    plain = plain.with_value(path, literal)
    return plain


def _is_local(value: Value) -> bool:
    return any(map(_is_local, value)) if type(value) is list else subject_files.is_local(value)


def without_secrets(named: Mapping[Any, Any]) -> dict[Any, Any]:
    """Return the mapping with a placeholder for each text whose key suggests a secret."""
    found = dict(named)
    for key, value in named.items():
        if type(key) is str and type(value) in (str, bytes) and value and _is_secret(key):
            found[key] = PLACEHOLDER if type(value) is str else PLACEHOLDER.encode()
    return found


_is_secret: Final = functools.lru_cache(4096)(is_secret_identifier)


def _other(thing: Any, inner: Callable[[Any], Value]) -> Value:
    kind = type(thing)
    if isinstance(thing, pathlib.Path):
        return [MAKE, "pathlib:Path", inner(str(thing))]
    if isinstance(thing, re.Pattern):
        return [MAKE, "re:compile", inner(thing.pattern), int(thing.flags)]
    if kind in (io.BufferedReader, io.TextIOWrapper) and thing.readable():
        if (file := _file(str(getattr(thing, "name", "")))) and file[2] is not None:
            data = file[2].encode("latin-1")
            if kind is io.BufferedReader:
                return [MAKE, "io:BytesIO", of_bytes(data)]
            return [MAKE, "io:StringIO", data.decode(errors="replace")]
    elif kind.__module__ == "ipaddress":
        maker = "ip_network" if "Network" in kind.__name__ else "ip_address"
        return [MAKE, f"ipaddress:{maker}", str(thing)]
    elif isinstance(thing, enum.IntEnum | enum.IntFlag):
        return int(thing)
    elif isinstance(thing, collections.UserList | collections.UserDict):
        return inner(thing.data)
    name = f"{getattr(thing, '__module__', 'builtins')}:{getattr(thing, '__qualname__', '')}"
    if name in STANDARD:
        return [NAME, name]
    raise UnrecordableError(kind.__qualname__)


def _file(text: str) -> Value | None:
    """Return the value for a path that names a file of the tests, or else None."""
    if not 2 < len(text) < 300 or "\n" in text or not ("/" in text or "." in text):
        return None
    path = pathlib.Path(text)
    is_temporary = text.startswith(f"{tempfile.gettempdir()}/")
    if not os.path.isfile(text):  # noqa: PTH113 - pathlib raises for some names
        is_new = is_temporary and not os.path.lexists(text)
        return [FILE, path.name, None] if is_new else None
    if text.startswith(("/etc/", "/proc/", "/sys/", "/dev/", "/bin/", "/usr/bin/")):
        return None  # such a path is an example of a name
    if is_secret_file(text, wary=True):
        raise UnrecordableError("a file with secrets")
    with path.open("rb") as file:
        return [FILE, path.name, file.read(MOST_BYTES).decode("latin-1")]
