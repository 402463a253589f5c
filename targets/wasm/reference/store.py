"""The runtime state of a module instance: functions, memories, tables and globals."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.wasm.inputs.module import MAX_PAGES, PAGE_BYTES, Limits, Signature, Table
from fuzzfarm.targets.wasm.reference.numeric import Trap, Undetermined

PAGES_SURE: Final = 16
"""The number of memory pages that every engine can provide."""
ELEMENTS_SURE: Final = 10_000
GROWN_SURE: Final = 1024
"""The number of elements to which every engine can grow a table.

The specification allows `table.grow` to fail with -1 for lack of resources. pywasm grows no table
beyond 1024 elements, and even fails to grow a larger table by 0.
"""


class OverLimit(Exception):
    """A module's initial memory or table exceeds the budget."""


@dataclasses.dataclass(slots=True, eq=False)
class Function:
    """A prepared function of the module, or a host function whose name is in `host`."""

    signature: Signature
    locals: str
    code: tuple[tuple[Any, ...], ...]
    host: str


@dataclasses.dataclass(slots=True)
class GlobalCell:
    """A global with its value."""

    type: str
    value: Any


class Memory:
    """A linear memory."""

    __slots__ = ("content", "limit", "maximum")

    def __init__(self, limits: Limits, limit_bytes: int | None = None) -> None:
        self.limit = MAX_PAGES if limit_bytes is None else limit_bytes // PAGE_BYTES
        if limits.minimum > self.limit:
            raise OverLimit("memory")
        if limits.minimum > PAGES_SURE:
            raise Undetermined("big memory")
        self.content = bytearray(limits.minimum * PAGE_BYTES)
        self.maximum = MAX_PAGES if limits.maximum is None else limits.maximum

    def grow(self, pages: int) -> int:
        """Grow and return the previous page count, or -1 if the maximum or the budget is
        exceeded."""
        before = len(self.content) // PAGE_BYTES
        if before + pages > min(self.maximum, self.limit):
            return 0xFFFFFFFF
        if before + pages > PAGES_SURE:
            raise Undetermined("growth of memory")
        self.content.extend(bytes(pages * PAGE_BYTES))
        return before

    def write(self, at: int, content: bytes) -> None:
        """Write all of `content`, or trap."""
        if at + len(content) > len(self.content):
            raise Trap("memory bounds")
        self.content[at : at + len(content)] = content


class References:
    """A table of references."""

    __slots__ = ("items", "limit", "maximum", "type")

    def __init__(self, table: Table, limit: int | None = None) -> None:
        self.limit = 2**32 - 1 if limit is None else limit
        if table.limits.minimum > self.limit:
            raise OverLimit("table")
        if table.limits.minimum > ELEMENTS_SURE:
            raise Undetermined("big table")
        self.type = table.type
        self.items: list[Any] = [None] * table.limits.minimum
        self.maximum = 2**32 - 1 if table.limits.maximum is None else table.limits.maximum

    def grow(self, value: Any, count: int) -> int:
        """Grow and return the previous size, or -1 if the maximum or the budget is exceeded."""
        before = len(self.items)
        if before + count > min(self.maximum, self.limit):
            return 0xFFFFFFFF
        if before + count > GROWN_SURE:
            raise Undetermined("growth of a table")
        self.items.extend([value] * count)
        return before

    def get(self, at: int) -> Any:
        """Return one element, or trap if the index is out of bounds."""
        if at >= len(self.items):
            raise Trap("table bounds")
        return self.items[at]

    def write(self, at: int, items: Sequence[Any]) -> None:
        """Write all of `items`, or trap."""
        if at + len(items) > len(self.items):
            raise Trap("table bounds")
        self.items[at : at + len(items)] = items
