"""The answers that a resolver owes, which its violations carry."""

from __future__ import annotations

import dataclasses

from fuzzfarm.targets.toolkit.owed import Owed


@dataclasses.dataclass(frozen=True)
class Inside(Owed):
    """The path must be rejected, or lead to a file below the root."""

    path: str
    escape: str
    """The absolute path that it leads to instead."""


@dataclasses.dataclass(frozen=True)
class Names(Owed):
    """The path must lead to the file with this name, which is relative to the root."""

    path: str
    name: str
    found: str | None


@dataclasses.dataclass(frozen=True)
class Avoids(Owed):
    """The path must not lead to the file with this name. Without a name, it must be rejected."""

    path: str
    name: str | None = None
    found: str | None = None
    """The file that it leads to instead of being rejected."""
