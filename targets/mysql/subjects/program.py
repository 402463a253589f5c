"""The operations through which a program offers its parsers. Each is a subject of its own."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.program.operations import Interface, Kind, Operation

READ_PACKET: Final = Operation(
    "read_packet",
    {"data": Kind.BYTES},
    "Return a list of the first packet and the number of its bytes, or null if it is incomplete. "
    "A packet is its payload, or a list of its sequence number and its payload.",
)
STATEMENT_ID: Final = Operation(
    "statement_id",
    {"payload": Kind.BYTES},
    "Return the statement ID in a payload that begins with its command byte, or null.",
)
CLASSIFY: Final = Operation(
    "classify",
    {"sql": Kind.TEXT},
    "Return one value for all statements that only read, and any other for the rest.",
)


INTERFACES: Final = (
    Interface([READ_PACKET]),
    Interface([STATEMENT_ID]),
    Interface([CLASSIFY]),
)
