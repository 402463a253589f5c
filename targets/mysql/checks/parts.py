"""Passes a stream of packets to a subject's reader, statement-ID parser and classifier."""

from __future__ import annotations

from fuzzfarm.targets.mysql.checks import labels, reading, statement_ids
from fuzzfarm.targets.mysql.inputs import framing
from fuzzfarm.targets.mysql.inputs.dialog import HEADER_BYTES
from fuzzfarm.targets.mysql.inputs.framing import PREPARE, QUERY
from fuzzfarm.targets.mysql.interface import Parts


def require(data: bytes, parts: Parts) -> None:
    """Raise Violation if a part gives a wrong answer for an input."""
    if parts.read_packets is not None:
        reading.require(data, parts)
    if parts.statement_id is None and parts.label is None:
        return
    packets, rest = framing.split(framing.wire(data))
    payloads = [packet.payload for packet in packets]
    if len(rest) > HEADER_BYTES:
        payloads.append(rest[HEADER_BYTES:])
    for payload in payloads:
        if parts.statement_id is not None:
            statement_ids.require(payload, parts)
        if parts.label is not None and payload and payload[0] in (QUERY, PREPARE):
            labels.require(payload[1 : reading.MODEST_BYTES].decode("utf-8", "replace"), parts)
