"""The check `packets`: a reader, a statement-ID parser and a classifier get the same stream."""

from __future__ import annotations

from fuzzfarm.targets.mysql.checks import labels, reading, statement_ids
from fuzzfarm.targets.mysql.inputs import framing, wide_statements
from fuzzfarm.targets.mysql.inputs.dialog import HEADER_BYTES
from fuzzfarm.targets.mysql.inputs.framing import PREPARE, QUERY
from fuzzfarm.targets.mysql.interface import CLIENT, Parts
from fuzzfarm.targets.toolkit import remarks


def check(data: bytes, parts: Parts) -> None:
    """Raise Violation if a part gives a wrong answer for an input."""
    if parts.converse is not None:
        remarks.untested(f'the subject is a client: declare shape = "{CLIENT}"')
    if parts.read_packets is not None:
        reading.require(data, parts)
    if parts.statement_id is None and parts.label is None:
        return
    payloads = payloads_of(data)
    kind = wide_statements.kind_in(payloads)
    for index, payload in enumerate(payloads):
        if parts.statement_id is not None:
            statement_ids.require(payload, parts)
        if parts.label is not None and (text := statement_in(payload)) is not None:
            labels.require(text, parts, None if index else kind)


def payloads_of(data: bytes) -> list[bytes]:
    """Return the payloads of an input, of which the last may be truncated."""
    packets, rest = framing.split(framing.wire(data, grows_large=False))
    payloads = [packet.payload for packet in packets]
    if len(rest) > HEADER_BYTES:
        payloads.append(rest[HEADER_BYTES:])
    return payloads


def statement_in(payload: bytes) -> str | None:
    """Return the text that a classifier gets for a command, or None if that has no statement."""
    if not payload or payload[0] not in (QUERY, PREPARE):
        return None
    return payload[1 : reading.MODEST_BYTES].decode("utf-8", "replace")
