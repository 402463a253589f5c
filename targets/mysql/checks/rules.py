"""The rules for every packet reader, statement-ID parser and classifier, and for clients."""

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

# The following rules are for the built-in subjects only.
_DB_API: Final = "PEP 249"
_CLIENTS: Final = "the MySQL manual, Security"
STATEMENT_TYPES: Final = Rule(
    "statement-types",
    "A library gives a statement the class of its first word.",
    "the library's documentation",
)
REPLIES: Final = Rule(
    "replies", "A client returns the results that valid packets encode.", _PROTOCOL
)
COMMANDS: Final = Rule(
    "commands", "A client's packets encode what the application has asked for.", _PROTOCOL
)
CHUNKS: Final = Rule("chunks", "A client behaves the same however the stream is split.", _PROTOCOL)
DOCUMENTED_ERRORS: Final = Rule(
    "documented-errors", "A client raises only its own errors for malformed packets.", _DB_API
)
CLIENT_MEMORY: Final = Rule(
    "client-memory",
    "A client's memory is proportional to the bytes that it receives.",
    "the resource bounds of this target",
    Severity.RESOURCES,
)
ONE_LITERAL: Final = Rule(
    "one-literal",
    "A client writes a text as exactly one literal with its value.",
    "CWE-89",
    Severity.SECURITY,
)
PARAMETERS: Final = Rule(
    "parameters",
    "A client sends the application's query with the values of its parameters.",
    _DB_API,
)
SECRETS: Final = Rule(
    "secrets",
    "A server obtains no private file, and no clear-text password without TLS.",
    _CLIENTS,
    Severity.SECURITY,
)
OWN_ANSWER: Final = Rule(
    "own-answer", "A query never gets the answer to an earlier one.", _PROTOCOL, Severity.SECURITY
)
OF_OTHERS: Final = (
    STATEMENT_TYPES, REPLIES, COMMANDS, CHUNKS, DOCUMENTED_ERRORS, CLIENT_MEMORY, ONE_LITERAL,
    PARAMETERS, SECRETS, OWN_ANSWER,
)  # fmt: skip
"""The rules that do not apply to the user's function or class."""
