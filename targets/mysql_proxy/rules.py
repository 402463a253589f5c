"""The rules that a finding cites. Findings with the same rule and the same cause form a group."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import Rule

TRANSPARENT: Final = Rule(
    "transparent",
    "Each client gets the replies of a direct connection, whatever other clients do.",
    "the MySQL client/server protocol",
)
ROUTING: Final = Rule(
    "routing",
    "Writes, transactions and the reads soon after a write use the primary, and others a replica.",
    "the setting sticky_seconds",
)
POOL: Final = Rule(
    "pool", "A pool keeps to its limit, and resets a used connection.", "the setting connections"
)
COUNTS: Final = Rule(
    "counts",
    "Statistics count each statement once, and keep to their limit.",
    "the table scenarios.statistics",
)
