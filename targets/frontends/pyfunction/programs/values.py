"""Builds the objects that the values of a program stand for.

A value is None, a boolean, a number, a string, or one of these lists:

- `["list", ITEM, ...]`, and likewise `tuple`, `set` and `frozenset`;
- `["dict", KEY, VALUE, ...]`;
- `["bytes", TEXT]`, with one character for each byte;
- `["file", NAME, TEXT]`, the path of a scratch file, which does not exist if the text is null;
- `["ref", INDEX]`, the result of an earlier step;
- `["name", "MODULE:QUALNAME"]`, a class, function or constant;
- `["make", "MODULE:QUALNAME", ARGUMENT, ...]`, an object of the standard library;
- `["callback", NAME]` or `["callback", "constant", VALUE]`, a function from `callbacks`;
- `["subclass", "MODULE:QUALNAME", "NAME ...", VALUE, ...]`, a class with one value for each name.
"""

from __future__ import annotations

import functools
import importlib
import os
import pathlib
import tempfile
from collections.abc import Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.programs import callbacks
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    BYTES,
    CALLBACK,
    DICT,
    FILE,
    MAKE,
    NAME,
    REF,
    SUBCLASS,
    Value,
    encoded,
    members_of,
)
from fuzzfarm.targets.frontends.pyfunction.programs.user_code import UserCode
from fuzzfarm.targets.support.errors import summary

_STANDARD: Final = {
    "builtins": "bool bytearray bytes complex dict float frozenset int iter len list memoryview "
    "object range repr set slice str tuple abs max min sorted sum Ellipsis str.lower str.upper "
    "str.strip ValueError TypeError KeyError RuntimeError Exception",
    "collections": "Counter OrderedDict defaultdict deque",
    "datetime": "date datetime time timedelta timezone timezone.utc",
    "decimal": "Decimal",
    "fractions": "Fraction",
    "io": "BytesIO StringIO BufferedReader",
    "ipaddress": "ip_address ip_network",
    "pathlib": "Path PurePosixPath PureWindowsPath",
    "re": "compile",
    "uuid": "UUID",
    "zoneinfo": "ZoneInfo",
}
STANDARD: Final = frozenset(f"{key}:{name}" for key in _STANDARD for name in _STANDARD[key].split())
"""The names outside the package that a program may use. A corpus may come from anywhere."""
_CONTAINERS: Final[dict[str, Any]] = {kind.__name__: kind for kind in (list, tuple, set, frozenset)}


class SubclassError(Exception):
    """A class has raised an error, the cause of this one, while its subclass was defined."""


class Builder:
    """A maker of arguments for programs that call the modules `own`."""

    def __init__(self, own: Sequence[str]) -> None:
        self._prefixes = tuple(f"{name}." for name in own)
        self.aliases: Mapping[str, str] = {}
        """For some names of functions and classes, another one to try if they do not exist."""
        self.resolve = functools.cache(self._resolve)
        """Return the object with a name. Raise LookupError if it is absent or not allowed."""
        self.user_code: UserCode | None = None
        """The callbacks and subclasses of the current run, if it has any."""

    def _resolve(self, name: str) -> Any:
        module, _, qualname = name.partition(":")
        is_own = f"{module}.".startswith(self._prefixes)
        if not (is_own or name in STANDARD):
            raise LookupError(f"{name} is not part of the code under test")
        try:
            found: Any = importlib.import_module(module)
            for part in qualname.split("."):
                found = getattr(found, part)
        except (ImportError, AttributeError):
            first, dot, rest = qualname.partition(".")
            if (alias := self.aliases.get(f"{module}:{first}")) and alias not in self.aliases:
                return self._resolve(alias + dot + rest)
            raise LookupError(f"{name} does not exist") from None
        except (Exception, SystemExit) as error:  # an import or a lazy attribute is foreign code
            raise LookupError(f"{name} cannot be loaded ({summary(error)})") from error
        return found

    def build(self, value: Value, results: Sequence[Any]) -> Any:
        """Return a new object for a value. Raise any error if the value is not valid."""
        if type(value) is not list:
            return value
        tag = value[0]
        if tag == REF:
            return results[value[1]]
        if tag == BYTES:
            return value[1].encode("latin-1")
        if tag == NAME:
            return self.resolve(value[1])
        if tag == FILE:
            return _scratch_file(*value[1:])
        if tag in (CALLBACK, SUBCLASS):
            return self._stand_in(value, results)
        items = [self.build(item, results) if type(item) is list else item for item in value[1:]]
        if tag == MAKE:
            return self.resolve(items[0])(*items[1:])
        if tag == DICT:
            return dict(zip(items[::2], items[1::2], strict=True))
        return _CONTAINERS[tag](items)

    def _stand_in(self, value: Value, results: Sequence[Any]) -> Any:
        if self.user_code is None:
            self.user_code = UserCode()
        code = self.user_code
        if value[0] == CALLBACK:
            if value[1] != callbacks.CONSTANT:
                return code.callback(value[1])
            make = functools.partial(self.build, value[2], results)
            make()  # an invalid value must end the program before the call
            return code.constant(make)
        key = encoded(value)
        if key not in code.subclasses:
            base = self.resolve(value[1])
            members = {
                name: self.build(member, results) for name, member in members_of(value).items()
            }
            try:
                code.subclasses[key] = code.subclass(base, value[1], members)
            except Exception as error:  # a metaclass or `__init_subclass__` may raise anything
                raise SubclassError from error
        return code.subclasses[key]


def of_bytes(data: bytes) -> Value:
    """Return the value for bytes."""
    return [BYTES, data.decode("latin-1")]


@functools.cache
def scratch_folder(_process: int) -> pathlib.Path:
    """Return the folder for the files that the programs of a process take."""
    return pathlib.Path(tempfile.mkdtemp(prefix="fuzzfarm-input-"))


def _scratch_file(name: str, content: str | None) -> str:
    path = scratch_folder(os.getpid()) / (pathlib.PurePath(name).name or "input")
    if content is None:
        path.unlink(missing_ok=True)
    else:
        path.write_bytes(content.encode("latin-1"))
    return str(path)
