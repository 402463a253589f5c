"""The rules for every RESP parser."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import DECLARED, Rule, Severity

_SPECIFICATION: Final = "the Redis serialization protocol specification"

VALUES: Final = Rule(
    "values",
    "A valid frame is returned with its data and structure, however it is split.",
    _SPECIFICATION,
)
REPEATED_KEYS: Final = Rule(
    "repeated-keys",
    "A map or a set with a repeated key keeps its other entries, and one entry for that key.",
    _SPECIFICATION,
)
ATTRIBUTES: Final = Rule(
    "attributes",
    "An attribute does not count as an element of the aggregate that it is in.",
    _SPECIFICATION,
)
BYTES_USED: Final = Rule("bytes-used", "A frame uses exactly its own bytes.", _SPECIFICATION)
WAITS: Final = Rule(
    "waits", "An incomplete frame gives no value, and no error while it is valid.", _SPECIFICATION
)
DISTINCT: Final = Rule(
    "distinct",
    "Nulls, empty values and different nestings give different values.",
    _SPECIFICATION,
    needs=("reads", "replies"),
)
RETURNS: Final = Rule(
    "returns",
    "A value of each type is returned in the declared classes.",
    DECLARED,
    needs=("returns",),
)
NEGATIVE_LENGTHS: Final = Rule(
    "negative-lengths", "A length below -1 gives no data and no further elements.", _SPECIFICATION
)
NUMBERS: Final = Rule(
    "numbers",
    "A length or an integer with letters gives no value.",
    _SPECIFICATION,
    Severity.LENIENCY,
)
STRICT: Final = Rule(
    "strict",
    "No malformed frame gives a value.",
    _SPECIFICATION,
    Severity.LENIENCY,
    needs=("strict",),
)
REJECTS: Final = Rule(
    "rejects",
    "A frame with one of the declared flaws gives no value.",
    _SPECIFICATION,
    Severity.LENIENCY,
    needs=("rejects",),
)
FAILS_FAST: Final = Rule(
    "fails-fast",
    "A flaw that must give no value gives an error once its line has ended.",
    DECLARED,
    Severity.LENIENCY,
    needs=("fails-fast",),
)
MAX_DEPTH: Final = Rule(
    "max-depth",
    "A frame that is nested too deeply gives no value.",
    DECLARED,
    Severity.RESOURCES,
    needs=("max-depth",),
)
MAX_ELEMENTS: Final = Rule(
    "max-elements",
    "An array that is too long is rejected at its header.",
    DECLARED,
    Severity.RESOURCES,
    needs=("max-elements",),
)
MAX_BULK_BYTES: Final = Rule(
    "max-bulk-bytes",
    "A bulk string that is too long is rejected at its header.",
    DECLARED,
    Severity.RESOURCES,
    needs=("max-bulk-bytes",),
)
LINEAR: Final = Rule(
    "linear",
    "Work and memory grow linearly with the bytes received.",
    DECLARED,
    Severity.RESOURCES,
    needs=("linear",),
)
