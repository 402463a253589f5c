"""Finds the methods of the user's store that may be an operation, by their names and signatures."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kit import binding
from fuzzfarm.targets.kit.sampling import MisfitError
from fuzzfarm.targets.kv.checks.operation_table import FORMER, TABLE, Parameter
from fuzzfarm.targets.kv.subjects.python_client import Store
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.toolkit.program.stand_ins import RemoteObject

BASIC: Final = tuple(row.name for row in FORMER)
_OPERATORS: Final = (
    *("__getitem__", "__setitem__", "__delitem__", "__contains__", "__len__"),
    *("__iter__", "__aiter__"),
)
_OF_MAPPINGS: Final = ("pop", "keys", "values", "items", "clear", "update", "setdefault")


def declared_in(settings: Mapping[str, str], store: object) -> dict[str, str]:
    """Return the methods that the settings name. Raise MisfitError if one does not fit."""
    declared = {}
    for key, name in settings.items():
        operation = "expire" if key == "touch" else key
        if operation not in TABLE:
            continue
        if name and not _fits(store, name, operation, is_declared=True):
            raise MisfitError(
                f"methods.{key} names {name!r}, but {type(store).__name__} has no such method "
                f"that can be called like {TABLE[operation].signature}"
            )
        declared[operation] = name
    return declared


def basic_methods(store: object, declared: Mapping[str, str]) -> dict[str, str]:
    """Return the method for each basic operation that is declared, or has a sure name."""
    found = {}
    for operation in BASIC:
        names = (
            name
            for name in candidates(store, operation, declared)
            if operation in declared or is_sure(store, operation, name)
        )
        if name := next(names, ""):
            found[operation] = name
    return found


def lack_of(store: object, missing: Sequence[str]) -> str:
    """Return why a store has none of some required operations."""
    kind = type(store).__name__
    for operation in missing:
        row = TABLE[operation]
        for name in row.sure_names:
            method = inspect.getattr_static(store, name, None)
            if not inspect.isfunction(method):
                continue
            if unknown := binding.match(method, (), leading=len(row.leading) + 1).unknown:
                return f"{kind}.{name} needs the argument {unknown[0]!r}, which must have a default"
    return f"{kind} has no suitable method {' or '.join(missing)}; `methods` sets other names"


def is_sure(store: object, operation: str, name: str) -> bool:
    """Return whether a name rarely has another meaning than this operation."""
    if isinstance(store, Store) and name == "add":
        return operation == "incr"
    return name in TABLE[operation].sure_names


def is_shared(name: str) -> bool:
    """Return whether stores use a name for several operations, as they do with `add`."""
    return sum(name in row.names for row in TABLE.values()) > 1


def is_fixed(store: object, name: str, setter: str) -> bool:
    """Return whether Python defines the meaning of a method, in a store that writes with `setter`.

    A subclass of `dict` with its own `set` need not support the methods that it inherits.
    """
    is_defined = name in _OPERATORS or (isinstance(store, Mapping) and name in _OF_MAPPINGS)
    if setter == "__setitem__" or not isinstance(store, dict):
        return is_defined
    return is_defined and name in own_names(store)


def own_names(store: object) -> set[str]:
    """Return the attributes of a store's classes, except those of the standard library.

    In the class of a proxy, `__module__` may be a property.
    """
    return {
        name
        for base in type(store).__mro__
        if str(base.__module__).partition(".")[0] not in sys.stdlib_module_names
        for name in vars(base)
    }


def candidates(store: object, operation: str, declared: Mapping[str, str]) -> Iterator[str]:
    """Yield the names of the methods that may be an operation, beginning with the likeliest."""
    if operation in declared:
        yield from filter(None, [declared[operation]])
        return
    # The protocol fixes the meaning of a program's methods, so its `add` is no counter.
    for name in [operation] if isinstance(store, RemoteObject) else TABLE[operation].names:
        if name not in declared.values() and _fits(store, name, operation):
            yield name


def _fits(store: object, name: str, operation: str, *, is_declared: bool = False) -> bool:
    """Return whether a method can be called with the arguments of an operation."""
    if isinstance(inspect.getattr_static(store, name, None), property) and operation not in BASIC:
        return False
    try:
        method = getattr(store, name)
    except Exception:  # `__getattr__` may look the name up as a key
        return False
    if not callable(method) or binding.is_only_forwarded(store, name):
        return False
    parameters = TABLE[operation].leading
    found = binding.match(method, (), leading=len(parameters))
    # cachetools and diskcache have an `expire` whose optional parameter is a time.
    has_optional_key = parameters[:1] == (Parameter.KEY,) and any(
        key.default is not key.empty for key in found.leading[:1]
    )
    return found.takes_leading and not found.unknown and (is_declared or not has_optional_key)


def takes_any_number(method: Callable[..., object]) -> bool:
    """Return whether the first parameter of a method is like `*keys`."""
    try:
        parameters = [*signatures.signature(method).parameters.values()]
    except (TypeError, ValueError):  # a compiled method may have no signature
        return False
    return any(first.kind is first.VAR_POSITIONAL for first in parameters[:1])
