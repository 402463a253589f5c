"""Makes the callbacks and subclasses of one run of a program, and recognizes them afterwards."""

from __future__ import annotations

import functools
import re
import sys
import traceback
import types
from collections.abc import Callable, Container, Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.programs import callbacks

MODULE: Final = "_user_code"
"""The name of the module that defines them, in which `pickle` looks them up."""
_MISCALLED: Final = re.compile(rf"({'|'.join(callbacks.SOURCES)})\(\) (got|missing|takes) ")


class UserCode:
    """A new module for one run, so that no program sees what another has done to a definition."""

    def __init__(self) -> None:
        module = sys.modules[MODULE] = types.ModuleType(MODULE)
        self._names = vars(module)
        self.subclasses: dict[bytes, type] = {}
        """The classes by their encoded values. Equal values stand for one class."""

    def callback(self, name: str) -> Any:
        """Return a function of the catalogue, which is defined at its first use."""
        if name not in self._names:
            exec(_compiled(callbacks.SOURCES[name], "exec"), self._names)
        return self._names[name]

    def constant(self, make: Callable[[], Any]) -> Any:
        """Return a function that takes any arguments, and returns a new result of `make`."""
        code = _compiled(callbacks.constant_source("make()"), "eval")
        return eval(code, {"__name__": MODULE, "make": make})

    def subclass(self, base: type, base_name: str, members: Mapping[str, Any]) -> type:
        """Return a new subclass. Raise the error with which the base class rejects it."""
        name = subclass_name(base_name, self._names)

        def fill(namespace: dict[str, Any]) -> None:
            # The namespace of a metaclass may see only single assignments.
            for key, member in {"__module__": MODULE, "__qualname__": name, **members}.items():
                namespace[key] = member

        subclass = self._names[name] = types.new_class(name, (base,), exec_body=fill)
        return subclass

    def calls(self) -> list[tuple[str, Any]]:
        """Return what the callbacks have noted about their calls, each after its expression."""
        return [
            (f"{name}.calls", getattr(self._names[name], "calls", None))
            for name in callbacks.WITH_CALLS
            if name in self._names
        ]


@functools.cache
def _compiled(source: str, mode: str) -> Any:
    return compile(source, "<callback>", mode, dont_inherit=True)


def subclass_name(base_name: str, taken: Container[str]) -> str:
    """Return the name for the next subclass of the class `MODULE:QUALNAME`."""
    short = re.split("[:.]", base_name)[-1]
    stem = f"My{short[:1].upper()}{short[1:]}"
    name = stem
    number = 1
    while name in taken:
        number += 1
        name = f"{stem}{number}"
    return name


def lasting_type(thing: object) -> type:
    """Return the class of an object, or the base of a generated one, which lasts for one run."""
    kind = type(thing)
    while kind.__module__ == MODULE:
        kind = kind.__bases__[0]
    is_hashable = type(kind).__hash__ is not None  # a metaclass may define only `__eq__`
    return kind if is_hashable else object


def has_raised(error: BaseException, own_prefixes: tuple[str, ...]) -> bool:
    """Return whether an error is a callback's own, or means that it takes other arguments."""
    if type(error) is TypeError and _MISCALLED.match(str(error)):
        return True
    for frame, _ in reversed([*traceback.walk_tb(error.__traceback__)]):
        module = frame.f_globals.get("__name__")
        if module == MODULE:
            return True
        if f"{module}.".startswith(own_prefixes):
            break
    if isinstance(error, BaseExceptionGroup):
        return all(has_raised(member, own_prefixes) for member in error.exceptions)
    return False
