"""Addresses of hosts, and the properties of the links between them."""

from __future__ import annotations

import dataclasses

Address = tuple[str, int]
"""A host's IP address and a port."""


@dataclasses.dataclass(slots=True)
class Link:
    """The properties of the network path from one host to another, in one direction."""

    delay_s: float = 0.001
    spread_s: float = 0.0
    """The maximum random delay that is added to `delay_s`, so that datagrams can be reordered."""
    loss: float = 0.0
    """The probability that a datagram is lost, from 0 to 1."""
    is_cut: bool = False
    """Whether the link silently drops all traffic."""
    refuses: bool = False
    """Whether sending fails at once with "Network is unreachable"."""
    lose: int = 0
    """The number of upcoming datagrams to drop."""
    double: int = 0
    """The number of upcoming datagrams to deliver twice."""
