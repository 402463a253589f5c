"""A readable format for operations: a header, and then a name and JSON arguments in each line.

Lines that are not understood are skipped, so any bytes are a history.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from fuzzfarm.targets.kit.operations import Operation


class Format(NamedTuple):
    """One target's kind of history."""

    header: bytes
    parameters: Mapping[str, Sequence[Callable[[Any], object]]]
    """The operations, with a function for each argument that returns whether it is valid."""
    most_lines: int

    def encode(self, operations: Iterable[Operation]) -> bytes:
        """Return the history with some operations."""
        lines = (f"{name} {json.dumps(arguments)[1:-1]}".strip() for name, arguments in operations)
        return b"\n".join((self.header, *map(str.encode, lines), b""))

    def decode(self, data: bytes) -> list[Operation]:
        """Return the valid operations of a history, which has none without the header."""
        header, *lines = data.split(b"\n")
        if header != self.header:
            return []
        return [*filter(None, map(self._operation, lines[: self.most_lines]))]

    def _operation(self, line: bytes) -> Operation | None:
        name, _, text = line.decode(errors="replace").partition(" ")
        try:
            arguments = _frozen(json.loads(f"[{text}]"))
            pairs = zip(self.parameters[name], arguments, strict=True)
            is_valid = all(accepts(argument) for accepts, argument in pairs)
        except (ValueError, KeyError, RecursionError):
            return None
        return Operation(name, arguments) if is_valid else None


def _frozen(value: Any) -> Any:
    return tuple(map(_frozen, value)) if isinstance(value, list) else value


def number_from(low: float, high: float) -> Callable[[Any], bool]:
    """Return the test for a number in a range. Integer bounds allow only integers."""
    return lambda value: type(value) in (int, type(high)) and low <= value <= high


def shorter(operations: Sequence[Operation]) -> Iterator[list[Operation]]:
    """Yield the operations without each of their runs, the longest runs first."""
    for size in (8, 4, 2, 1):
        for at in range(0, len(operations) - size + 1, max(size // 2, 1)):
            yield [*operations[:at], *operations[at + size :]]
