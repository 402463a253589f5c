"""The settings of the reference proxy."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable
from typing import Literal

from fuzzfarm.targets.mysql_proxy.line import Address, Login


@dataclasses.dataclass(frozen=True, slots=True)
class Settings:
    """The servers' addresses and the options for pooling and routing."""

    primary: Address
    login: Login
    replicas: tuple[Address, ...] = ()
    max_connections: int = 20
    """The maximum number of connections to each server."""
    reset: Literal["smart", "always"] = "smart"
    """The policy for resetting a connection between clients; `smart` skips the reset if it was only
    used for reads.
    """
    sticky_s: float = 2.0
    """The number of seconds after a client's write during which its reads go to the primary."""
    pool_timeout_s: float | None = 5.0
    """The number of seconds that a command waits for a connection, or None for no limit."""
    idle_s: float = 300.0
    lifetime_s: float = 1800.0
    """The idle time and the age in seconds after which a connection is not reused."""
    clock: Callable[[], float] = time.monotonic
