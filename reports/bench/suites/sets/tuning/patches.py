"""Differences between JSON objects. A renamed object or array is moved instead of sent again."""

import copy
from collections.abc import Iterable, Iterator
from typing import Any

Document = dict[str, Any]
Edit = tuple[str, tuple[str, ...], str, Any]


def diff(old: Document, new: Document, path: tuple[str, ...] = ()) -> Iterator[Edit]:
    removed = [key for key in old if key not in new]
    for key, value in new.items():
        if key not in old:
            sources = [other for other in removed if old[other] == value]
            if sources and value and isinstance(value, dict | list):
                removed.remove(sources[0])
                yield "move", path, key, sources[0]
            else:
                yield "set", path, key, value
        elif isinstance(value, dict) and isinstance(old[key], dict):
            yield from diff(old[key], value, (*path, key))
        elif old[key] != value:
            yield "set", path, key, value
    for key in removed:
        yield "remove", path, key, None


def apply(document: Document, edits: Iterable[Edit]) -> Document:
    result = dict(document)
    for action, path, key, argument in edits:
        parent = result
        for name in path:
            parent[name] = copy.copy(parent[name])
            parent = parent[name]
        if action == "set":
            parent[key] = argument
        elif action == "move":
            parent[key] = parent.pop(argument)
        else:
            del parent[key]
    return result
