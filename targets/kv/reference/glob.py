"""Matches the glob patterns of KEYS: `*`, `?`, `[a-c]`, `[^a]` and backslash escapes.

The time is at most proportional to the pattern's length times the text's length.
"""

from __future__ import annotations

STAR = ord("*")


def matches(pattern: bytes, text: bytes) -> bool:
    """Return whether the pattern matches the whole text."""
    at = place = 0
    star, behind = -1, 0
    while place < len(text):
        if at < len(pattern) and pattern[at] == STAR:
            star, behind = at, place
            at += 1
            continue
        end = _one(pattern, at, text[place])
        if end:
            at, place = end, place + 1
        elif star >= 0:  # backtrack: only the last star needs to consume one more byte
            behind += 1
            at, place = star + 1, behind
        else:
            return False
    return not pattern[at:].strip(b"*")


def _one(pattern: bytes, at: int, byte: int) -> int:
    """Match one byte at pattern index `at`. Return the next index, or 0 if it does not match."""
    if at >= len(pattern):
        return 0
    sign = pattern[at : at + 1]
    if sign == b"?":
        return at + 1
    if sign == b"[":
        return _of_class(pattern, at + 1, byte)
    if sign == b"\\" and at + 1 < len(pattern):
        at += 1
    return at + 1 if pattern[at] == byte else 0


def _of_class(pattern: bytes, at: int, byte: int) -> int:
    """Match one byte against a character class, like `_one`. An unclosed class runs to the end."""
    wanted = pattern[at : at + 1] != b"^"
    at += not wanted
    found = False
    while at < len(pattern) and pattern[at : at + 1] != b"]":
        if pattern[at : at + 1] == b"\\" and at + 1 < len(pattern):
            at += 1
            found |= pattern[at] == byte
        elif pattern[at + 1 : at + 2] == b"-" and at + 2 < len(pattern):
            low, high = sorted((pattern[at], pattern[at + 2]))
            found |= low <= byte <= high
            at += 2
        else:
            found |= pattern[at] == byte
        at += 1
    return min(at + 1, len(pattern)) if found is wanted else 0
