"""Reads an input as one header field, `Name: value`, and represents parsed fields as plain data."""

from __future__ import annotations

Items = tuple[tuple[str, object], ...]
"""A parsed field as a sequence of (kind, value) items."""


def split(data: bytes) -> tuple[str, str]:
    """Return the lower-case name and the value, both decoded as Latin-1, as in WSGI."""
    name, _, value = data.partition(b":")
    return name.strip(b" ").lower().decode("latin-1"), value.strip(b" ").decode("latin-1")


def pairs(kind: str, found: list[tuple[str, str]]) -> Items:
    """Convert (name, value) pairs of the given kind to items."""
    return tuple(
        item for name, text in found for item in ((kind, name), (f"value of a {kind}", text))
    )
