"""Addresses of hosts, and the properties of the links between them."""

from __future__ import annotations

import dataclasses

Address = tuple[str, int]
"""Address of a host, and port."""


@dataclasses.dataclass(slots=True)
class Link:
    """The way from one host to another, in this direction."""

    delay_s: float = 0.001
    spread_s: float = 0.0
    """Up to so much is added by chance, so that datagrams pass one another."""
    loss: float = 0.0
    """Part of the datagrams that is lost by chance, from 0 to 1."""
    is_cut: bool = False
    """Nothing arrives, and the sender does not notice."""
    refuses: bool = False
    """Sending raises an error: the host knows that there is no way."""
    lose: int = 0
    """So many datagrams are lost next."""
    double: int = 0
    """So many datagrams arrive twice, next."""
