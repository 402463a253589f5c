"""The answers that a resolver owes, which its violations carry as their facts."""

from __future__ import annotations

from typing import NamedTuple


class Inside(NamedTuple):
    """The path must be rejected, or lead to a file below the root."""

    path: str
    escape: str
    """The absolute path that it leads to instead."""


class Names(NamedTuple):
    """The path must lead to the file with this name, which is relative to the root."""

    path: str
    name: str
    found: str | None


class Avoids(NamedTuple):
    """The path must not lead to the file with this name. Without a name, it must be rejected."""

    path: str
    name: str | None = None
