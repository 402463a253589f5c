"""Inspects the installed version of a package and the parameters of its functions."""

from __future__ import annotations

import functools
import importlib.metadata
import inspect
import re
from collections.abc import Callable, Mapping
from typing import Any, Final

from fuzzfarm.targets.toolkit.oracles import Violation

_TOO_LONG: Final = "for integer string conversion"


def release_of(package: str) -> tuple[int, ...]:
    """Return the installed version as numbers, such as `(3, 9, 1)` for `3.9.1.post1`."""
    found = re.match(r"\d+(?:\.\d+)*", importlib.metadata.version(package))
    return tuple(map(int, found[0].split("."))) if found else ()


def parameters_of(function: Callable[..., Any]) -> frozenset[str]:
    """Return the parameter names of a function, which may include `self`."""
    return _parameters_of(getattr(function, "__func__", function))


@functools.lru_cache(maxsize=256)
def _parameters_of(function: Callable[..., Any]) -> frozenset[str]:
    return frozenset(inspect.signature(function).parameters)


def check_length(error: ValueError) -> None:
    """Raise a violation if the error comes from Python's limit on the digits of an `int`.

    That bug needs its own crash ID. It is raised from the same line as other ValueErrors and would
    hide them.
    """
    if _TOO_LONG in str(error):
        raise Violation(
            "parse: a number with thousands of digits raises an undocumented ValueError",
            key="parse: a number of thousands of digits has no documented error",
        ) from error


def known_to(function: Callable[..., Any], wanted: Mapping[str, Any]) -> dict[str, Any]:
    """Return the keyword arguments in `wanted` that this release of the function accepts."""
    names = parameters_of(function)
    return {name: value for name, value in wanted.items() if name in names}
