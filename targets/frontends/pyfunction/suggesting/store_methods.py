"""Guesses which methods of a class read, write and delete a key, from their names and bodies."""

from __future__ import annotations

import ast
import re
from collections.abc import Mapping
from typing import Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.suggesting.candidates import parameters
from fuzzfarm.targets.frontends.pyfunction.suggesting.scores import words_of
from fuzzfarm.targets.frontends.pyfunction.suggesting.symbols import Definition


class _Operation(NamedTuple):
    """The ways to recognize the method for one operation of the target `kv`."""

    usual_names: tuple[str, ...]
    """The names that the target finds by itself."""
    arguments: int
    verbs: str
    body: str
    """A pattern for the method's source, in which KEY stands for its first parameter."""


_USUAL_POINTS: Final = 10
_OPERATIONS: Final = {
    "set": _Operation(
        ("set", "put", "__setitem__"),
        2,
        "set|put|store|write|save|insert|add|remember|stash|keep|upsert",
        r"\[KEY\] = |(?i:insert|replace) ",
    ),
    "get": _Operation(
        ("get", "__getitem__"),
        1,
        "get|peek|fetch|read|load|lookup|look|retrieve|recall|find",
        r"\.get\(KEY\b|(?:return|=) [\w.]+\[KEY\]|(?i:select) ",
    ),
    "delete": _Operation(
        ("delete", "remove", "__delitem__"),
        1,
        "delete|del|remove|discard|evict|drop|forget|erase|invalidate|unset|purge",
        r"\bdel [\w.]+\[KEY\]|\.pop\(KEY\b|(?i:delete from) ",
    ),
}


def of_store(methods: Mapping[str, Definition], *, is_dict: bool) -> dict[str, str] | None:
    """Return the method for each of set, get and delete, or None if one seems to be missing.

    With `is_dict`, the class inherits the operators of a mapping.
    """
    chosen: dict[str, str] = {}
    for operation, row in _OPERATIONS.items():
        free = (name for name in methods if name not in chosen.values())
        points = {name: _points(row, name, methods[name], chosen.get("set", "")) for name in free}
        if is_dict:
            points.setdefault(row.usual_names[-1], _USUAL_POINTS - len(row.usual_names))
        best = max(points, key=points.__getitem__, default="")
        if not points.get(best):
            return None
        chosen[operation] = best
    return chosen


def unusual(chosen: Mapping[str, str]) -> dict[str, str]:
    """Return the methods that the target finds only with the setting `methods`."""
    return {key: name for key, name in chosen.items() if name not in _OPERATIONS[key].usual_names}


def _points(row: _Operation, name: str, method: Definition, setter: str) -> float:
    positional, required = parameters(method)
    if name in row.usual_names and len(positional) >= row.arguments:
        return _USUAL_POINTS - row.usual_names.index(name)
    if name.startswith("_") or len(required) != row.arguments or not positional:
        return 0
    verb, *nouns = words_of(name)
    points = 2.0 if re.fullmatch(row.verbs, verb) else 0.0
    key = positional[0].arg
    if re.search(row.body.replace("KEY", key), ast.unparse(method.scope.node)):
        points += 1
    if not points:
        return 0
    # `put_data` belongs with `peek_data`, and not with `read_schedule`.
    if nouns == words_of(setter)[1:]:
        points += 1.5
    if "key" in key:
        points += 1
    return points - 0.1 * len(nouns)
