"""Classifies how a word is malformed, so that different causes get different crash IDs."""

from __future__ import annotations

import re
from typing import Final

_KINDS: Final[tuple[tuple[str, re.Pattern[bytes]], ...]] = (
    ("empty", re.compile(rb"\Z")),
    ("NUL", re.compile(rb".*\0", re.DOTALL)),
    ("a line end", re.compile(rb".*[\r\n]", re.DOTALL)),
    ("a control character", re.compile(rb".*[\x01-\x08\x0b-\x1f\x7f]", re.DOTALL)),
    ("a byte above 127", re.compile(rb".*[\x80-\xff]", re.DOTALL)),
    ("a blank before", re.compile(rb"[ \t]")),
    ("a blank behind", re.compile(rb".*[ \t]\Z", re.DOTALL)),
    ("a blank", re.compile(rb".*[ \t]", re.DOTALL)),
    ("a sign", re.compile(rb"[+-]")),
    ("a prefix", re.compile(rb"0[xXoObB]")),
    ("an underscore", re.compile(rb"[0-9A-Fa-f_.]*_")),
)


def oddness(word: bytes) -> str:
    """Return the first kind that matches `word`, or "" for any other invalid character."""
    return next((name for name, pattern in _KINDS if pattern.match(word)), "")
