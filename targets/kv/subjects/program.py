"""The operations through which a program offers its store."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.kit.operation_table import requests
from fuzzfarm.targets.kv.checks.operation_table import TABLE
from fuzzfarm.targets.toolkit.program.operations import NEW, OPEN, Interface, Kind, Operation
from fuzzfarm.targets.toolkit.program.stand_ins import Remote, RemoteObject, milliseconds

_TIMED_ENTRY: Final = {"key": Kind.TEXT, "value": Kind.BYTES, "ttl_ms": Kind.NUMBER}
_FOLDER: Final = {"folder": Kind.TEXT}
STORE: Final = (
    Operation("store.new", {}, "Make an empty store."),
    *requests("store", (row for row in TABLE.values() if row.is_required)),
    Operation("store.close", {}, "Release the store."),
    Operation("store.set_with_ttl", _TIMED_ENTRY, "Write a key that expires.", is_optional=True),
    *requests("store", (row for row in TABLE.values() if not row.is_required)),
    Operation("store.open", _FOLDER, "Make a store on the files in a folder.", is_optional=True),
)


class Store(RemoteObject):
    """A store whose durations are seconds, as the checks expect."""

    @classmethod
    def _members(cls, remote: Remote) -> dict[str, object]:
        """Return the attributes, with a parameter `ttl` only if the program's keys can expire."""
        found = super()._members(remote)
        if remote.lists("set_with_ttl"):
            found["set"] = found.pop("set_with_ttl")
        return found

    def __init__(self) -> None:
        self._create(NEW)

    def open(self, folder: str) -> None:
        """Take the place of the constructor."""
        self._create(OPEN, folder)

    def set_with_ttl(self, key: str, value: bytes, ttl: float | None = None) -> object:
        """Write a key, which may expire."""
        if ttl is None:
            return self._call("set", key, value)
        return self._call("set_with_ttl", key, value, milliseconds(ttl))

    def close(self) -> None:
        """Release the store."""
        self._close()

    def expire(self, key: str, seconds: float) -> object:
        """Move a deadline."""
        return self._call("expire", key, milliseconds(seconds))

    def ttl(self, key: str) -> object:
        """Return the seconds that a key has left. A negative number is a code, as in Redis."""
        left_ms = self._call("ttl", key)
        if type(left_ms) in (int, float) and left_ms > 0:
            return left_ms / 1000
        return left_ms


INTERFACES: Final = (Interface(STORE, Store, has_clock=True),)
