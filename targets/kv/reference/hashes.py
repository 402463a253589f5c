"""The reference server's hash commands, following the Redis documentation."""

from __future__ import annotations

from collections.abc import Sequence

from fuzzfarm.targets.kv.reference import arguments
from fuzzfarm.targets.kv.reference.arguments import OK, RefusedError
from fuzzfarm.targets.kv.reference.store import FIELD_BYTES, Hash, TenantStore
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.wire.resp_client import Reply


def fields_of(store: TenantStore, key: bytes) -> Hash | None:
    """Return the hash at a key, or None. Raise RefusedError if the key holds another type."""
    value = store.value(key)
    if isinstance(value, bytes):
        if faults.on("two-types-in-one"):
            return None
        raise RefusedError(arguments.WRONG_TYPE)
    return value


def _put(store: TenantStore, key: bytes, pairs: Sequence[tuple[bytes, bytes]]) -> int:
    """Set fields and return how many are new. On OutOfMemoryError, the hash is unchanged."""
    fields, entry = fields_of(store, key), store.find(key)
    added = dict(pairs)
    if fields is None or entry is None:
        store.put(key, added, None)
        return len(added)
    new = [field for field in added if field not in fields]
    more = sum(len(field) + FIELD_BYTES for field in new)
    more += sum(len(value) - len(fields.get(field, b"")) for field, value in added.items())
    store.resize(key, entry, more)
    fields.update(added)
    return len(new)


def hset(store: TenantStore, key: bytes, *pairs: bytes) -> Reply:
    """Set fields of a hash and return how many are new."""
    if len(pairs) % 2:
        raise RefusedError("ERR wrong number of arguments for 'hset' command")
    added = _put(store, key, list(zip(pairs[::2], pairs[1::2], strict=True)))
    return len(pairs) // 2 if faults.on("counts-old-fields") else added


def hmset(store: TenantStore, key: bytes, *pairs: bytes) -> Reply:
    """Set fields of a hash like HSET, but reply with OK."""
    if len(pairs) % 2:
        raise RefusedError("ERR wrong number of arguments for 'hmset' command")
    hset(store, key, *pairs)
    return OK


def hsetnx(store: TenantStore, key: bytes, field: bytes, value: bytes) -> Reply:
    """Set a field if it does not exist. Return 1 if it was set, and 0 otherwise."""
    if field in (fields_of(store, key) or {}):
        return 0
    return _put(store, key, [(field, value)])


def hget(store: TenantStore, key: bytes, field: bytes) -> Reply:
    """Return the value of a field, or None if it does not exist."""
    return (fields_of(store, key) or {}).get(field)


def hmget(store: TenantStore, key: bytes, *names: bytes) -> Reply:
    """Return the values of the given fields in order, with None for missing fields."""
    fields = fields_of(store, key) or {}
    return [fields.get(name) for name in names]


def hdel(store: TenantStore, key: bytes, *names: bytes) -> Reply:
    """Remove fields and return how many existed. Removing the last field removes the key."""
    fields, entry = fields_of(store, key), store.find(key)
    if fields is None or entry is None:
        return 0
    removed = 0
    for name in names:
        value = fields.pop(name, None)
        if value is not None:
            removed += 1
            store.resize(key, entry, -len(name) - len(value) - FIELD_BYTES)
    if not fields and not faults.on("empty-hash-stays"):
        store.remove(key)
    return removed


def hgetall(store: TenantStore, key: bytes) -> Reply:
    """Return a flat list of all fields and their values."""
    return [part for pair in (fields_of(store, key) or {}).items() for part in pair]


def hkeys(store: TenantStore, key: bytes) -> Reply:
    """Return the field names of a hash."""
    return list(fields_of(store, key) or {})


def hvals(store: TenantStore, key: bytes) -> Reply:
    """Return the values of a hash."""
    return list((fields_of(store, key) or {}).values())


def hlen(store: TenantStore, key: bytes) -> Reply:
    """Return the number of fields in a hash."""
    return len(fields_of(store, key) or {})


def hexists(store: TenantStore, key: bytes, field: bytes) -> Reply:
    """Return 1 if the field exists, and 0 otherwise."""
    return int(field in (fields_of(store, key) or {}))


def hstrlen(store: TenantStore, key: bytes, field: bytes) -> Reply:
    """Return the length of a field's value in bytes."""
    return len((fields_of(store, key) or {}).get(field, b""))
