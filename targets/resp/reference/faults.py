"""The bugs that can be injected into the reference parser."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

FAULTS: Final = {
    "claimed-capacity": Fault(
        "reserves memory for all elements that an array header announces", ("parse",)
    ),
    "deeper": Fault("accepts one more level of nesting than the limit", ("parse",)),
    "recopy": Fault("copies the remaining input for every element", ("parse",)),
    "torn-line-end": Fault("misses a CRLF that is split between two chunks", ("chunks",)),
    "one-more": Fault("accepts an array with one more element than the limit", ("parse",)),
    "wide-integers": Fault("accepts integers of more than 64 bits", ("parse",)),
    "strict-text": Fault("crashes on a simple string or error that is not valid UTF-8", ("parse",)),
    "late-frame": Fault(
        "returns a frame only when the next chunk arrives", ("chunks", "roundtrip")
    ),
    "lost-sign": Fault("drops the sign of a negative integer", ("roundtrip", "parse")),
}
"""Each injected bug is a class in `faulty_parsers.py`."""
