"""The host actions on an instance's exports, as the reference interpreter performs them."""

from __future__ import annotations

import dataclasses
from collections.abc import Collection
from typing import Any, Final

from fuzzfarm.targets.wasm.inputs.module import FUNCTION, GLOBAL, MEMORY, TABLE
from fuzzfarm.targets.wasm.interface import CallOutcome
from fuzzfarm.targets.wasm.reference.interpreter import Instance
from fuzzfarm.targets.wasm.reference.validator import Checked

REFUSED: Final = CallOutcome("refused: host")
DONE: Final = CallOutcome("values")
UNKNOWN: Final = CallOutcome("unknown to the release")
"""The release lacks the method. Nothing is compared, and the interpreter skips the step."""
BOXED: Final = object()
"""A marker for a result that the package wrapped in its own class instead of a plain value."""
_FULL: Final = 0xFFFFFFFF


@dataclasses.dataclass(frozen=True, slots=True)
class Named:
    """An exported function as a value. The host can refer only to exported functions."""

    name: str


def described(checked: Checked, names: Collection[str]) -> list[tuple[Any, ...]]:
    """Return the name, kind and type that the host must see for each of these exports."""
    of = checked.context
    found: list[tuple[Any, ...]] = []
    for item in checked.module.exports:
        if item.name not in names:
            continue
        if item.kind == FUNCTION:
            signature = of.functions[item.index]
            found.append((item.name, "function", signature.params, signature.results))
        elif item.kind == GLOBAL:
            kind = of.globals[item.index]
            found.append((item.name, "global", kind.type, kind.mutable))
        elif item.kind == TABLE:
            table = of.tables[item.index]
            limits = table.limits
            found.append((item.name, "table", table.type, limits.minimum, limits.maximum))
        else:
            limits = checked.module.all_memories()[item.index]
            found.append((item.name, "memory", limits.minimum, limits.maximum))
    return found


def _one(value: Any) -> CallOutcome:
    return CallOutcome("values", (value,))


class Exports:
    """The host's access to the exports of an interpreter instance.

    A function read from a table is returned as True, because only its presence can be compared.
    """

    def __init__(self, instance: Instance, fault: str = "") -> None:
        self._instance = instance
        self._fault = fault

    def _item(self, name: str, wanted: int) -> Any:
        kind, index = self._instance.exports[name]
        if kind != wanted:
            raise KeyError(name)
        of = self._instance
        if kind == GLOBAL:
            return of.globals[index]
        return of.tables[index] if kind == TABLE else of.memories[index]

    def size(self, name: str) -> int:
        """Return the bytes of a memory, the elements of a table, or 0 for any other export."""
        kind, _ = self._instance.exports[name]
        if kind == MEMORY:
            return len(self._item(name, MEMORY).content)
        return len(self._item(name, TABLE).items) if kind == TABLE else 0

    def read(self, name: str, start: int | None, stop: int | None) -> CallOutcome:
        """Read memory with the semantics of a Python slice."""
        return _one(bytes(self._item(name, MEMORY).content[start:stop]))

    def write(self, name: str, content: bytes, start: int) -> CallOutcome:
        """Write all bytes and return their count, or reject.

        A negative start counts from the end.
        """
        target = self._item(name, MEMORY).content
        at = slice(start, None).indices(len(target))[0]
        if self._fault == "host-write-cut":
            content = content[: len(target) - at]
        if at >= len(target) or at + len(content) > len(target):
            return REFUSED
        target[at : at + len(content)] = content
        return _one(len(content))

    def grow(self, name: str, by: int) -> CallOutcome:
        """Grow a memory or table and return its previous size, or reject the request."""
        kind, _ = self._instance.exports[name]
        before = self._item(name, kind).grow(by)
        return REFUSED if before == _FULL else _one(before)

    def fill(self, name: str, by: int, value: Any) -> CallOutcome:
        """Grow a table by `by` elements that hold `value`."""
        before = self._item(name, TABLE).grow(self._inside(value), by)
        return REFUSED if before == _FULL else _one(before)

    def get(self, name: str) -> CallOutcome:
        """Read a global."""
        found = self._outside(self._item(name, GLOBAL).value)
        return _one(BOXED if self._fault == "host-zero-boxed" and found == 0 else found)

    def set(self, name: str, value: Any) -> CallOutcome:
        """Write a global."""
        self._item(name, GLOBAL).value = self._inside(value)
        return DONE

    def element(self, name: str, at: int) -> CallOutcome:
        """Read a table element. An index past the end gives null."""
        items = self._item(name, TABLE).items
        return _one(self._outside(items[at]) if at < len(items) else None)

    def put(self, name: str, at: int, value: Any) -> CallOutcome:
        """Write a table element."""
        items = self._item(name, TABLE).items
        if at >= len(items):
            return REFUSED
        items[at] = self._inside(value)
        return DONE

    def _inside(self, value: Any) -> Any:
        if not isinstance(value, Named):
            return value
        kind, index = self._instance.exports[value.name]
        if kind != FUNCTION:
            raise KeyError(value.name)
        return self._instance.functions[index]

    def _outside(self, value: Any) -> Any:
        return value if value is None or isinstance(value, int) else True
