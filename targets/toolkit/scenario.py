"""Input of a suite: the name of a scenario, and how large it is to be."""

from __future__ import annotations

from collections.abc import Collection

from fuzzfarm.targets.support.errors import FarmError


def read(data: bytes, known: Collection[str], largest: float = 100.0) -> tuple[str, float]:
    """Name and scale, 1 when none is given. FarmError for a name that is not `known`, or a scale
    that is no number above 0 and up to the largest."""
    name, _, size = data.decode("utf-8", "replace").partition(" ")
    try:
        scale = float(size or 1)
    except ValueError:
        scale = 0.0
    if name not in known or not 0 < scale <= largest:
        told = f"{', '.join(known)}; at most {largest:g}"
        raise FarmError(f"{data[:40]!r}: write a scenario and its scale: {told}")
    return name, scale
