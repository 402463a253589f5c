"""The rules for every packet reader, statement-ID parser and classifier."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import Rule, Severity

_PROTOCOL: Final = "the MySQL client/server protocol"
_MANUAL: Final = "the MySQL manual, SQL Statements"
_DECLARED: Final = "the subject's declaration"

PACKETS: Final = Rule(
    "packets",
    "Each complete, valid packet is returned with its payload, and nothing else is.",
    _PROTOCOL,
)
SEQUENCE_NUMBERS: Final = Rule(
    "sequence-numbers",
    "A packet is returned with its sequence number.",
    _PROTOCOL,
    needs=("sequence-numbers",),
)
MAX_PAYLOAD_BYTES: Final = Rule(
    "max-payload-bytes",
    "A payload that is too long is not returned.",
    _DECLARED,
    Severity.RESOURCES,
    needs=("max-payload-bytes",),
)
STATEMENT_ID: Final = Rule(
    "statement-id",
    "A statement ID is the four bytes after the command, in little-endian order.",
    _PROTOCOL,
)
WRITES: Final = Rule("writes", "A statement that writes is no read.", _MANUAL)
READS: Final = Rule(
    "reads", "A plain SELECT is a read, and no class depends on the case of a keyword.", _MANUAL
)
LOCKS: Final = Rule("locks", "A SELECT that locks rows is no read.", _MANUAL, needs=("locks",))
MULTI_STATEMENTS: Final = Rule(
    "multi-statements",
    "A query whose second statement writes is no read.",
    _MANUAL,
    needs=("multi-statements",),
)
