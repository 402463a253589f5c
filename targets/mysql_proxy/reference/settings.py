"""The settings of the reference proxy."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable
from typing import Literal

from fuzzfarm.targets.mysql_proxy.line import Address, Login


@dataclasses.dataclass(frozen=True, slots=True)
class Settings:
    """Servers, and how connections to them are used."""

    primary: Address
    login: Login
    replicas: tuple[Address, ...] = ()
    max_connections: int = 20
    """Number of connections to each server, at most."""
    reset: Literal["smart", "always"] = "smart"
    """When a connection is reset for another client; `smart`: unless it has only read."""
    sticky_s: float = 2.0
    """Seconds after a write of a client in which its reads go to the primary."""
    pool_timeout_s: float | None = 5.0
    """Seconds that a command waits for a connection; None: without a limit."""
    idle_s: float = 300.0
    lifetime_s: float = 1800.0
    """Seconds of rest, and of age, after which a connection is not given out again."""
    clock: Callable[[], float] = time.monotonic
