"""Suggests the known words that a misspelled one may stand for."""

from __future__ import annotations

from collections.abc import Iterable


def resembles(word: str, known: Iterable[str], cutoff: float = 0.8) -> bool:
    """Return whether a word differs from a known one by no more than its case or a typing error."""
    return bool(did_you_mean(word.lower(), known, cutoff))


def did_you_mean(word: str, known: Iterable[str], cutoff: float = 0.6) -> str:
    """Return a question that offers the closest of the known words, or "" if none is close."""
    import difflib

    near = difflib.get_close_matches(word, sorted(set(known)), n=3, cutoff=cutoff)
    return f"did you mean {' or '.join(near)}?" if near else ""
