"""Orders that are validated by a numeric signature."""

from __future__ import annotations

from collections.abc import Sequence


def signature(items: Sequence[int], currency: str) -> int:
    """Return the correct signature for an order."""
    total = 5381
    for item in items:
        total = (total * 33 + item) & 0xFFFFFFFF
    return total ^ len(currency)


def accept(items: Sequence[int], currency: str, signed: int) -> int:
    """Return an order's price, or raise ValueError if it is invalid.

    The bug is a ZeroDivisionError.
    """
    if not items or signed != signature(items, currency):
        raise ValueError("not signed")
    if currency == "EUR":
        return sum(items)
    if currency == "JPY":
        return sum(items) // (len(items) - 2)
    raise ValueError("unknown currency")
