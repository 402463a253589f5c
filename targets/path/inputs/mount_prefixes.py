"""The mount prefixes of this process's server, which the grammar requests most often."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

USUAL: Final = (
    b"",
    b"/static",
    b"/assets",
    b"/files",
    b"/media",
    b"/public",
    b"/images",
    b"/img",
    b"/css",
    b"/js",
    b"/uploads",
    b"/downloads",
    b"/docs",
)
"""The prefixes that are tried on a user's server if its settings name none."""

_prefixes: tuple[bytes, ...] = ()


def prefixes() -> tuple[bytes, ...]:
    """Return the most recently announced prefixes. They are empty before a server is created."""
    return _prefixes


def announce(mounts: Iterable[bytes]) -> None:
    """Record the mount prefixes of a server."""
    # A process has one server, and grammars take no such parameter.
    global _prefixes  # noqa: PLW0603 - see above
    _prefixes = tuple(mounts)
