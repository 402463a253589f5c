"""Parses the input of a `Suite` check: a scenario name and a scale factor."""

from __future__ import annotations

from collections.abc import Collection

from fuzzfarm.targets.support.errors import FarmError


def read(data: bytes, known: Collection[str], largest: float = 100.0) -> tuple[str, float]:
    """Return the scenario name and the scale of an input. The scale defaults to 1.

    Raise FarmError unless the name is in `known` and the scale is a number above 0 and at most
    `largest`.
    """
    name, _, size = data.decode("utf-8", "replace").partition(" ")
    try:
        scale = float(size or 1)
    except ValueError:
        scale = 0.0
    if name not in known or not 0 < scale <= largest:
        raise FarmError(
            f"invalid input {data[:40]!r}: write a scenario ({', '.join(known)}), a space, and a "
            f"scale above 0 and at most {largest:g}"
        )
    return name, scale
