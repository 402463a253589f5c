"""Commands on hashes, as Redis documents them."""

from __future__ import annotations

from collections.abc import Sequence

from fuzzfarm.targets.kv.reference import words
from fuzzfarm.targets.kv.reference.store import FIELD_BYTES, Hash, Store
from fuzzfarm.targets.kv.reference.words import OK, RefusedError
from fuzzfarm.targets.kv.talk import Reply
from fuzzfarm.targets.toolkit import faults


def fields_of(store: Store, key: bytes) -> Hash | None:
    """The fields of a key; RefusedError when it holds something else."""
    value = store.value(key)
    if isinstance(value, bytes):
        if faults.on("two-types-in-one"):
            return None
        raise RefusedError(words.WRONG_TYPE)
    return value


def _put(store: Store, key: bytes, pairs: Sequence[tuple[bytes, bytes]]) -> int:
    """Number of fields that are new. OutOfMemoryError: nothing was changed."""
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


def hset(store: Store, key: bytes, *pairs: bytes) -> Reply:
    """Number of new fields."""
    if len(pairs) % 2:
        raise RefusedError("ERR wrong number of arguments for 'hset' command")
    added = _put(store, key, list(zip(pairs[::2], pairs[1::2], strict=True)))
    return len(pairs) // 2 if faults.on("counts-old-fields") else added


def hmset(store: Store, key: bytes, *pairs: bytes) -> Reply:
    """HSET as it was before it took several fields."""
    if len(pairs) % 2:
        raise RefusedError("ERR wrong number of arguments for 'hmset' command")
    hset(store, key, *pairs)
    return OK


def hsetnx(store: Store, key: bytes, field: bytes, value: bytes) -> Reply:
    """1 when the field was not there."""
    if field in (fields_of(store, key) or {}):
        return 0
    return _put(store, key, [(field, value)])


def hget(store: Store, key: bytes, field: bytes) -> Reply:
    """The value of a field, or nothing."""
    return (fields_of(store, key) or {}).get(field)


def hmget(store: Store, key: bytes, *names: bytes) -> Reply:
    """Values in the order of the fields."""
    fields = fields_of(store, key) or {}
    return [fields.get(name) for name in names]


def hdel(store: Store, key: bytes, *names: bytes) -> Reply:
    """Number of fields removed; a hash without fields is gone."""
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


def hgetall(store: Store, key: bytes) -> Reply:
    """Fields and values, one after the other."""
    return [part for pair in (fields_of(store, key) or {}).items() for part in pair]


def hkeys(store: Store, key: bytes) -> Reply:
    """The fields."""
    return list(fields_of(store, key) or {})


def hvals(store: Store, key: bytes) -> Reply:
    """The values."""
    return list((fields_of(store, key) or {}).values())


def hlen(store: Store, key: bytes) -> Reply:
    """Number of fields."""
    return len(fields_of(store, key) or {})


def hexists(store: Store, key: bytes, field: bytes) -> Reply:
    """1 when the field is there."""
    return int(field in (fields_of(store, key) or {}))


def hstrlen(store: Store, key: bytes, field: bytes) -> Reply:
    """Bytes of the value of a field."""
    return len((fields_of(store, key) or {}).get(field, b""))
