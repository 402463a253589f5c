"""The bugs that can be injected into the reference."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import faults_of

FAULTS: Final = faults_of(
    packets={
        "claimed-length": "memory is allocated for a packet's length before its bytes arrive",
        "short-statement": "a statement ID is read from a payload of fewer than five bytes",
        "torn-header": "a header that arrives in two chunks is dropped",
        "continuation": "a packet of 2^24-1 bytes is not joined with its continuation",
    },
    classify={
        "first-word": "only a space ends the first word of a statement",
        "lock-case": "a locking clause in lower case is missed",
    },
)
