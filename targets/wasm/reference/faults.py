"""The bugs that can be injected into the reference loader and interpreter."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

_POLICY: Final = "only the reference promises its limits, its list of imports and a hash"
_RUNNING: Final = "a loader does not run the module"

FAULTS: Final = {
    "text-format": Fault("the text format is accepted", ("load",)),
    "trailing-bytes": Fault("extra bytes at the end of a section are accepted", ("load",)),
    "leb-overlong": Fault("an overlong LEB128 number is accepted", ("load",)),
    "section-order": Fault("sections in any order are accepted", ("load",)),
    "size-limit": Fault(
        "a module one byte over the size limit is accepted", ("load",), outside=_POLICY
    ),
    "import-kinds": Fault(
        "imports other than functions bypass the allow-list", ("load",), outside=_POLICY
    ),
    "section-allocation": Fault(
        "memory is allocated for an unchecked size", ("load",), outside=_POLICY
    ),
    "hash-of-text": Fault(
        "the module is decoded as text before hashing", ("load",), outside=_POLICY
    ),
    "missing-export": Fault("calling a missing handler succeeds", ("load",), outside=_RUNNING),
    "rotate-unmasked": Fault(
        "a rotation by 64 or more is wrong", ("differential",), outside=_RUNNING
    ),
    "division-rounds-down": Fault(
        "i32.div_s rounds down instead of toward zero", ("differential",), outside=_RUNNING
    ),
    "minimum-of-zeros": Fault(
        "f32.min forgets the sign of a zero", ("differential",), outside=_RUNNING
    ),
    "host-write-cut": Fault(
        "a host write past the end of memory is truncated", ("embedding",), outside=_RUNNING
    ),
    "host-zero-boxed": Fault(
        "a zero global is returned in a wrapper object", ("embedding",), outside=_RUNNING
    ),
    "memory-limit": Fault("memory grows beyond the budget", ("limits",), outside=_RUNNING),
}
