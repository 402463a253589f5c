"""Settings of the reference server: limits, eviction, compression, tenants."""

from __future__ import annotations

import dataclasses
from typing import Literal

Eviction = Literal["noeviction", "allkeys-lru", "volatile-lru", "allkeys-random"]
Compression = Literal["none", "gzip", "zstd", "brotli"]


@dataclasses.dataclass(frozen=True, slots=True)
class ReferenceSettings:
    """The settings of one server. The limits apply to each tenant's store separately."""

    memory_bytes: int = 256 << 20
    """The memory limit for keys and values in bytes, or 0 for no limit."""
    eviction: Eviction = "noeviction"
    compression: Compression = "none"
    compress_from_bytes: int = 1024
    reap_ms: int = 100
    """The interval between two passes that remove expired keys, in milliseconds."""
    password: str = ""
    """The password for AUTH, or empty for none.

    With tenants, their passwords are derived from it.
    """
    tenants: bool = False
    """Whether `AUTH HOST PASSWORD` selects a separate store for each host."""


# Stored test cases import the class by its former name, and their digests contain that name.
Settings = ReferenceSettings
ReferenceSettings.__qualname__ = "Settings"
