"""Recognizes MODULE:FUNCTION on the command line."""

from __future__ import annotations

from fuzzfarm.targets.discovery.own_code import Options


def recognize(text: str, options: Options) -> list[str]:
    """Return the selections for the text, or none if it is something else."""
    return []
