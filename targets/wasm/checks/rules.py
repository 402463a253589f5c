"""The rules for loaders and runtimes."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.contracts import ACCEPTS_VALID_INPUT, REJECTED
from fuzzfarm.targets.toolkit.rules import Rule, Severity

_SPECIFICATION: Final = "the WebAssembly core specification"
_INTERFACE: Final = "the interface of the target"

HEADER: Final = Rule(
    "header",
    "Bytes without the magic number and version 1 are rejected.",
    _SPECIFICATION,
    Severity.LENIENCY,
)
VALIDATES: Final = Rule(
    "validates",
    "An invalid module is rejected, as deeply as the loader validates.",
    _SPECIFICATION,
    Severity.LENIENCY,
    needs=("validates",),
)
ACCEPTS: Final = Rule(
    "accepts",
    "A small valid module is accepted if it uses only declared proposals.",
    _SPECIFICATION,
    needs=("accepts:mvp",),
)
SPELLINGS: Final = Rule(
    "spellings",
    "A custom section, an empty section or a padded size does not make a module invalid.",
    _SPECIFICATION,
)
ENDS: Final = Rule(
    "ends",
    "A loader that returns an iterator comes to an end.",
    _INTERFACE,
    Severity.RESOURCES,
)
REJECTS: Final = Rule(
    "rejects",
    "Each example of a declared kind of flaw is rejected.",
    _SPECIFICATION,
    Severity.LENIENCY,
    needs=("rejects",),
)
EXPOSES: Final = Rule(
    "exposes",
    "The result shows the names, counts and constants that an example was given.",
    _SPECIFICATION,
    needs=("exposes",),
)
DISTINGUISHES: Final = Rule(
    "distinguishes",
    "Examples that differ in one type, flag or mode give different results.",
    _SPECIFICATION,
    needs=("distinguishes",),
)
TIME_LIMIT: Final = Rule(
    "time-limit",
    "A runtime stops a module soon after its time limit.",
    _INTERFACE,
    Severity.RESOURCES,
)
MEMORY_LIMIT: Final = Rule(
    "memory-limit",
    "A runtime gives a module no more memory than its limit, or than the module's own maximum.",
    _INTERFACE,
    Severity.RESOURCES,
)
REPORTS_TRAPS: Final = Rule(
    "reports-traps", "A runtime reports an error for a module that traps or is stopped.", _INTERFACE
)
RECOVERS: Final = Rule(
    "recovers", "A runtime runs a module within the limits, also after a hostile one.", _INTERFACE
)


def count_valid_module(*, is_accepted: bool) -> None:
    """Count the answer to a valid module, because a loader that accepts none is not tested."""
    ACCEPTS_VALID_INPUT.count()
    if not is_accepted:
        ACCEPTS_VALID_INPUT.excuse(REJECTED)
