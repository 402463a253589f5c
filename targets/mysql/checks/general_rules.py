"""The rules for every packet reader, statement-ID parser and classifier, whatever it returns."""

from __future__ import annotations

import re
import zlib
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.mysql.checks import rules
from fuzzfarm.targets.mysql.inputs.commands import AFTER_ID, PREPARE, QUERY
from fuzzfarm.targets.mysql.inputs.dialog import HEADER_BYTES, MAX_PAYLOAD
from fuzzfarm.targets.mysql.interface import Features, Parts
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.toolkit.results import Reading, cause_in
from fuzzfarm.targets.toolkit.rules import depends_on
from fuzzfarm.targets.toolkit.values import scalars

MODEST_BYTES: Final = 4096
"""The size of a payload that a reader must accept if it declares no limit."""
_BOUNDARY: Final = "packets: the reader finds the wrong end of a packet"
"""The one crash key for the several ways in which a misread length shows."""
_ERROR: Final = b"\xff"
_LEADING: Final = r"(?:\s|/\*\s[\w\x20]*\*/|(?:#|--\x20)[\w\x20]*\n)*"
_WRITES: Final = (
    r"insert into t|replace into t|update t set|delete from t|create table t|alter table t"
    r"|drop table t|truncate table t"
)
_WRITE: Final = rf"{_LEADING}(?:with w as \(select 1\) )?(?:{_WRITES})(?: |\Z)"
_READ: Final = (
    r"select (?:[0-9]+|(?:\*|[a-z](?:, [a-z])*) from [a-z](?: where [a-z] = (?:[0-9]+|'[a-z]'))?)"
)
_LOCK: Final = r" (?:for update|for share|lock in share mode)(?:;|\Z)"


def _pattern(text: str) -> re.Pattern[str]:
    """Compile a pattern in which a space stands for any whitespace."""
    return re.compile(text.replace(" ", r"[ \t\r\n]+"), re.IGNORECASE | re.ASCII)


_IS_READ: Final = re.compile(rf" *{_READ}", re.IGNORECASE | re.ASCII)
_IS_WRITE: Final = _pattern(_WRITE)
_LOCKS: Final = _pattern(rf"{_LEADING}{_READ}{_LOCK}")
_THEN_WRITES: Final = _pattern(rf"{_READ}; (?:{_WRITES})")
_IS_PLAIN: Final = re.compile(
    r"(?i)(?:select|insert|update|delete|show|begin|start|commit|rollback)\b[a-z0-9 *,=()]*",
    re.ASCII,
)


class _Packet(NamedTuple):
    number: int
    payload: bytes


def require(stream: bytes, parts: Parts) -> None:
    """Raise Violation if a part gives a wrong answer for a stream of commands."""
    packets, rest = _split(stream)
    if parts.read_packets is not None:
        for chunks in _cuttings(stream):
            note("sent", chunks)
            with rules.PACKETS:
                _require_packets(packets, rest, parts.read_packets(chunks), parts)
    for payload in (*(packet.payload for packet in packets), *filter(None, [rest[HEADER_BYTES:]])):
        if parts.statement_id is not None:
            with rules.STATEMENT_ID:
                _require_id(payload, parts)
        if parts.label is not None and payload[:1] in (bytes([QUERY]), bytes([PREPARE])):
            with rules.READS:
                _require_label(payload[1:MODEST_BYTES].decode("utf-8", "replace"), parts)


def _split(stream: bytes) -> tuple[list[_Packet], bytes]:
    """Return the complete packets of a stream, and the bytes after them."""
    packets, start = [], 0
    while len(stream) - start >= HEADER_BYTES:
        end = start + HEADER_BYTES + int.from_bytes(stream[start : start + 3], "little")
        if end > len(stream):
            break
        packets.append(_Packet(stream[start + 3], stream[start + HEADER_BYTES : end]))
        start = end
    return packets, stream[start:]


def messages(stream: bytes) -> list[bytes]:
    """Split a stream into its packets and its rest."""
    packets, rest = _split(stream)
    whole = [
        len(it.payload).to_bytes(3, "little") + bytes([it.number]) + it.payload for it in packets
    ]
    return [*whole, rest] if rest else whole


def _cuttings(stream: bytes) -> Iterator[list[bytes]]:
    """Yield the stream in one piece, and in chunks whose size depends on its content."""
    yield [stream]
    size = max(1 + zlib.crc32(stream[:64]) % 7, len(stream) // 40)
    if size < len(stream) < MAX_PAYLOAD:
        yield [stream[start : start + size] for start in range(0, len(stream), size)]


def _require_packets(packets: list[_Packet], rest: bytes, reading: Reading, parts: Parts) -> None:
    values, owed = reading.values, _joined(packets, reading, parts.features)
    if any(0 < parts.features.max_payload_bytes < len(packet.payload) for packet in owed):
        rules.MAX_PAYLOAD_BYTES.count()
    for index, (packet, value) in enumerate(zip(owed, values, strict=False)):
        if not packet.payload:
            return  # some readers skip it
        if 0 < parts.features.max_payload_bytes < len(packet.payload):
            raise rules.MAX_PAYLOAD_BYTES.broken(
                Violation("packets: the reader returns a payload beyond max-payload-bytes")
            )
        _require_content(index, packet, value, parts)
    if len(values) > len(owed):
        raise Violation(
            "packets: the reader returns a packet that has not arrived completely",
            f"the stream has {len(owed)} complete ones",
            key=_BOUNDARY,
            actual=values[len(owed)],
        )
    if not _must_accept(packets, rest, parts.features):
        rules.PACKETS.excuse("may-reject")
        return
    if any(len(packet.payload) > MODEST_BYTES for packet in owed[len(values) :]):
        depends_on("max-payload-bytes", "joins")
    if reading.rejection is not None:
        raise Violation(
            "packets: the reader rejects valid packets",
            reading.rejection,
            key=f"packets: the reader rejects valid packets: {cause_in(reading.rejection)}",
        )
    if len(values) < len(owed):
        raise Violation(
            "packets: the reader loses a complete packet",
            key=_BOUNDARY,
            expected=len(owed),
            actual=len(values),
        )


def _joined(packets: list[_Packet], reading: Reading, features: Features) -> list[_Packet]:
    """Return the packets as the reader must return them: continued ones joined, if it does that."""
    index = next((at for at, it in enumerate(packets) if len(it.payload) == MAX_PAYLOAD), None)
    if index is None:
        return packets
    if not 0 < features.max_payload_bytes <= MAX_PAYLOAD:
        depends_on("joins")
    is_apart = packets[index].payload in scalars(reading.values[index : index + 1])
    if is_apart and not features.joins:
        return packets
    joined, pieces = [], []
    for packet in packets:
        pieces.append(packet.payload)
        if len(packet.payload) < MAX_PAYLOAD:
            joined.append(_Packet(packet.number, b"".join(pieces)))
            pieces = []
    return joined


def _require_content(index: int, packet: _Packet, value: object, parts: Parts) -> None:
    found = scalars(value)
    # A reader may keep the header, or return the command byte on its own.
    forms = (packet.payload, *([packet.payload[1:]] if packet.payload[0] in found else []))
    has_payload = any(
        item in forms or (len(packet.payload) < MAX_PAYLOAD and item[HEADER_BYTES:] == forms[0])
        for item in found
        if isinstance(item, bytes)
    )
    if not has_payload:
        raise Violation(
            "packets: the reader returns a wrong payload",
            f"packet {index} has {len(packet.payload):,} bytes",
            key=_BOUNDARY,
            expected=packet.payload[:200],
            actual=value,
        )
    if not parts.has_numbers or len(packet.payload) >= MAX_PAYLOAD:
        return
    with rules.SEQUENCE_NUMBERS:
        if packet.number not in found:
            raise Violation(
                "packets: the reader returns a wrong sequence number",
                expected=packet.number,
                actual=value,
            )


def _must_accept(packets: list[_Packet], rest: bytes, features: Features) -> bool:
    """Return whether no limit, sequence number or error packet gives a reason to reject."""
    limit = features.max_payload_bytes or (1 << 30 if features.joins else MODEST_BYTES)
    if sum(len(it.payload) for it in packets if len(it.payload) == MAX_PAYLOAD) >= limit:
        return False
    if rest:  # the error for a truncated packet may take the earlier ones with it
        return False
    return all(
        0 < len(packet.payload) <= limit and packet.number == index % 256
        for index, packet in enumerate(packets)
    ) and not any(packet.payload.startswith(_ERROR) for packet in packets)


def _require_id(payload: bytes, parts: Parts) -> None:
    assert parts.statement_id is not None
    note("payload", payload)
    found = parts.statement_id(payload)
    if not payload or payload[0] not in AFTER_ID:
        return
    expected = int.from_bytes(payload[1:5], "little") if len(payload) >= 5 else None
    if found is None and expected is not None:
        # It may not know this command, or may demand the rest of it.
        is_known = parts.statement_id(payload[:1] + b"\1\0\0\0" + payload[5:]) is not None
        found = None if is_known and expected else expected
    if found != expected:
        raise Violation(
            "packets: a statement ID is read incorrectly",
            f"in {payload[:12]!r}",
            expected=expected,
            actual=found,
            key="packets: number of a statement",
        )


def _require_label(statement: str, parts: Parts) -> None:
    """Raise Violation if a write counts as a read, or a plain read as anything else."""
    assert parts.label is not None
    note("statement", statement)
    label, features = parts.label(statement), parts.features
    for rule, what, pattern, is_owed in (
        (rules.WRITES, "a write", _IS_WRITE, True),
        (rules.LOCKS, "a SELECT that locks rows", _LOCKS, features.locks),
        (
            rules.MULTI_STATEMENTS,
            "a query whose second statement writes",
            _THEN_WRITES,
            features.multi_statements,
        ),
    ):
        if is_owed and pattern.match(statement):
            with rule:
                if label == parts.read_label:
                    raise Violation(f"classify: {what} counts as a read", shown(statement))
    if label != parts.read_label and _IS_READ.fullmatch(statement):
        raise Violation(
            "classify: a plain SELECT counts as no read", shown(statement), actual=label
        )
    if _IS_PLAIN.fullmatch(statement) and not _IS_READ.fullmatch(statement.upper()):
        upper = parts.label(statement.upper())
        if upper != label:
            raise Violation(
                "classify: the class depends on the case of a keyword",
                f"{statement!r} and {statement.upper()!r}",
                expected=upper,
                actual=label,
            )
