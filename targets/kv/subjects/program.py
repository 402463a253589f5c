"""The operations through which a program offers its store."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.program.operations import NEW, OPEN, Interface, Kind, Operation
from fuzzfarm.targets.toolkit.program.stand_ins import Remote, RemoteObject, milliseconds

_KEY: Final = {"key": Kind.TEXT}
_ENTRY: Final = {"key": Kind.TEXT, "value": Kind.BYTES}
_TTL: Final = {"ttl_ms": Kind.NUMBER}
_UNUSED_KEYS: Final = ("never-written",)
STORE: Final = (
    Operation("store.new", {}, "Make an empty store."),
    Operation("store.get", _KEY, "Return the value as bytes, or null.", null_samples=_UNUSED_KEYS),
    Operation("store.set", _ENTRY, "Write a key that never expires."),
    Operation("store.delete", _KEY, "Remove a key. Return whether it existed, or always null."),
    Operation("store.close", {}, "Release the store."),
    Operation("store.set_with_ttl", _ENTRY | _TTL, "Write a key that expires.", is_optional=True),
    Operation(
        "store.expire",
        _KEY | _TTL,
        "Move a key's deadline. Return whether it exists.",
        is_optional=True,
    ),
    Operation(
        "store.ttl", _KEY, "Return the milliseconds that a key has left, or null.", is_optional=True
    ),
    Operation(
        "store.incr",
        _KEY | {"by": Kind.NUMBER},
        "Add to a decimal value. Return the sum.",
        is_optional=True,
    ),
    Operation(
        "store.add",
        _ENTRY,
        "Write a key if it is missing. Return whether it was.",
        is_optional=True,
    ),
    Operation("store.contains", _KEY, "Return whether a key exists.", is_optional=True),
    Operation(
        "store.pop",
        _KEY,
        "Remove a key. Return its value, or null.",
        is_optional=True,
        null_samples=_UNUSED_KEYS,
    ),
    Operation("store.length", {}, "Return the number of keys.", is_optional=True),
    Operation("store.keys", {}, "Return a list of the keys, as texts.", is_optional=True),
    Operation("store.clear", {}, "Remove all keys.", is_optional=True),
    Operation("store.sweep", {}, "Remove the keys that have expired.", is_optional=True),
    Operation(
        "store.open",
        {"folder": Kind.TEXT},
        "Make a store on the files in a folder.",
        is_optional=True,
    ),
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

    def get(self, key: str) -> object:
        """Return the value, or None."""
        return self._call("get", key)

    def set(self, key: str, value: bytes) -> object:
        """Write a key."""
        return self._call("set", key, value)

    def set_with_ttl(self, key: str, value: bytes, ttl: float | None = None) -> object:
        """Write a key, which may expire."""
        if ttl is None:
            return self._call("set", key, value)
        return self._call("set_with_ttl", key, value, milliseconds(ttl))

    def delete(self, key: str) -> object:
        """Remove a key."""
        return self._call("delete", key)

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

    def incr(self, key: str, by: int) -> object:
        """Add to a counter."""
        return self._call("incr", key, by)

    def add(self, key: str, value: bytes) -> object:
        """Write a key that is missing."""
        return self._call("add", key, value)

    def contains(self, key: str) -> object:
        """Return whether a key exists."""
        return self._call("contains", key)

    def pop(self, key: str) -> object:
        """Remove a key, and return its value."""
        return self._call("pop", key)

    def length(self) -> object:
        """Return the number of keys."""
        return self._call("length")

    def keys(self) -> object:
        """Return the keys."""
        return self._call("keys")

    def clear(self) -> object:
        """Remove all keys."""
        return self._call("clear")

    def sweep(self) -> object:
        """Remove the expired keys."""
        return self._call("sweep")


INTERFACES: Final = (Interface(STORE, Store, has_clock=True),)
