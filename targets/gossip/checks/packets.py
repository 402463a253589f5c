"""The check `packets`: an mDNS parser must parse or ignore any datagram without raising."""

from __future__ import annotations

from collections.abc import Callable

Read = Callable[[bytes], object]
"""A function that parses a packet and has no documented errors."""


def check(data: bytes, read: Read) -> None:
    """Parse the packet. Every exception is a crash, because none is documented."""
    read(data)
