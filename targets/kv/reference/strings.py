"""Commands on strings and counters, as Redis documents them."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kv.reference import words
from fuzzfarm.targets.kv.reference.store import Store
from fuzzfarm.targets.kv.reference.words import OK, RefusedError
from fuzzfarm.targets.kv.talk import Reply
from fuzzfarm.targets.toolkit import faults

LONGEST_BYTES: Final = 512 << 20
_ENDS: Final = {b"EX": (1000, True), b"PX": (1, True), b"EXAT": (1000, False), b"PXAT": (1, False)}
"""Option → milliseconds of its unit, and whether it counts from now."""


def text_of(store: Store, key: bytes) -> bytes | None:
    """The string of a key; RefusedError when it holds something else."""
    value = store.value(key)
    if isinstance(value, dict):
        raise RefusedError(words.WRONG_TYPE)
    return value


def get(store: Store, key: bytes) -> Reply:
    """The value, or nothing."""
    return text_of(store, key)


@dataclasses.dataclass(slots=True)
class _Options:
    """Options behind the value of SET."""

    end_ms: int | None = None
    keeps: bool = False
    gets: bool = False
    only: str = ""
    """`NX`: where nothing is; `XX`: where something is; `IFEQ`: where `equals` is."""
    equals: bytes = b""


def set_(store: Store, key: bytes, value: bytes, *rest: bytes) -> Reply:
    """OK or, with GET, the old value; nothing when a condition does not hold."""
    options = _options(store, rest)
    there = _is_there(store, key)
    entry = store.find(key)
    old = None
    if options.gets or options.only == "IFEQ":
        old = text_of(store, key)
    holds = {"": True, "NX": not there, "XX": there, "IFEQ": old == options.equals}
    if holds[options.only]:
        end_ms = options.end_ms
        if entry is not None and (options.keeps or faults.on("set-keeps-end")):
            end_ms = entry.end_ms if options.end_ms is None else end_ms
        if end_ms is not None and end_ms <= store.clock():
            store.remove(key)
        else:
            store.put(key, value, end_ms)
        return old if options.gets else OK
    return old if options.gets else None


def _is_there(store: Store, key: bytes) -> bool:
    """Whether a key is there, for a condition."""
    return store.holds(key) if faults.on("condition-sees-ended") else store.find(key) is not None


def _options(store: Store, rest: Sequence[bytes]) -> _Options:
    """Options of SET. One may stand there twice: then the last one counts."""
    options = _Options()
    until, when = b"", b""
    left = list(rest)
    while left:
        word = left.pop(0).upper()
        if word in (b"NX", b"XX") and options.only in ("", word.decode()):
            options.only = word.decode()
        elif word == b"IFEQ" and left and not options.only:
            options.only, options.equals = "IFEQ", left.pop(0)
        elif word == b"GET":
            options.gets = True
        elif word == b"KEEPTTL" and until in (b"", word):
            until, options.keeps = word, True
        elif word in _ENDS and left and until in (b"", word):
            until, when = word, left.pop(0)
        else:
            raise RefusedError(words.SYNTAX)
    if until in _ENDS:
        unit, relative = _ENDS[until]
        options.end_ms = _lasting(store, when, unit, "set", relative=relative)
    return options


def _lasting(store: Store, word: bytes, unit: int, name: str, *, relative: bool = True) -> int:
    """An end for a new value, which has to last: 0 and less are refused."""
    if words.integer(word) <= 0:
        raise RefusedError(f"ERR invalid expire time in '{name}' command")
    return words.end_ms(word, unit, store.clock(), name, relative=relative)


def setex(store: Store, key: bytes, seconds: bytes, value: bytes) -> Reply:
    """SET with a time to live."""
    store.put(key, value, _lasting(store, seconds, 1000, "setex"))
    return OK


def psetex(store: Store, key: bytes, ms: bytes, value: bytes) -> Reply:
    """SET with a time to live in milliseconds."""
    store.put(key, value, _lasting(store, ms, 1, "psetex"))
    return OK


def setnx(store: Store, key: bytes, value: bytes) -> Reply:
    """1 when nothing was there."""
    if _is_there(store, key):
        return 0
    store.put(key, value, None)
    return 1


def getset(store: Store, key: bytes, value: bytes) -> Reply:
    """The old value."""
    old = text_of(store, key)
    store.put(key, value, None)
    return old


def getdel(store: Store, key: bytes) -> Reply:
    """The value, which is removed."""
    old = text_of(store, key)
    store.remove(key)
    return old


def mget(store: Store, *keys: bytes) -> Reply:
    """Values in the order of the keys; nothing for what is no string."""
    values = (store.value(key) for key in keys)
    return [value if isinstance(value, bytes) else None for value in values]


def mset(store: Store, *pairs: bytes) -> Reply:
    """All or nothing."""
    if len(pairs) % 2:
        raise RefusedError("ERR wrong number of arguments for 'mset' command")
    together = list(zip(pairs[::2], pairs[1::2], strict=True))
    if faults.on("mset-in-parts"):
        for key, value in together:
            store.put(key, value, None)
    else:
        store.put_all(together)
    return OK


def msetnx(store: Store, *pairs: bytes) -> Reply:
    """1 when none of the keys was there."""
    if len(pairs) % 2:
        raise RefusedError("ERR wrong number of arguments for 'msetnx' command")
    if any(store.find(key) is not None for key in pairs[::2]):
        return 0
    mset(store, *pairs)
    return 1


def _add(store: Store, key: bytes, more: int) -> int:
    text = text_of(store, key)
    entry = store.find(key)
    number = words.integer(text) if text is not None else 0
    total = number + more
    if faults.on("counter-wraps"):
        total = (total + (1 << 63)) % (1 << 64) - (1 << 63)
    if not words.LOWEST <= total <= words.HIGHEST:
        raise RefusedError("ERR increment or decrement would overflow")
    end_ms = None if entry is None or faults.on("counter-forgets-end") else entry.end_ms
    store.put(key, b"%d" % total, end_ms)
    return total


def incr(store: Store, key: bytes) -> Reply:
    """The new number."""
    return _add(store, key, 1)


def decr(store: Store, key: bytes) -> Reply:
    """The new number."""
    return _add(store, key, -1)


def incrby(store: Store, key: bytes, more: bytes) -> Reply:
    """The new number."""
    return _add(store, key, words.integer(more))


def decrby(store: Store, key: bytes, less: bytes) -> Reply:
    """The new number. The lowest of all has no opposite."""
    number = words.integer(less)
    if number == words.LOWEST:
        raise RefusedError("ERR decrement would overflow")
    return _add(store, key, -number)


def append(store: Store, key: bytes, more: bytes) -> Reply:
    """The new length."""
    entry, text = store.find(key), text_of(store, key) or b""
    if len(text) + len(more) > LONGEST_BYTES:
        raise RefusedError("ERR string exceeds maximum allowed size (proto-max-bulk-len)")
    end_ms = None if entry is None or faults.on("append-forgets-end") else entry.end_ms
    store.put(key, text + more, end_ms)
    return len(text) + len(more)


def strlen(store: Store, key: bytes) -> Reply:
    """Bytes of the value."""
    if faults.on("length-as-stored"):
        entry = store.find(key)
        if entry is not None and isinstance(entry.value, bytes):
            return len(entry.value)
    return len(text_of(store, key) or b"")
