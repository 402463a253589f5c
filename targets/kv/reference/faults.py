"""The bugs that can be injected into the reference server."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

_MACHINE: Final = ("machine",)
_TOGETHER: Final = ("concurrent",)
_WIRE: Final = ("wire",)

FAULTS: Final = {
    "set-keeps-end": Fault("SET keeps the expiry of the old value"),
    "counter-forgets-end": Fault("INCR removes the expiry of a key"),
    "append-forgets-end": Fault("APPEND removes the expiry of a key"),
    "rename-forgets-end": Fault("RENAME removes the expiry of a key"),
    "ends-late": Fault("a key stays readable for a second after it expires"),
    "condition-sees-ended": Fault("NX fails on an expired key that has not been removed yet"),
    "expired-is-only-hidden": Fault(
        "a new value inherits the expiry of the entry that it replaces"
    ),
    "past-end-is-ignored": Fault("an expiry time in the past does not remove the key"),
    "counter-wraps": Fault("a counter wraps around instead of reporting an overflow"),
    "exists-counts-once": Fault("EXISTS counts a repeated key only once"),
    "counts-old-fields": Fault("HSET counts existing fields as new"),
    "empty-hash-stays": Fault("a hash without fields still exists"),
    "two-types-in-one": Fault("a string can be used as a hash, and is lost"),
    "length-as-stored": Fault("STRLEN returns the length of the compressed value"),
    "packed-is-cut": Fault("a compressed value is truncated to 64 KiB"),
    "mset-in-parts": Fault("an MSET that runs out of memory stores some of its keys", _MACHINE),
    "refused-write-says-ok": Fault("a write that runs out of memory replies with OK", _MACHINE),
    "limit-ignored-when-growing": Fault("existing keys may grow past the memory limit", _MACHINE),
    "memory-leaks": Fault("the memory of keys with an expiry is never released", _MACHINE),
    "reaper-starves": Fault(
        "expiry passes never get past the first 100 keys with an expiry", _MACHINE
    ),
    "tenants-by-prefix": Fault("tenants whose host names share a prefix share a store", _MACHINE),
    "wrong-password-binds": Fault("a wrong password gets an error but still logs in", _MACHINE),
    "counter-races": Fault("two concurrent INCR commands may count as one", _TOGETHER),
    "condition-races": Fault("two concurrent SETNX commands may both succeed", _TOGETHER),
    "count-kills": Fault("a frame that announces too many elements crashes the server", _WIRE),
    "cut-line-hangs": Fault("a CRLF that is split between two reads causes an endless loop", _WIRE),
    "cut-command-echoes": Fault(
        "a command that is split between two reads is answered twice", _WIRE
    ),
}
"""The injectable bugs by name. The server tests each with `faults.on` in the affected code."""
