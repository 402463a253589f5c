"""The result of searching a text for secrets, and the form in which texts are compared."""

from __future__ import annotations

from typing import NamedTuple


class Found(NamedTuple):
    """The position of a secret in a text, and the variable or the file that it came from."""

    start: int
    end: int
    variable: str


def folded(text: str) -> str:
    """Return the text in lower case, with each character at its old position."""
    return text.replace("\N{LATIN CAPITAL LETTER I WITH DOT ABOVE}", "i").lower()
