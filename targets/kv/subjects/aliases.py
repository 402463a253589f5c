"""Finds a store's second method for an operation, such as `store[key]` in addition to `get`."""

from __future__ import annotations

import contextlib
import dataclasses
import sys
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.binding import Binding
from fuzzfarm.targets.frontends.pyfunction.as_subject.sampling import Sampler
from fuzzfarm.targets.kv.interface import Trait
from fuzzfarm.targets.kv.subjects import method_names
from fuzzfarm.targets.kv.subjects.shape import Calls, Shape

_NAMES: Final = {
    "get": ("__getitem__",),
    "set": ("__setitem__",),
    "delete": ("__delitem__",),
    "contains": method_names.USUAL["contains"].sure,
    "keys": ("__iter__",),
}


def learn(sampler: Sampler, calls: Calls) -> dict[str, str]:
    """Return the second method of each operation, if a sample shows that it has that meaning."""
    candidates = dict(_candidates(calls))
    working = {
        operation: name
        for operation, name in candidates.items()
        if _works(dataclasses.replace(calls, shape=applied(calls.shape, {operation: name})))
    }
    if candidates and sampler.owes(Trait.ALIASES, is_observed=working == candidates):
        return candidates
    return working


def applied(shape: Shape, aliases: Mapping[str, str]) -> Shape:
    """Return the shape that calls these methods. An operator has no result and no time to live."""
    bindings = dict(shape.bindings)
    if "set" in aliases:
        bindings["set"] = Binding()
    return dataclasses.replace(
        shape,
        methods={**shape.methods, **aliases},
        bindings=bindings,
        reporting=shape.reporting.difference(aliases),
    )


def _candidates(calls: Calls) -> Iterator[tuple[str, str]]:
    shape = calls.shape
    # A subclass of `dict` with its own `get` need not support the operators that it inherits.
    defined = {
        name
        for base in type(calls.store).__mro__
        if base.__module__.partition(".")[0] not in sys.stdlib_module_names
        for name in vars(base)
    }
    for operation, names in _NAMES.items():
        if operation not in shape.methods or operation in shape.code.methods:
            continue
        for name in method_names.candidates(calls.store, operation, {}):
            if name in names and name in defined and name not in shape.methods.values():
                yield operation, name
                break


def _works(calls: Calls) -> bool:
    with contextlib.suppress(Exception):  # a method with another meaning can fail in any way
        calls.set("sample", "value", None)
        try:
            is_found = _shows(calls, "value")
        finally:
            calls.delete("sample")
        return is_found and _shows(calls, None)
    return False


def _shows(calls: Calls, value: str | None) -> bool:
    """Return whether all reads find the key of the sample with this value, or else miss it."""
    methods = calls.shape.methods
    if "contains" in methods and calls.contains("sample") != (value is not None):
        return False
    if "keys" in methods and calls.keys() != ([] if value is None else ["sample"]):
        return False
    return calls.get("sample") == value
