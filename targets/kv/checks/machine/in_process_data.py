"""The keys and values for a store in this process. Stored test cases select them by position."""

from __future__ import annotations

from typing import Final

from hypothesis import strategies as st

KEYS: Final = ("a", "b", "ab")
VALUES: Final = ("x", "y", "5", "0", "", "long" * 10)
SECONDS: Final = (2, 5, 1, 60)
UNUSUAL_SECONDS: Final = (0, -1, 0.5, 2.5, 86_400, 2**31)
"""One time to live of each kind on whose meaning stores disagree."""
_LARGE_NUMBERS: Final = tuple(str(2**bits - 1) for bits in (31, 53, 63))
NUMBERS: Final = ("5", "0", "9", *_LARGE_NUMBERS)
SHARED_PREFIX: Final = "fuzzfarm-"
"""The beginning of the unusual keys in a store that may hold the data of others."""

# No key has `..` or begins with a slash, because a store may use it as a path.
SIMILAR_KEYS: Final = (
    ("a", "A", "a "),
    ("a", "", " "),
    ("a", "a\0", "a\0b"),
    ("a", "a\n", "a\r\nb"),
    ("\xe9", "e\u0301", "e"),
    ("\u65e5\u672c", "\u4e2d\u56fd", "\U0001f600"),
    ("\xff", "\xfe", "\x80"),
    ("1", "01", "1.0"),
    ("a", "a:b", "a/b"),
    ("a:b", "a_b", "a.b"),
    ("a b", "a+b", "a%20b"),
    ("a%", "a_", "ab"),
    ("a*", "a?", "ab"),
    ("a'b", 'a"b', "a\\b"),
    ("a=b", "a,b", "a\tb"),
    *(("k" * size, "k" * size + "a", "k" * size + "b") for size in (128, 1100)),
)
"""Keys that a careless encoding, comparison or pattern takes for one another."""

UNUSUAL_VALUES: Final = (
    " Two  Words ",
    "\tone\r\ntwo\n",
    "\0a\0b\0",
    "a,b;c=d|e:f",
    "'a\" \\n\\ %s {} %20",
    "\xff\xfe\x80",
    "e\u0301\xe9\u65e5\U0001f600",
    "\x1f\x8b\x08\x80\x04",  # the beginnings of gzip and pickle data
    *("007", "-1", "1.50", "1e3", "null", "None", "true", "[]", '"x"'),
    *_LARGE_NUMBERS,
)
_PATTERNS: Final = ("abcdefghi", "\xe9\u65e5x")
_SIZES: Final = (300, 1100, 5000, 70_000)
"""Sizes beyond the usual limits of a length field, a page and a buffer."""


def is_usual(ttl: float | None) -> bool:
    """Return whether every store takes a time to live, and neither rounds nor limits it."""
    return ttl is None or (isinstance(ttl, int) and 0 < ttl <= max(SECONDS))


def long_value(size: int, pattern: str = _PATTERNS[0]) -> str:
    """Return a text of about this many bytes, which a finding can write in a few characters."""
    return pattern * (size // len(pattern.encode()))


ANY_KEYS: Final = st.sampled_from((KEYS,) * len(SIMILAR_KEYS) + SIMILAR_KEYS)
"""The three keys of a test case. Half of the choices are the plain ones."""
ANY_VALUE: Final = st.one_of(
    st.sampled_from(UNUSUAL_VALUES),
    st.builds(long_value, st.sampled_from(_SIZES), st.sampled_from(_PATTERNS)),
    st.text(st.characters(max_codepoint=0xFF), max_size=8),
)
