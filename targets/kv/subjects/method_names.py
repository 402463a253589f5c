"""Finds the methods of the user's store that may be an operation, by their names and signatures."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable, Iterator, Mapping
from typing import Final, NamedTuple

from fuzzfarm.targets.kit import binding
from fuzzfarm.targets.kit.sampling import MisfitError
from fuzzfarm.targets.kv.subjects.python_client import Store
from fuzzfarm.targets.support import signatures


class Usual(NamedTuple):
    """The parameters of an operation, and the names that stores give it."""

    parameters: tuple[str, ...]
    sure: tuple[str, ...]
    """The names that count if a sample shows their effect, even if that is not quite right."""
    ambiguous: tuple[str, ...] = ()
    """The names that count only if the method does the right thing on a sample."""


USUAL: Final = {
    "get": Usual(("key",), ("get", "__getitem__")),
    "set": Usual(("key", "value"), ("set", "put", "__setitem__")),
    "delete": Usual(("key",), ("delete", "remove", "__delitem__")),
    "expire": Usual(("key", "seconds"), ("expire",), ("touch", "set_ttl", "set_expiry")),
    "ttl": Usual(("key",), ("ttl", "get_ttl"), ("get_expire", "time_to_live", "expires_in")),
    "incr": Usual(("key", "by"), ("incr", "increment"), ("inc", "incrby", "incr_by", "add")),
    "add": Usual(
        ("key", "value"), ("setnx", "set_if_absent", "put_if_absent"), ("add", "setdefault")
    ),
    "contains": Usual(("key",), ("__contains__", "has_key", "has", "exists", "contains")),
    "pop": Usual(("key",), ("pop", "getdel"), ("take",)),
    "length": Usual((), ("__len__",), ("size", "count", "length", "dbsize", "get_keys_count")),
    "keys": Usual((), ("keys", "iterkeys"), ("__iter__", "__aiter__", "all", "getall")),
    "values": Usual((), ("values",)),
    "items": Usual((), ("items",)),
    "clear": Usual((), ("clear",), ("flushdb", "flush_all", "flush", "purge", "reset")),
    "sweep": Usual(
        (),
        ("sweep", *(f"{verb}_expired" for verb in ("delete", "remove", "purge", "evict", "clear"))),
        ("expire", "purge", "prune", "cleanup", "reap"),
    ),
    "get_many": Usual(("keys",), ("get_many", "mget", "multi_get", "get_multi"), ("get_dict",)),
    "set_many": Usual(
        ("mapping",), ("set_many", "mset", "multi_set", "set_multi", "put_many"), ("update",)
    ),
    "delete_many": Usual(("keys",), ("delete_many", "multi_delete", "delete_multi", "remove_many")),
    "commit": Usual((), ("commit", "save", "sync", "dump")),
}
BASIC: Final = ("get", "set", "delete", "expire", "ttl", "incr")
"""The operations that the former machine knew, by their sure names."""
_OPERATORS: Final = (
    *("__getitem__", "__setitem__", "__delitem__", "__contains__", "__len__"),
    *("__iter__", "__aiter__"),
)
_OF_MAPPINGS: Final = ("pop", "keys", "values", "items", "clear", "update", "setdefault")


def call_of(operation: str) -> str:
    """Return an operation with its parameters, for a message."""
    return f"{operation}({', '.join(USUAL[operation].parameters)})"


def declared_in(settings: Mapping[str, str], store: object) -> dict[str, str]:
    """Return the methods that the settings name. Raise MisfitError if one does not fit."""
    declared = {}
    for key, name in settings.items():
        operation = "expire" if key == "touch" else key
        if operation not in USUAL:
            continue
        if name and not _fits(store, name, operation, is_declared=True):
            raise MisfitError(
                f"methods.{key} names {name!r}, but {type(store).__name__} has no such method "
                f"that can be called like {call_of(operation)}"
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


def is_sure(store: object, operation: str, name: str) -> bool:
    """Return whether a name rarely has another meaning than this operation."""
    if isinstance(store, Store) and name == "add":
        return operation == "incr"
    return name in USUAL[operation].sure


def is_fixed(store: object, name: str, setter: str) -> bool:
    """Return whether Python defines the meaning of a method, in a store that writes with `setter`.

    A subclass of `dict` with its own `set` need not support the methods that it inherits.
    """
    is_defined = name in _OPERATORS or (isinstance(store, Mapping) and name in _OF_MAPPINGS)
    if setter == "__setitem__" or not isinstance(store, dict):
        return is_defined
    return is_defined and name in own_names(store)


def own_names(store: object) -> set[str]:
    """Return the attributes of a store's classes, except those of the standard library."""
    return {
        name
        for base in type(store).__mro__
        if base.__module__.partition(".")[0] not in sys.stdlib_module_names
        for name in vars(base)
    }


def candidates(store: object, operation: str, declared: Mapping[str, str]) -> Iterator[str]:
    """Yield the names of the methods that may be an operation, beginning with the likeliest."""
    if operation in declared:
        yield from filter(None, [declared[operation]])
        return
    for name in (*USUAL[operation].sure, *USUAL[operation].ambiguous):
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
    if not callable(method):
        return False
    parameters = USUAL[operation].parameters
    found = binding.match(method, (), leading=len(parameters))
    # cachetools and diskcache have an `expire` whose optional parameter is a time.
    has_optional_key = parameters[:1] == ("key",) and any(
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
