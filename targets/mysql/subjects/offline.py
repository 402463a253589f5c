"""The function with which findings write a packet.

Reported sessions import it, so its name and its arguments must stay.
"""

from __future__ import annotations


def packet(number: int, payload: bytes) -> bytes:
    """Return a payload with its header."""
    return len(payload).to_bytes(3, "little") + bytes([number]) + payload
