"""Writes packets as Python."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.mysql.inputs import framing
from fuzzfarm.targets.mysql.inputs.framing import NUMBERS
from fuzzfarm.targets.toolkit.literals import MOST_SEARCHED, literal

MOST_LINES: Final = 8
"""The number of packets beyond which a stream is written on one line."""
_LEAST_REPEATS: Final = 64
_PERIODS: Final = (1, 25)
"""The lengths of the patterns with which payloads are padded."""


def of_bytes(data: bytes) -> str:
    """Return an expression for bytes. Unlike `literal`, it also shortens 16 MiB of padding.

    >>> print(of_bytes(b"?" + b"a" * (1 << 24) + b"!"))
    b"?" + b"a" * 16777216 + b"!"
    """
    if len(data) <= MOST_SEARCHED:
        return literal(data)
    middle = len(data) // 2
    for period in _PERIODS:
        unit = data[middle : middle + period]
        start = data.find(unit * _LEAST_REPEATS)
        count = (data.rfind(unit * _LEAST_REPEATS) - start) // period + _LEAST_REPEATS
        end = start + count * period
        if start >= 0 and data[start:end] == unit * count:
            head = [literal(data[:start])] if start else []
            tail = [literal(data[end:])] if data[end:] else []
            return " + ".join([*head, f"{literal(unit)} * {count}", *tail])
    return literal(data)


def of_packets(stream: bytes) -> list[str]:
    """Return the expressions for the parts of a stream, which use `offline.packet`."""
    packets, rest = framing.split(stream)
    first = packets[0].number if packets else 0
    written = {packet.payload: of_bytes(packet.payload) for packet in packets}
    terms = [f"packet({packet.number}, {written[packet.payload]})" for packet in packets]
    if len(packets) > MOST_LINES:
        payload = packets[0].payload
        if packets == [(n % NUMBERS, payload) for n in range(first, first + len(packets))]:
            each = f"packet(n % {NUMBERS}, {written[payload]})"
            terms = [f'b"".join({each} for n in range({first}, {first + len(packets)}))']
        terms = [" + ".join(terms)]
    if rest or not terms:
        terms.append(of_bytes(rest))
    return terms
