"""The operations through which a program offers its parsers. Each is a subject of its own."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.program.operations import Interface, Kind, Operation
from fuzzfarm.targets.toolkit.program.stand_ins import Remote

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


def read_packet(remote: Remote, data: bytes) -> object:
    """Return the first packet with its size, or None."""
    return remote(data)


def statement_id(remote: Remote, payload: bytes) -> object:
    """Return the ID, or None."""
    return remote(payload)


def classify(remote: Remote, sql: str) -> object:
    """Return the program's label."""
    return remote(sql)


INTERFACES: Final = (
    Interface([READ_PACKET], read_packet),
    Interface([STATEMENT_ID], statement_id),
    Interface([CLASSIFY], classify),
)
