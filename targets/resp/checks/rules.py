"""The rules for every RESP parser."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import Rule, Severity

_SPECIFICATION: Final = "the Redis serialization protocol specification"
_DECLARED: Final = "the subject's declaration"

VALUES: Final = Rule(
    "values", "A valid frame is returned with its data, and with no other.", _SPECIFICATION
)
WAITS: Final = Rule(
    "waits", "An incomplete frame gives no value, and no error while it is valid.", _SPECIFICATION
)
DISTINCT: Final = Rule(
    "distinct",
    "Nulls, empty values and different nestings give different values.",
    _SPECIFICATION,
    needs=("reads", "replies"),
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
MAX_DEPTH: Final = Rule(
    "max-depth",
    "A frame that is nested too deeply gives no value.",
    _DECLARED,
    Severity.RESOURCES,
    needs=("max-depth",),
)
MAX_ELEMENTS: Final = Rule(
    "max-elements",
    "An array that is too long is rejected at its header.",
    _DECLARED,
    Severity.RESOURCES,
    needs=("max-elements",),
)
MAX_BULK_BYTES: Final = Rule(
    "max-bulk-bytes",
    "A bulk string that is too long is rejected at its header.",
    _DECLARED,
    Severity.RESOURCES,
    needs=("max-bulk-bytes",),
)
LINEAR: Final = Rule(
    "linear",
    "Work and memory grow linearly with the bytes received.",
    _DECLARED,
    Severity.RESOURCES,
    needs=("linear",),
)
