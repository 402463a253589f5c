"""A bug guarded by nested conditions on four integers."""

from __future__ import annotations


def open_valve(key: int, pressure: int, turns: int, seal: int) -> None:
    """Raise AssertionError if all four numbers fit.

    The later numbers depend on the earlier ones.
    """
    if key != 90_210:
        return
    if pressure - 3 * key != 17:
        return
    if not key < turns < key + 50:
        return
    if turns % 7 == 3:
        assert seal != pressure ^ 0x5EA1, "the valve opened"
