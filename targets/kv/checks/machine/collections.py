"""The model's commands on hashes, lists, sets and sorted sets, following the Redis
documentation."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from fuzzfarm.targets.kv.checks.machine.keys import ERROR, OK, Keys
from fuzzfarm.targets.toolkit.wire.resp_client import Reply


def _hset(keys: Keys, key: bytes, *pairs: bytes) -> Reply:
    fields = dict(keys.find(keys.hashes, key) or {})
    before = len(fields)
    fields.update(zip(pairs[::2], pairs[1::2], strict=True))
    keys.put(keys.hashes, key, fields)
    return len(fields) - before


def _hmset(keys: Keys, key: bytes, *pairs: bytes) -> Reply:
    _hset(keys, key, *pairs)
    return OK


def _hget(keys: Keys, key: bytes, field: bytes) -> Reply:
    return (keys.find(keys.hashes, key) or {}).get(field)


def _hdel(keys: Keys, key: bytes, *names: bytes) -> Reply:
    fields = dict(keys.find(keys.hashes, key) or {})
    removed = sum([fields.pop(name, None) is not None for name in names])
    if removed:
        keys.put(keys.hashes, key, fields)
    return removed


def _hgetall(keys: Keys, key: bytes) -> Reply:
    return [part for pair in (keys.find(keys.hashes, key) or {}).items() for part in pair]


def _hlen(keys: Keys, key: bytes) -> Reply:
    return len(keys.find(keys.hashes, key) or {})


def _hexists(keys: Keys, key: bytes, field: bytes) -> Reply:
    return int(field in (keys.find(keys.hashes, key) or {}))


def _rpush(keys: Keys, key: bytes, *items: bytes) -> Reply:
    found = [*(keys.find(keys.lists, key) or []), *items]
    keys.put(keys.lists, key, found)
    return len(found)


def _lpush(keys: Keys, key: bytes, *items: bytes) -> Reply:
    found = [*reversed(items), *(keys.find(keys.lists, key) or [])]
    keys.put(keys.lists, key, found)
    return len(found)


def _pop(keys: Keys, key: bytes, index: int) -> Reply:
    found = list(keys.find(keys.lists, key) or [])
    if not found:
        return None
    item = found.pop(index)
    keys.put(keys.lists, key, found)
    return item


def _lpop(keys: Keys, key: bytes) -> Reply:
    return _pop(keys, key, 0)


def _rpop(keys: Keys, key: bytes) -> Reply:
    return _pop(keys, key, -1)


def _llen(keys: Keys, key: bytes) -> Reply:
    return len(keys.find(keys.lists, key) or [])


def _lindex(keys: Keys, key: bytes, index: bytes) -> Reply:
    found = keys.find(keys.lists, key) or []
    at = int(index)
    return found[at] if -len(found) <= at < len(found) else None


def _lset(keys: Keys, key: bytes, index: bytes, item: bytes) -> Reply:
    found = list(keys.find(keys.lists, key) or [])
    at = int(index)
    if not -len(found) <= at < len(found):
        return ERROR
    found[at] = item
    keys.put(keys.lists, key, found)
    return OK


def _range(found: list[bytes], start: bytes, stop: bytes) -> list[bytes]:
    """Return the items from `start` to `stop` inclusive. Negative indexes count from the end."""
    size = len(found)
    first, last = (int(index) + (size if int(index) < 0 else 0) for index in (start, stop))
    return found[max(first, 0) : max(last + 1, 0)]


def _lrange(keys: Keys, key: bytes, start: bytes, stop: bytes) -> Reply:
    return list(_range(keys.find(keys.lists, key) or [], start, stop))


def _ltrim(keys: Keys, key: bytes, start: bytes, stop: bytes) -> Reply:
    found = keys.find(keys.lists, key)
    if found is not None:
        keys.put(keys.lists, key, _range(found, start, stop))
    return OK


def _sadd(keys: Keys, key: bytes, *members: bytes) -> Reply:
    found = set(keys.find(keys.sets, key) or ())
    before = len(found)
    keys.put(keys.sets, key, found | set(members))
    return len(found | set(members)) - before


def _srem(keys: Keys, key: bytes, *members: bytes) -> Reply:
    found = set(keys.find(keys.sets, key) or ())
    left = found - set(members)
    if left != found:
        keys.put(keys.sets, key, left)
    return len(found) - len(left)


def _smembers(keys: Keys, key: bytes) -> Reply:
    return [*sorted(keys.find(keys.sets, key) or ())]


def _sismember(keys: Keys, key: bytes, member: bytes) -> Reply:
    return int(member in (keys.find(keys.sets, key) or ()))


def _scard(keys: Keys, key: bytes) -> Reply:
    return len(keys.find(keys.sets, key) or ())


def _zadd(keys: Keys, key: bytes, *pairs: bytes) -> Reply:
    found = dict(keys.find(keys.scores, key) or {})
    before = len(found)
    found.update({name: int(score) for score, name in zip(pairs[::2], pairs[1::2], strict=True)})
    keys.put(keys.scores, key, found)
    return len(found) - before


def _zrem(keys: Keys, key: bytes, *members: bytes) -> Reply:
    found = dict(keys.find(keys.scores, key) or {})
    removed = sum([found.pop(member, None) is not None for member in members])
    if removed:
        keys.put(keys.scores, key, found)
    return removed


def _zscore(keys: Keys, key: bytes, member: bytes) -> Reply:
    score = (keys.find(keys.scores, key) or {}).get(member)
    return None if score is None else b"%d" % score


def _zcard(keys: Keys, key: bytes) -> Reply:
    return len(keys.find(keys.scores, key) or {})


def _zrange(keys: Keys, key: bytes, start: bytes, stop: bytes) -> Reply:
    found = keys.find(keys.scores, key) or {}
    ordered = sorted(found, key=lambda member: (found[member], member))
    return list(_range(ordered, start, stop))


COLLECTIONS: Final[Mapping[bytes, Callable[..., Reply]]] = {
    **{b"HSET": _hset, b"HGET": _hget, b"HDEL": _hdel, b"HGETALL": _hgetall},
    **{b"HMSET": _hmset, b"HLEN": _hlen, b"HEXISTS": _hexists},
    **{b"RPUSH": _rpush, b"LPUSH": _lpush, b"LPOP": _lpop, b"RPOP": _rpop, b"LLEN": _llen},
    **{b"LINDEX": _lindex, b"LSET": _lset, b"LRANGE": _lrange, b"LTRIM": _ltrim},
    **{b"SADD": _sadd, b"SREM": _srem, b"SMEMBERS": _smembers, b"SISMEMBER": _sismember},
    **{b"SCARD": _scard},
    **{b"ZADD": _zadd, b"ZREM": _zrem, b"ZSCORE": _zscore, b"ZCARD": _zcard},
    **{b"ZRANGE": _zrange},
}
