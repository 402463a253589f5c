"""The state of the model: one table of keys per data type, and their expiry times."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, TypeVar

from fuzzfarm.targets.toolkit.wire.resp_client import Line, Refusal

T = TypeVar("T")
OK: Final = Line(b"OK")
ERROR: Final = Refusal(b"ERR")
LOWEST: Final = -(1 << 63)
HIGHEST: Final = (1 << 63) - 1


class WrongTypeError(Exception):
    """A command was used on a key that holds another data type."""


class Keys:
    """The contents of the modelled store at the time `now_ms`."""

    def __init__(self) -> None:
        self.now_ms = 0
        self.ends: dict[bytes, int] = {}
        """The expiry time in milliseconds of each key that has one."""
        self.strings: dict[bytes, bytes] = {}
        self.hashes: dict[bytes, dict[bytes, bytes]] = {}
        self.lists: dict[bytes, list[bytes]] = {}
        self.sets: dict[bytes, set[bytes]] = {}
        self.scores: dict[bytes, dict[bytes, int]] = {}
        self.tables: Final[Mapping[str, dict[bytes, Any]]] = {
            **{"string": self.strings, "hash": self.hashes, "list": self.lists},
            **{"set": self.sets, "zset": self.scores},
        }
        """The table of keys for each Redis type name."""

    def forget_ended(self) -> None:
        """Remove all keys that have expired."""
        for key, end_ms in list(self.ends.items()):
            if end_ms <= self.now_ms:
                self.drop(key)

    def kind(self, key: bytes) -> str:
        """Return the Redis type name of a key, or `none` if it does not exist."""
        for name, table in self.tables.items():
            if key in table:
                return name
        return "none"

    def drop(self, key: bytes) -> bool:
        """Remove a key, and return whether it existed."""
        there = self.kind(key) != "none"
        self.ends.pop(key, None)
        for table in self.tables.values():
            table.pop(key, None)
        return there

    def find(self, table: Mapping[bytes, T], key: bytes) -> T | None:
        """Return a key's value in `table`, or None. Raise WrongTypeError if it has another type."""
        if key not in table and self.kind(key) != "none":
            raise WrongTypeError
        return table.get(key)

    def put(self, table: dict[bytes, T], key: bytes, value: T) -> None:
        """Store a value under a key. An empty collection removes the key instead."""
        if value or isinstance(value, bytes):
            table[key] = value
        else:
            self.drop(key)
