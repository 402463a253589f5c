"""Gives readable wording to crash keys that are assembled from fixed phrases."""

from __future__ import annotations

import re
from collections.abc import Mapping


def replace_phrases(key: str, phrases: Mapping[str, str]) -> str:
    """Replace each phrase of the table that the key contains. The longest phrase wins.

    >>> replace_phrases("other blanks, other words", {"other": "new", "other blanks": "spaces"})
    'spaces, new words'
    """
    any_phrase = "|".join(map(re.escape, sorted(phrases, key=len, reverse=True)))
    return re.sub(rf"\b(?:{any_phrase})\b", lambda found: phrases[found[0]], key)
