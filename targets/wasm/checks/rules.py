"""The rules for every loader of modules."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.contracts import ACCEPTS_VALID_INPUT, REJECTED
from fuzzfarm.targets.toolkit.rules import Rule, Severity

_SPECIFICATION: Final = "the WebAssembly core specification"

HEADER: Final = Rule(
    "header", "Bytes without the magic header are rejected.", _SPECIFICATION, Severity.LENIENCY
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
    "spellings", "A custom section or a padded size does not make a module invalid.", _SPECIFICATION
)


def count_valid_module(*, is_accepted: bool) -> None:
    """Count the answer to a valid module, because a loader that accepts none is not tested."""
    ACCEPTS_VALID_INPUT.count()
    if not is_accepted:
        ACCEPTS_VALID_INPUT.excuse(REJECTED)
