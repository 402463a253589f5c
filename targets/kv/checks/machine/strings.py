"""The model's commands on strings, counters and expiry, following the Redis documentation."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from fuzzfarm.targets.kv.checks.machine.keys import ERROR, HIGHEST, LOWEST, OK, Keys
from fuzzfarm.targets.toolkit.wire.resp_client import Line, Reply


def _set(keys: Keys, key: bytes, value: bytes, *options: bytes) -> Reply:
    given_options = set(options)
    old = keys.find(keys.strings, key) if b"GET" in given_options else None
    there = keys.kind(key) != "none"
    if (b"NX" in given_options and there) or (b"XX" in given_options and not there):
        return old
    end_ms = keys.ends.get(key) if b"KEEPTTL" in given_options else None
    for unit, name in ((1, b"PX"), (1000, b"EX")):
        if name in given_options:
            end_ms = keys.now_ms + unit * int(options[options.index(name) + 1])
    keys.drop(key)
    keys.strings[key] = value
    if end_ms is not None:
        keys.ends[key] = end_ms
    return old if b"GET" in given_options else OK


def _get(keys: Keys, key: bytes) -> Reply:
    return keys.find(keys.strings, key)


def _setnx(keys: Keys, key: bytes, value: bytes) -> Reply:
    if keys.kind(key) != "none":
        return 0
    keys.strings[key] = value
    return 1


def _getset(keys: Keys, key: bytes, value: bytes) -> Reply:
    return _set(keys, key, value, b"GET")


def _getdel(keys: Keys, key: bytes) -> Reply:
    old = keys.find(keys.strings, key)
    keys.drop(key)
    return old


def _append(keys: Keys, key: bytes, more: bytes) -> Reply:
    keys.strings[key] = (keys.find(keys.strings, key) or b"") + more
    return len(keys.strings[key])


def _strlen(keys: Keys, key: bytes) -> Reply:
    return len(keys.find(keys.strings, key) or b"")


def _incrby(keys: Keys, key: bytes, more: bytes) -> Reply:
    text = keys.find(keys.strings, key)
    if text is not None and not _is_number(text):
        return ERROR
    total = int(text or b"0") + int(more)
    if not LOWEST <= total <= HIGHEST:
        return ERROR
    keys.strings[key] = b"%d" % total
    return total


def _is_number(text: bytes) -> bool:
    digits = text.removeprefix(b"-")
    return digits.isdigit() and b"%d" % int(text) == text and LOWEST <= int(text) <= HIGHEST


def _incr(keys: Keys, key: bytes) -> Reply:
    return _incrby(keys, key, b"1")


def _decrby(keys: Keys, key: bytes, less: bytes) -> Reply:
    return _incrby(keys, key, b"%d" % -int(less))


def _mset(keys: Keys, *pairs: bytes) -> Reply:
    for key, value in zip(pairs[::2], pairs[1::2], strict=True):
        _set(keys, key, value)
    return OK


def _mget(keys: Keys, *names: bytes) -> Reply:
    return [keys.strings.get(key) for key in names]


def _del(keys: Keys, *names: bytes) -> Reply:
    return sum([keys.drop(key) for key in names])


def _exists(keys: Keys, *names: bytes) -> Reply:
    return sum(keys.kind(key) != "none" for key in names)


def _type(keys: Keys, key: bytes) -> Reply:
    return Line(keys.kind(key).encode())


def _pexpire(keys: Keys, key: bytes, ms: bytes) -> Reply:
    if keys.kind(key) == "none":
        return 0
    keys.ends[key] = keys.now_ms + int(ms)
    keys.forget_ended()
    return 1


def _expire(keys: Keys, key: bytes, seconds: bytes) -> Reply:
    return _pexpire(keys, key, seconds + b"000")


def _persist(keys: Keys, key: bytes) -> Reply:
    return int(keys.ends.pop(key, None) is not None)


def _pttl(keys: Keys, key: bytes) -> Reply:
    if keys.kind(key) == "none":
        return -2
    return keys.ends[key] - keys.now_ms if key in keys.ends else -1


def _rename(keys: Keys, key: bytes, name: bytes) -> Reply:
    if keys.kind(key) == "none":
        return ERROR
    if key == name:
        return OK
    keys.drop(name)
    if key in keys.ends:
        keys.ends[name] = keys.ends.pop(key)
    for table in keys.tables.values():
        if key in table:
            table[name] = table.pop(key)
    return OK


STRINGS: Final[Mapping[bytes, Callable[..., Reply]]] = {
    b"SET": _set,
    b"GET": _get,
    b"SETNX": _setnx,
    b"GETSET": _getset,
    b"GETDEL": _getdel,
    b"APPEND": _append,
    b"STRLEN": _strlen,
    b"INCR": _incr,
    b"INCRBY": _incrby,
    b"DECRBY": _decrby,
    b"MSET": _mset,
    b"MGET": _mget,
    b"DEL": _del,
    b"EXISTS": _exists,
    b"TYPE": _type,
    b"EXPIRE": _expire,
    b"PEXPIRE": _pexpire,
    b"PERSIST": _persist,
    b"PTTL": _pttl,
    b"RENAME": _rename,
}
