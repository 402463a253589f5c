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
INVOKES: Final = Rule(
    "invokes", "A call succeeds exactly if an enabled function runs to its end.", _INTERFACE
)
STATUSES: Final = Rule("statuses", "The HTTP status names the outcome of a call.", _INTERFACE)
LIMITS: Final = Rule(
    "limits", "Each function has its own limits on time and memory.", _INTERFACE, Severity.RESOURCES
)
PAYLOADS: Final = Rule("payloads", "A function gets the payload of its own call.", _INTERFACE)
LOGS: Final = Rule(
    "logs", "Each call leaves one record, and its lines in the log of its function.", _INTERFACE
)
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
