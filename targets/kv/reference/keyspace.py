"""The reference server's commands on keys of any type, following the Redis documentation."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kv.reference import arguments
from fuzzfarm.targets.kv.reference.arguments import OK, RefusedError
from fuzzfarm.targets.kv.reference.glob import matches
from fuzzfarm.targets.kv.reference.store import TenantStore
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.wire.resp_client import Line, Reply

NO_KEY: Final = "ERR no such key"


def delete(store: TenantStore, *keys: bytes) -> Reply:
    """Remove keys and return how many existed."""
    return sum([store.find(key) is not None and store.remove(key) for key in keys])


def exists(store: TenantStore, *keys: bytes) -> Reply:
    """Return how many of the keys exist. A key that is named twice counts twice."""
    names = dict.fromkeys(keys) if faults.on("exists-counts-once") else keys
    return sum(store.find(key) is not None for key in names)


def type_(store: TenantStore, key: bytes) -> Reply:
    """Return the type of a key: `string`, `hash` or `none`."""
    entry = store.find(key)
    if entry is None:
        return Line(b"none")
    return Line(b"hash" if isinstance(entry.value, dict) else b"string")


def _expire(store: TenantStore, key: bytes, end_ms: int, options: Sequence[bytes]) -> Reply:
    """Set a key's expiry if the options allow it, and return 1 if so.

    A past time removes the key.
    """
    asked = {option.upper() for option in options}
    if asked - {b"NX", b"XX", b"GT", b"LT"}:
        unknown = next(iter(asked - {b"NX", b"XX", b"GT", b"LT"})).decode("utf-8", "replace")
        raise RefusedError(f"ERR Unsupported option {unknown}")
    if b"NX" in asked and len(asked) > 1:
        raise RefusedError("ERR NX and XX, GT or LT options at the same time are not compatible")
    if {b"GT", b"LT"} <= asked:
        raise RefusedError("ERR GT and LT options at the same time are not compatible")
    entry = store.find(key)
    if entry is None:
        return 0
    old = entry.end_ms
    if (b"NX" in asked and old is not None) or (b"XX" in asked and old is None):
        return 0
    later = old is not None and end_ms > old
    if (b"GT" in asked and not later) or (b"LT" in asked and old is not None and end_ms >= old):
        return 0
    if end_ms <= store.clock():
        if not faults.on("past-end-is-ignored"):
            store.remove(key)
    else:
        store.end(key, entry, end_ms)
    return 1


def expire(store: TenantStore, key: bytes, seconds: bytes, *options: bytes) -> Reply:
    """Make a key expire after a number of seconds."""
    end_ms = arguments.end_ms(seconds, 1000, store.clock(), "expire", relative=True)
    return _expire(store, key, end_ms, options)


def pexpire(store: TenantStore, key: bytes, ms: bytes, *options: bytes) -> Reply:
    """Make a key expire after a number of milliseconds."""
    end_ms = arguments.end_ms(ms, 1, store.clock(), "pexpire", relative=True)
    return _expire(store, key, end_ms, options)


def expireat(store: TenantStore, key: bytes, moment: bytes, *options: bytes) -> Reply:
    """Make a key expire at a Unix time in seconds."""
    end_ms = arguments.end_ms(moment, 1000, store.clock(), "expireat", relative=False)
    return _expire(store, key, end_ms, options)


def pexpireat(store: TenantStore, key: bytes, moment: bytes, *options: bytes) -> Reply:
    """Make a key expire at a Unix time in milliseconds."""
    end_ms = arguments.end_ms(moment, 1, store.clock(), "pexpireat", relative=False)
    return _expire(store, key, end_ms, options)


def persist(store: TenantStore, key: bytes) -> Reply:
    """Remove a key's expiry. Return 1 if it had one, and 0 otherwise."""
    entry = store.find(key)
    if entry is None or entry.end_ms is None:
        return 0
    store.end(key, entry, None)
    return 1


def pttl(store: TenantStore, key: bytes) -> Reply:
    """Return the time to live in milliseconds, -1 if the key has no expiry, or -2 if it is
    missing."""
    entry = store.find(key)
    if entry is None:
        return -2
    return -1 if entry.end_ms is None else max(entry.end_ms - store.clock(), 0)


def ttl(store: TenantStore, key: bytes) -> Reply:
    """Return the time to live in rounded seconds, or -1 or -2 like `pttl`."""
    left = pttl(store, key)
    assert isinstance(left, int)
    return left if left < 0 else (left + 500) // 1000


def pexpiretime(store: TenantStore, key: bytes) -> Reply:
    """Return the expiry as a Unix time in milliseconds, or -1 or -2 like `pttl`."""
    entry = store.find(key)
    if entry is None:
        return -2
    return -1 if entry.end_ms is None else entry.end_ms


def expiretime(store: TenantStore, key: bytes) -> Reply:
    """Return the expiry as a Unix time in rounded seconds, or -1 or -2 like `pttl`."""
    end_ms = pexpiretime(store, key)
    assert isinstance(end_ms, int)
    return end_ms if end_ms < 0 else (end_ms + 500) // 1000


def rename(store: TenantStore, key: bytes, name: bytes) -> Reply:
    """Rename a key, replacing any key that has the new name."""
    entry = store.find(key)
    if entry is None:
        raise RefusedError(NO_KEY)
    if key != name:
        if faults.on("rename-forgets-end"):
            entry.end_ms = None
        store.rename(key, name, entry)
    return OK


def renamenx(store: TenantStore, key: bytes, name: bytes) -> Reply:
    """Rename a key unless the new name exists. Return 1 if it was renamed, and 0 otherwise."""
    if store.find(key) is None:
        raise RefusedError(NO_KEY)
    if store.find(name) is not None:
        return 0
    rename(store, key, name)
    return 1


def keys(store: TenantStore, pattern: bytes) -> Reply:
    """Return the names of the keys that match a glob pattern."""
    return [key for key in store.names() if matches(pattern, key)]


def dbsize(store: TenantStore) -> Reply:
    """Return the number of keys, including expired keys that have not been removed yet."""
    return len(store)


def flush(store: TenantStore, *_how: bytes) -> Reply:
    """Remove all keys."""
    store.clear()
    return OK
