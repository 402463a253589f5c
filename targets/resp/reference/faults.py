"""The bugs that can be injected into the reference parser."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

_ALLOWED: Final = "the specification allows this, and only the reference promises otherwise"

FAULTS: Final = {
    "claimed-capacity": Fault(
        "reserves memory for all elements that an array header announces", ("parse",)
    ),
    "deeper": Fault("accepts one more level of nesting than the limit", ("parse",)),
    "recopy": Fault("copies the remaining input for every element", ("parse",)),
    "torn-line-end": Fault("misses a CRLF that is split between two chunks", ("chunks",)),
    "one-null": Fault(
        "rejects negative lengths other than -1 instead of returning null",
        ("parse",),
        outside=_ALLOWED,
    ),
    "echo": Fault(
        "quotes an invalid integer in its error message without escaping it",
        ("parse",),
        outside="only a server sends its error messages to a client",
    ),
    "one-more": Fault("accepts an array with one more element than the limit", ("parse",)),
    "strict-trailer": Fault(
        "rejects a bulk string that is not followed by CRLF", ("parse",), outside=_ALLOWED
    ),
    "wide-integers": Fault("accepts integers of more than 64 bits", ("parse",)),
    "strict-text": Fault("crashes on a simple string or error that is not valid UTF-8", ("parse",)),
    "late-frame": Fault(
        "returns a frame only when the next chunk arrives", ("chunks", "roundtrip")
    ),
    "lost-sign": Fault("drops the sign of a negative integer", ("roundtrip", "parse")),
}
"""Each injected bug is a class in `faulty_parsers.py`."""
