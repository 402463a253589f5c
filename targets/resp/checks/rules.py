"""The rules for every RESP parser."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import DECLARED, Rule, Severity

_SPECIFICATION: Final = "the Redis serialization protocol specification"
_REDIS_PY: Final = "the documentation of redis-py"

VALUES: Final = Rule(
    "values",
    "A valid frame is returned with its data and structure, however it is split.",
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

# The following rules are for the built-in subjects only.
MALFORMED: Final = Rule(
    "malformed",
    "A malformed frame causes an error, however it is split.",
    _SPECIFICATION,
    Severity.LENIENCY,
)
COSTS: Final = Rule(
    "costs",
    "A peer cannot cause work or memory out of proportion to the bytes that it sends.",
    "the resource bounds of this target",
    Severity.RESOURCES,
)
CONTRACT: Final = Rule(
    "contract",
    "The reference accepts and rejects the same frames as the scanner.",
    "the behaviour of the reference",
)
ERROR_TEXTS: Final = Rule(
    "error-texts", "A server's error message is one short line.", _SPECIFICATION
)
ONE_REPLY: Final = Rule(
    "one-reply", "A server sends one well-formed and right reply to each command.", _SPECIFICATION
)
REPLY_DATA: Final = Rule(
    "reply-data",
    "A client returns all data of a well-formed reply, and raises an error reply.",
    _REDIS_PY,
)
CLIENT_MODES: Final = Rule(
    "client-modes", "The value of a reply does not depend on the client's mode.", _REDIS_PY
)
SUBSCRIBER: Final = Rule(
    "subscriber", "A subscriber receives each message intact, and reads it only once.", _REDIS_PY
)
OWN_REPLY: Final = Rule(
    "own-reply",
    "A request never gets the reply to a cancelled one.",
    "CVE-2023-28858",
    Severity.SECURITY,
)
OF_OTHERS: Final = (
    MALFORMED, COSTS, CONTRACT, ERROR_TEXTS, ONE_REPLY, REPLY_DATA, CLIENT_MODES, SUBSCRIBER,
    OWN_REPLY,
)  # fmt: skip
"""The rules that do not apply to the user's function or class."""
