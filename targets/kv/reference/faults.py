"""The bugs that can be injected into the reference server."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

_MACHINE: Final = ("machine",)
_TOGETHER: Final = ("concurrent",)
_WIRE: Final = ("wire",)

FAULTS: Final = {
    "set-keeps-end": Fault("SET keeps the end of the old value"),
    "counter-forgets-end": Fault("INCR on a key with an end makes it last for ever"),
    "append-forgets-end": Fault("APPEND on a key with an end makes it last for ever"),
    "rename-forgets-end": Fault("a renamed key lasts for ever"),
    "ends-late": Fault("a key can be read for a second behind its end"),
    "condition-sees-ended": Fault("NX is not met where a value has ended and nobody looked"),
    "expired-is-only-hidden": Fault("a value written over an ended one ends with it"),
    "past-end-is-ignored": Fault("an end in the past does not remove the key"),
    "counter-wraps": Fault("a counter above the highest number goes on with the lowest"),
    "exists-counts-once": Fault("EXISTS counts a key that is named twice once"),
    "counts-old-fields": Fault("HSET counts fields that were there"),
    "empty-hash-stays": Fault("a hash without fields still exists"),
    "two-types-in-one": Fault("a string can be used as a hash, and is lost"),
    "length-as-stored": Fault("STRLEN tells the length of the packed value"),
    "packed-is-cut": Fault("what is packed is cut behind 64 KiB"),
    "mset-in-parts": Fault("MSET that does not fit leaves a part of its keys", _MACHINE),
    "refused-write-says-ok": Fault("a write for which there is no room says OK", _MACHINE),
    "limit-ignored-when-growing": Fault("keys that are there may grow past the limit", _MACHINE),
    "memory-leaks": Fault("memory of keys that ended is never given back", _MACHINE),
    "reaper-starves": Fault("a hundred keys that last hide those that have ended", _MACHINE),
    "tenants-by-prefix": Fault("hosts that begin alike share a store", _MACHINE),
    "wrong-password-binds": Fault("a wrong password is refused, and binds all the same", _MACHINE),
    "counter-races": Fault("two INCR at once may count as one", _TOGETHER),
    "condition-races": Fault("two SETNX at once may both win", _TOGETHER),
    "count-kills": Fault("a frame that claims too many words ends the server", _WIRE),
    "cut-line-hangs": Fault("a line end that comes in two pieces is waited for in a loop", _WIRE),
    "cut-command-echoes": Fault("a command that comes in two pieces is answered twice", _WIRE),
}
"""The injectable bugs by name. The server tests each with `faults.on` in the affected code."""
