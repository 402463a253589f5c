"""Suggests what a misspelled word or an ambiguous number may stand for."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

AMBIGUOUS_NUMBER: Final = r"(?<![0-9.,])([1-9][0-9]{0,2}),([0-9]{3})(?![0-9.,])"
"""A number whose comma may separate either thousands or decimals."""


def ambiguity(text: str) -> str:
    """Return a message with both readings of a value that has an ambiguous number, or else "".

    >>> ambiguity("3,600s"), ambiguity("1,5")
    ("'3,600s' is ambiguous: write 3600s or 3.6s", '')
    """
    thousands = re.sub(AMBIGUOUS_NUMBER, r"\1\2", text)
    if thousands == text:
        return ""
    decimals = re.sub(AMBIGUOUS_NUMBER, lambda it: f"{float(it[0].replace(',', '.')):g}", text)
    return f"{text!r} is ambiguous: write {thousands} or {decimals}"


def resembles(word: str, known: Iterable[str], cutoff: float = 0.8) -> bool:
    """Return whether a word differs from a known one by no more than its case or a typing error."""
    return bool(did_you_mean(word.lower(), known, cutoff))


def did_you_mean(word: str, known: Iterable[str], cutoff: float = 0.6) -> str:
    """Return a question that offers the closest of the known words, or "" if none is close."""
    import difflib

    near = difflib.get_close_matches(word, sorted(set(known)), n=3, cutoff=cutoff)
    return f"did you mean {' or '.join(near)}?" if near else ""
