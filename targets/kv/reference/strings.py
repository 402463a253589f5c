"""The reference server's string and counter commands, following the Redis documentation."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kv.reference import arguments
from fuzzfarm.targets.kv.reference.arguments import OK, RefusedError
from fuzzfarm.targets.kv.reference.store import TenantStore
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.wire.resp_client import Reply

LONGEST_BYTES: Final = 512 << 20
_ENDS: Final = {b"EX": (1000, True), b"PX": (1, True), b"EXAT": (1000, False), b"PXAT": (1, False)}
"""For each expiry option of SET, its unit in milliseconds and whether it is relative to now."""


def text_of(store: TenantStore, key: bytes) -> bytes | None:
    """Return the string at a key, or None. Raise RefusedError if the key holds another type."""
    value = store.value(key)
    if isinstance(value, dict):
        raise RefusedError(arguments.WRONG_TYPE)
    return value


def get(store: TenantStore, key: bytes) -> Reply:
    """Return the value of a key, or None if it does not exist."""
    return text_of(store, key)


@dataclasses.dataclass(slots=True)
class _Options:
    """The parsed options of a SET command."""

    end_ms: int | None = None
    keeps: bool = False
    gets: bool = False
    only: str = ""
    """The condition: `NX` (key is missing), `XX` (key exists), `IFEQ` (value is `equals`) or
    empty."""
    equals: bytes = b""


def set_(store: TenantStore, key: bytes, value: bytes, *rest: bytes) -> Reply:
    """Run SET. Return the old value with GET, and otherwise OK, or None if the condition fails."""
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


def _is_there(store: TenantStore, key: bytes) -> bool:
    """Return whether a key exists, for the conditions NX and XX."""
    return store.holds(key) if faults.on("condition-sees-ended") else store.find(key) is not None


def _options(store: TenantStore, rest: Sequence[bytes]) -> _Options:
    """Parse the options of SET. If an option is repeated, its last value counts."""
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
            raise RefusedError(arguments.SYNTAX)
    if until in _ENDS:
        unit, relative = _ENDS[until]
        options.end_ms = _lasting(store, when, unit, "set", relative=relative)
    return options


def _lasting(
    store: TenantStore, word: bytes, unit: int, name: str, *, relative: bool = True
) -> int:
    """Return the expiry time for a new value. Raise RefusedError unless `word` is positive."""
    if arguments.integer(word) <= 0:
        raise RefusedError(f"ERR invalid expire time in '{name}' command")
    return arguments.end_ms(word, unit, store.clock(), name, relative=relative)


def setex(store: TenantStore, key: bytes, seconds: bytes, value: bytes) -> Reply:
    """Store a value with a time to live in seconds."""
    store.put(key, value, _lasting(store, seconds, 1000, "setex"))
    return OK


def psetex(store: TenantStore, key: bytes, ms: bytes, value: bytes) -> Reply:
    """Store a value with a time to live in milliseconds."""
    store.put(key, value, _lasting(store, ms, 1, "psetex"))
    return OK


def setnx(store: TenantStore, key: bytes, value: bytes) -> Reply:
    """Store a value if the key does not exist. Return 1 if it was stored, and 0 otherwise."""
    if _is_there(store, key):
        return 0
    store.put(key, value, None)
    return 1


def getset(store: TenantStore, key: bytes, value: bytes) -> Reply:
    """Store a value and return the old one."""
    old = text_of(store, key)
    store.put(key, value, None)
    return old


def getdel(store: TenantStore, key: bytes) -> Reply:
    """Remove a key and return its value."""
    old = text_of(store, key)
    store.remove(key)
    return old


def mget(store: TenantStore, *keys: bytes) -> Reply:
    """Return the values of the keys in order, with None for each key that holds no string."""
    values = (store.value(key) for key in keys)
    return [value if isinstance(value, bytes) else None for value in values]


def mset(store: TenantStore, *pairs: bytes) -> Reply:
    """Store several values atomically."""
    if len(pairs) % 2:
        raise RefusedError("ERR wrong number of arguments for 'mset' command")
    together = list(zip(pairs[::2], pairs[1::2], strict=True))
    if faults.on("mset-in-parts"):
        for key, value in together:
            store.put(key, value, None)
    else:
        store.put_all(together)
    return OK


def msetnx(store: TenantStore, *pairs: bytes) -> Reply:
    """Store several values if none of the keys exists. Return 1 if so, and 0 otherwise."""
    if len(pairs) % 2:
        raise RefusedError("ERR wrong number of arguments for 'msetnx' command")
    if any(store.find(key) is not None for key in pairs[::2]):
        return 0
    mset(store, *pairs)
    return 1


def _add(store: TenantStore, key: bytes, more: int) -> int:
    text = text_of(store, key)
    entry = store.find(key)
    number = arguments.integer(text) if text is not None else 0
    total = number + more
    if faults.on("counter-wraps"):
        total = (total + (1 << 63)) % (1 << 64) - (1 << 63)
    if not arguments.LOWEST <= total <= arguments.HIGHEST:
        raise RefusedError("ERR increment or decrement would overflow")
    end_ms = None if entry is None or faults.on("counter-forgets-end") else entry.end_ms
    store.put(key, b"%d" % total, end_ms)
    return total


def incr(store: TenantStore, key: bytes) -> Reply:
    """Add 1 to a counter and return its new value."""
    return _add(store, key, 1)


def decr(store: TenantStore, key: bytes) -> Reply:
    """Subtract 1 from a counter and return its new value."""
    return _add(store, key, -1)


def incrby(store: TenantStore, key: bytes, more: bytes) -> Reply:
    """Add an amount to a counter and return its new value."""
    return _add(store, key, arguments.integer(more))


def decrby(store: TenantStore, key: bytes, less: bytes) -> Reply:
    """Subtract an amount from a counter and return its new value. -2**63 cannot be negated."""
    number = arguments.integer(less)
    if number == arguments.LOWEST:
        raise RefusedError("ERR decrement would overflow")
    return _add(store, key, -number)


def append(store: TenantStore, key: bytes, more: bytes) -> Reply:
    """Append to a string and return its new length."""
    entry, text = store.find(key), text_of(store, key) or b""
    if len(text) + len(more) > LONGEST_BYTES:
        raise RefusedError("ERR string exceeds maximum allowed size (proto-max-bulk-len)")
    end_ms = None if entry is None or faults.on("append-forgets-end") else entry.end_ms
    store.put(key, text + more, end_ms)
    return len(text) + len(more)


def strlen(store: TenantStore, key: bytes) -> Reply:
    """Return the length of a string in bytes."""
    if faults.on("length-as-stored"):
        entry = store.find(key)
        if entry is not None and isinstance(entry.value, bytes):
            return len(entry.value)
    return len(text_of(store, key) or b"")
