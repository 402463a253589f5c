"""The rules for every packet reader, statement-ID parser, classifier and client."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import DECLARED, Rule, Severity

_PROTOCOL: Final = "the MySQL client/server protocol"
_MANUAL: Final = "the MySQL manual, SQL Statements"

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
    DECLARED,
    Severity.RESOURCES,
    needs=("max-payload-bytes",),
)
BOUNDED_MEMORY: Final = Rule(
    "bounded-memory",
    "No memory is reserved for bytes that have not arrived.",
    DECLARED,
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
    "A statement that writes, calls a procedure or administers the server is not a read, "
    "in any form.",
    _MANUAL,
    Severity.SECURITY,
)
READS: Final = Rule(
    "reads", "A plain SELECT is a read, in any case and with any whitespace.", _MANUAL
)
CASE: Final = Rule(
    "case", "No class depends on the case of a keyword.", "the MySQL manual, Entering Queries"
)
LOCKS: Final = Rule("locks", "A SELECT that locks rows is not a read.", _MANUAL, needs=("locks",))
MULTI_STATEMENTS: Final = Rule(
    "multi-statements",
    "A query whose second statement writes is not a read.",
    _MANUAL,
    Severity.SECURITY,
    needs=("multi-statements",),
)
DECLARED_READS: Final = Rule(
    "declared-reads", "A statement of a declared kind is a read.", DECLARED, needs=("reads",)
)
DECLARED_NON_READS: Final = Rule(
    "declared-non-reads",
    "A statement of a declared kind is not a read.",
    DECLARED,
    needs=("non-reads",),
)
IGNORES: Final = Rule(
    "ignores", "A read stays one in the declared forms.", _MANUAL, needs=("ignores",)
)
SEES_THROUGH: Final = Rule(
    "sees-through",
    "The declared forms hide no lock, second write, `INTO OUTFILE` or `SET GLOBAL`.",
    _MANUAL,
    Severity.SECURITY,
    needs=("sees-through",),
)
DISTRUSTS: Final = Rule(
    "distrusts", "A SELECT in a declared form is not a read.", DECLARED, needs=("distrusts",)
)
DISTINGUISHES: Final = Rule(
    "distinguishes",
    "A statement with a declared first word has another label than an unknown one.",
    DECLARED,
    needs=("distinguishes",),
)
DOCUMENTED_ERRORS: Final = Rule(
    "documented-errors", "A client raises only its own errors, whatever a server sends.", "PEP 249"
)
SECRETS: Final = Rule(
    "secrets",
    "A server obtains no local file, and no clear-text password without TLS.",
    "the MySQL manual, Security",
    Severity.SECURITY,
)
