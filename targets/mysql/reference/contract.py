"""Checks the reference's low-level parsing functions against the contract."""

from __future__ import annotations

from fuzzfarm.targets.mysql.reference import handshake, packets
from fuzzfarm.targets.toolkit.oracles import Violation

_WIDTHS = {0xFC: 2, 0xFD: 3, 0xFE: 8}
_number = int.from_bytes  # Python would bind the class method again on every call


def require(data: bytes) -> None:
    """Raise Violation if a parsing function returns a wrong result for `data` or a suffix of it."""
    for payload in (data, data[4:], data[8:]):
        _statement(payload)
        _integer(payload)
        _error_text(payload)
        try:
            handshake.parse_greeting(payload)
        except packets.ProtocolError:
            continue


def _statement(payload: bytes) -> None:
    expected = None if len(payload) < 5 else _number(payload[1:5], "little")
    if packets.parse_stmt_id(payload) != expected:
        found = packets.parse_stmt_id(payload)
        raise Violation(
            "packets: a statement ID is read incorrectly",
            f"in {payload[:8]!r}",
            expected=expected,
            actual=found,
            key="packets: number of a statement",
        )


def _integer(payload: bytes) -> None:
    expected = None
    if payload and payload[0] < 0xFC:
        expected = (payload[0] if payload[0] != 0xFB else 0, 1)
    elif payload and payload[0] != 0xFF and len(payload) > _WIDTHS[payload[0]]:
        width = _WIDTHS[payload[0]]
        expected = _number(payload[1 : 1 + width], "little"), 1 + width
    found = packets.read_integer(payload, 0)
    if found != expected:
        raise Violation(
            "packets: a length-encoded integer is read incorrectly",
            f"value and end in {payload[:10]!r}",
            expected=expected,
            actual=found,
            key="packets: length-encoded integer",
        )
    if found is not None:
        written = packets.write_integer(found[0])
        if packets.read_integer(written, 0) != (found[0], len(written)):
            raise Violation(
                "packets: a length-encoded integer does not survive writing and reading",
                f"it is written as {written!r}",
                expected=(found[0], len(written)),
                actual=packets.read_integer(written, 0),
                key="packets: length-encoded integer as written",
            )


def _error_text(payload: bytes) -> None:
    short = len(payload) < 9
    expected = "(empty error)" if short else payload[9:].decode("utf-8", "replace")
    if packets.error_text(payload) != expected:
        raise Violation(
            "packets: the message of an error is read incorrectly",
            f"in {payload[:12]!r}",
            expected=expected,
            actual=packets.error_text(payload),
            key="packets: text of an error",
        )
