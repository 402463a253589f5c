"""The bugs that can be injected into the reference loader and interpreter."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

FAULTS: Final = {
    "text-format": Fault("the text format is accepted", ("load",)),
    "trailing-bytes": Fault("extra bytes at the end of a section are accepted", ("load",)),
    "leb-overlong": Fault("an overlong LEB128 number is accepted", ("load",)),
    "section-order": Fault("sections in any order are accepted", ("load",)),
    "size-limit": Fault("a module one byte over the size limit is accepted", ("load",)),
    "import-kinds": Fault("imports other than functions bypass the allow-list", ("load",)),
    "section-allocation": Fault("memory is allocated for an unchecked size", ("load",)),
    "hash-of-text": Fault("the module is decoded as text before hashing", ("load",)),
    "missing-export": Fault("calling a missing handler succeeds", ("load",)),
    "rotate-unmasked": Fault("a rotation by 64 or more is wrong", ("differential",)),
    "division-rounds-down": Fault(
        "i32.div_s rounds down instead of toward zero", ("differential",)
    ),
    "minimum-of-zeros": Fault("f32.min forgets the sign of a zero", ("differential",)),
    "host-write-cut": Fault("a host write past the end of memory is truncated", ("embedding",)),
    "host-zero-boxed": Fault("a zero global is returned in a wrapper object", ("embedding",)),
    "memory-limit": Fault("memory grows beyond the budget", ("limits",)),
}
