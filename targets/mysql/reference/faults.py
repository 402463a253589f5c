"""The bugs that can be injected into the reference client."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

_ALL: Final = {
    "claimed-length": Fault(
        "memory is allocated for a packet's claimed length before its bytes arrive",
        checks=("packets",),
    ),
    "greeting-cut": Fault("a truncated greeting is read past its end", checks=("packets",)),
    "short-statement": Fault(
        "a statement ID is read from a payload of fewer than five bytes", checks=("packets",)
    ),
    "three-byte-length": Fault("a three-byte length loses its last byte", checks=("packets",)),
    "length-251": Fault("251 is written as one byte, which means NULL", checks=("packets",)),
    "torn-header": Fault("a header that arrives in two chunks is dropped", checks=("split",)),
    "continuation": Fault(
        "a packet of 2^24-1 bytes is not joined with its continuation", checks=("roundtrip",)
    ),
    "first-eof": Fault("a result ends at the first EOF packet", checks=("roundtrip",)),
    "one-result": Fault("only the first result of a reply is read", checks=("roundtrip",)),
    "end-of-rows": Fault(
        "a row that begins with 0xFE ends the rows, whatever its length", checks=("roundtrip",)
    ),
    "null-bits": Fault(
        "the NULL bitmap of a binary row is read without its two-bit offset",
        checks=("roundtrip",),
    ),
    "error-state": Fault(
        "an error without an SQL state loses the start of its message", checks=("roundtrip",)
    ),
    "sequence-255": Fault("the sequence number does not wrap at 256", checks=("packets",)),
    "escape-dict-in-list": Fault("a dict in a list is written unescaped", ("escape",)),
    "escape-wide-charset": Fault(
        "escaping ignores multibyte characters that contain a backslash byte", ("escape",)
    ),
    "escape-mode-ignored": Fault("NO_BACKSLASH_ESCAPES is ignored", ("escape",)),
    "escape-raw-bytes": Fault(
        "bytes are written as a quoted string instead of in hex", ("escape",)
    ),
    "escape-negative-time": Fault(
        "a negative timedelta is written with the wrong value", ("escape",)
    ),
    "escape-batch-loses-row": Fault(
        "executemany drops the row that overflows a statement", ("escape",)
    ),
    "escape-procedure": Fault("backticks in a procedure name are not escaped", ("escape",)),
    "rogue-infile": Fault("any file that the server requests is sent", ("rogue",)),
    "rogue-clear-password": Fault("the password is sent in clear text on request", ("rogue",)),
    "rogue-stale-answer": Fault(
        "unread results are returned as the answer to the next query", ("rogue",)
    ),
    "first-word": Fault("only a space ends the first word of a statement", checks=("classify",)),
    "lock-case": Fault("a locking clause in lower case is missed", checks=("classify",)),
}
_IN_PARTS: Final = (
    "claimed-length", "short-statement", "torn-header", "continuation", "first-word", "lock-case",
)  # fmt: skip
"""The bugs of the packet reader, the statement-ID parser and the classifier."""
_OF_CLIENT: Final = "only a whole client decodes replies, writes packets and escapes values"
FAULTS: Final = _ALL | {
    name: dataclasses.replace(fault, outside=_OF_CLIENT)
    for name, fault in _ALL.items()
    if name not in _IN_PARTS
}
