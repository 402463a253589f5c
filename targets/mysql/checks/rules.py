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
BOUNDED_MEMORY: Final = Rule(
    "bounded-memory",
    "No memory is reserved for bytes that have not arrived.",
    _DECLARED,
    Severity.RESOURCES,
    needs=("bounded-memory",),
)
REJECTS: Final = Rule(
    "rejects",
    "A packet with a declared flaw gives no result.",
    _PROTOCOL,
    Severity.LENIENCY,
    needs=("rejects",),
)
STATEMENT_ID: Final = Rule(
    "statement-id",
    "A statement ID is the four bytes after the command, in little-endian order.",
    _PROTOCOL,
)
WRITES: Final = Rule(
    "writes",
    "A statement that writes, calls stored code or administers the server is no read, in any form.",
    _MANUAL,
)
READS: Final = Rule(
    "reads", "A plain SELECT is a read, in any case and with any whitespace.", _MANUAL
)
CASE: Final = Rule("case", "No class depends on the case of a keyword.", _MANUAL)
LOCKS: Final = Rule("locks", "A SELECT that locks rows is no read.", _MANUAL, needs=("locks",))
MULTI_STATEMENTS: Final = Rule(
    "multi-statements",
    "A query whose second statement writes is no read.",
    _MANUAL,
    needs=("multi-statements",),
)
DECLARED_READS: Final = Rule(
    "declared-reads", "A statement of a declared kind is a read.", _DECLARED, needs=("reads",)
)
DECLARED_NON_READS: Final = Rule(
    "declared-non-reads",
    "A statement of a declared kind is no read.",
    _DECLARED,
    needs=("non-reads",),
)
IGNORES: Final = Rule(
    "ignores", "A read stays one in the declared forms.", _MANUAL, needs=("ignores",)
)
SEES_THROUGH: Final = Rule(
    "sees-through",
    "The declared forms hide no lock, second write, `INTO OUTFILE` or `SET GLOBAL`.",
    _MANUAL,
    needs=("sees-through",),
)
DISTRUSTS: Final = Rule(
    "distrusts", "A SELECT in a declared form is no read.", _DECLARED, needs=("distrusts",)
)
DISTINGUISHES: Final = Rule(
    "distinguishes",
    "A statement with a declared first word has another label than an unknown one.",
    _DECLARED,
    needs=("distinguishes",),
)
