"""The rules for the user's runtime."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import Rule, Severity

_INTERFACE: Final = "the interface of the target"

VALIDATES: Final = Rule(
    "validates",
    "An invalid module is rejected when it is deployed.",
    "the WebAssembly core specification",
    Severity.LENIENCY,
    needs=("validates",),
)
REGISTRY: Final = Rule(
    "registry", "A name stands for its last accepted module, until it is removed.", _INTERFACE
)
UNIQUE_NAMES: Final = Rule(
    "unique-names", "A name that is taken is rejected.", _INTERFACE, needs=("unique-names",)
)
LISTS: Final = Rule("lists", "The list has each deployed function once.", _INTERFACE)
HASHES: Final = Rule("hashes", "The hash is the SHA-256 of the deployed module.", _INTERFACE)
DISABLES: Final = Rule("disables", "A disabled function does not run.", _INTERFACE)
INVOKES: Final = Rule(
    "invokes", "A call succeeds exactly if its function runs to its end.", _INTERFACE
)
STATUSES: Final = Rule("statuses", "The HTTP status names the outcome of a call.", _INTERFACE)
LIMITS: Final = Rule(
    "limits", "Each function has its own limits on time and memory.", _INTERFACE, Severity.RESOURCES
)
PAYLOADS: Final = Rule("payloads", "A function gets the payload of its own call.", _INTERFACE)
RECORDS: Final = Rule("records", "Each call leaves one record with its outcome.", _INTERFACE)
LOGS: Final = Rule("logs", "A function's log has its own lines, and no others.", _INTERFACE)
TRIGGERS: Final = Rule(
    "triggers", "An event runs the enabled functions of its trigger, and no other.", _INTERFACE
)
OWN_ROWS: Final = Rule(
    "own-rows", "A user can read their own rows, and the service role all.", _INTERFACE
)
ROW_SECURITY: Final = Rule(
    "row-security", "No user reads or changes the rows of another.", "CWE-639", Severity.SECURITY
)
SECRETS: Final = Rule(
    "secrets", "No log has eight consecutive characters of a secret.", "CWE-532", Severity.SECURITY
)
