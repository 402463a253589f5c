"""The modules and functions that a job runs without instrumentation.

An exclusion is a module's name, or `module:qualified.name` for a function and everything defined in
it. The supervisor finds the exclusions (see `runs/diagnosis_queue.py`) and puts them into the job's
specification.
"""

from __future__ import annotations

import collections
import inspect
import json
import os
import types
from collections.abc import Callable, Iterable, Iterator
from typing import Final

EVERYTHING: Final = "*"
"""The exclusion that covers all modules."""
LISTING: Final = "modules.jsonl"
"""The file in which a process that excludes everything lists what it would have instrumented."""

_names: Final[set[str]] = set()
_listing_fd: int | None = None


def configure(names: Iterable[str], folder: str) -> None:
    """Exclude these names from now on. The listing, if any, is written to `folder`."""
    global _listing_fd  # noqa: PLW0603 - imports, and so exclusions, are per process
    _names.update(names)
    if EVERYTHING in _names and _listing_fd is None:
        flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND
        _listing_fd = os.open(f"{folder}/{LISTING}", flags, 0o644)


def covers(module: str) -> bool:
    """Return whether a module is excluded as a whole."""
    return module in _names or EVERYTHING in _names


def functions_in(module: str) -> set[str]:
    """Return the qualified names of the excluded functions of a module."""
    return {name.partition(":")[2] for name in _names if name.startswith(f"{module}:")}


def list_module(module: str, code: types.CodeType) -> None:
    """Add a module to the listing, with its file and the enclosing function or module of each
    function.
    """
    if _listing_fd is None:
        return
    parents = {module: ""}
    waiting = [(module, code)]
    for parent, outer in waiting:
        for function in functions_of(outer):
            name = f"{module}:{function.co_qualname}"
            parents.setdefault(name, parent)
            waiting.append((name, function))
    record = {"module": module, "file": code.co_filename, "parents": parents}
    os.write(_listing_fd, f"{json.dumps(record)}\n".encode())


def is_function(code: types.CodeType) -> bool:
    """Return whether the code is that of a `def` or `lambda`. A comprehension is neither."""
    is_generated = code.co_name.startswith("<") or code.co_name == "__annotate__"
    is_named = code.co_name == "<lambda>" or not is_generated
    return is_named and bool(code.co_flags & inspect.CO_OPTIMIZED)


def functions_of(code: types.CodeType) -> Iterator[types.CodeType]:
    """Yield the outermost functions that are defined in the code, including methods."""
    for inner in _inner(code):
        if inner.co_flags & inspect.CO_OPTIMIZED:
            yield inner
        else:
            yield from functions_of(inner)


def replaced(
    code: types.CodeType, replace: Callable[[types.CodeType], types.CodeType | None]
) -> types.CodeType:
    """Return the code with its nested code objects replaced by the results of `replace`, where
    those are not None.
    """
    constants = [
        replace(constant) or replaced(constant, replace)
        if type(constant) is types.CodeType
        else constant
        for constant in code.co_consts
    ]
    return code.replace(co_consts=tuple(constants))


def restored(patched: types.CodeType, plain: types.CodeType, names: set[str]) -> types.CodeType:
    """Return the patched code of a module, with the named functions restored to their plain
    code."""
    plain_of = {id(one): other for one, other in pairs(patched, plain)}
    return replaced(
        patched, lambda one: plain_of.get(id(one)) if one.co_qualname in names else None
    )


def pairs(
    one: types.CodeType, other: types.CodeType
) -> Iterator[tuple[types.CodeType, types.CodeType]]:
    """Yield the corresponding code objects, at any depth, of two versions of the same source."""
    waiting = collections.defaultdict[tuple[str, int], list[types.CodeType]](list)
    for inner in _inner(other):
        waiting[inner.co_qualname, inner.co_firstlineno].append(inner)
    for inner in _inner(one):
        if candidates := waiting[inner.co_qualname, inner.co_firstlineno]:
            partner = candidates.pop(0)  # lambdas on one line differ only in their order
            yield inner, partner
            yield from pairs(inner, partner)


def _inner(code: types.CodeType) -> list[types.CodeType]:
    return [constant for constant in code.co_consts if type(constant) is types.CodeType]
