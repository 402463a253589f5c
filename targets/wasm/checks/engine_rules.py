"""The rules for engines, which also run modules. The user's loader is not judged by them."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import Rule, Severity

_MANUAL: Final = "the engine's documentation"

OF_CHECKS: Final = {
    "load": Rule(
        "loads-alike", "Every way of loading gives the same verdict, and keeps its limits.", _MANUAL
    ),
    "differential": Rule(
        "computes",
        "A call gives the specified results, trap and state.",
        "the WebAssembly core specification",
    ),
    "embedding": Rule("embeds", "The host reads and changes exports as documented.", _MANUAL),
    "limits": Rule(
        "keeps-limits",
        "Limits on fuel, memory, tables and time stop a module, and nothing else changes.",
        _MANUAL,
        Severity.RESOURCES,
    ),
}
"""The rule for the violations of each check that name no other."""
