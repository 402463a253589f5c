"""Sample values for command arguments, which a server's command descriptions do not provide.

There are few names, so that commands often share keys, fields and members. The values include sizes
at which servers change their encoding, and edge cases that implementations tend to miss.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.toolkit.drawing import Draw

KEYS: Final[Mapping[str, tuple[bytes, ...]]] = {
    "string": (b"s", b"s", b"s2"),
    "hash": (b"h", b"h", b"h2"),
    "list": (b"l", b"l", b"l2"),
    "set": (b"t", b"t", b"t2", b"t3"),
    "sorted-set": (b"z", b"z", b"z2", b"z3"),
    "stream": (b"x", b"x", b"x", b"x2"),
    "geo": (b"z", b"z2"),
    "bitmap": (b"s", b"s2"),
    "hyperloglog": (b"p", b"p2"),
}
"""The keys that each command group uses. The usual key is repeated to make it more likely."""
NAMES: Final = tuple(sorted({name for names in KEYS.values() for name in names}))
"""All keys that an input of `agree` may use."""
FEW: Final = (b"a", b"b", b"c")
"""All keys that the Hypothesis-based checks use."""

SHORT: Final = (b"a", b"a", b"b", b"b", b"c", b"d", b"1", b"2", b"3")
LONG: Final = b"0123456789abcdef0123456789abcdef!"
"""A value of 33 bytes, one more than many compact encodings store inline."""
ODD: Final = (
    b"", b"\0", b"a\0b", b"\xff", b"a b", b"10", b"-1", b"1.5", b" 1", b"01", b"+1", b"-0",
    LONG, LONG + b"2", b"x" * 70, b"9223372036854775807", b"-9223372036854775808",
    b"9223372036854775808", b"1e3", b"0.1", b"inf", b"nan", b"A", b"*", b"\r\n",
)  # fmt: skip
NUMBERS: Final = (b"1", b"1", b"2", b"3", b"0", b"-1", b"10", b"5")
EDGES: Final = (
    b"9223372036854775807",
    b"-9223372036854775808",
    b"9223372036854775806",
    b"4294967296",
    b"2147483648",
    b"-2147483649",
    b"100000",
    b"x",
    b"",
    b"1.5",
)
INDEXES: Final = (b"0", b"0", b"1", b"2", b"3", b"-1", b"-1", b"-2", b"-3", b"100", b"-100")
SCORES: Final = (b"1", b"1", b"2", b"3", b"0", b"-1", b"1.5", b"10", b"0.1", b"-0", b"3")
RARE_SCORES: Final = (b"inf", b"-inf", b"1e300", b"nan", b"x", b"4503599627370497.5", b"1e-10")
BOUNDS: Final = (b"-inf", b"+inf", b"1", b"2", b"(1", b"(2", b"0", b"3", b"(x")
LEXICAL: Final = (b"-", b"+", b"[a", b"(a", b"[b", b"(b", b"[c", b"a")
POINTS: Final = ((b"13.361389", b"38.115556"), (b"15.087269", b"37.502669"), (b"0", b"0"))
LONGITUDES: Final = (*(one for one, _ in POINTS), b"180", b"-179.9", b"200", b"2.35")
LATITUDES: Final = (*(two for _, two in POINTS), b"85", b"-85", b"90", b"48.85")
DISTANCES: Final = (b"200", b"100", b"1", b"0", b"1000000", b"20000", b"-1")
PATTERNS: Final = (b"*", b"*", b"s*", b"?", b"*2", b"[a-c]*", b"[^a]", b"\\*", b"")
SORTED_BY: Final = (b"nosort", b"*", b"s*", b"h->f", b"w_*")
SORTED_GET: Final = (b"#", b"*", b"h->a", b"h*->a", b"s")
ENCODINGS: Final = (
    b"u8",
    b"i8",
    b"u1",
    b"i5",
    b"u16",
    b"i64",
    b"u63",
    b"i1",
    b"u64",
    b"i65",
    b"u4",
)
TYPES: Final = (b"string", b"list", b"set", b"zset", b"hash", b"stream", b"x")
GROUPS: Final = (*(b"g",) * 7, b"g2")
CONSUMERS: Final = (b"c", b"c", b"c2")
SECONDS: Final = (b"100", b"100", b"1000", b"50")
RARE_SECONDS: Final = (b"0", b"-1", b"9223372036854775807", b"x", b"99999999999")
MOMENTS: Final = (b"now+100s", b"now+1000s", b"now-5s", b"1", b"now+50s")
MOMENTS_MS: Final = (b"now+100000ms", b"now+1000000ms", b"now-5000ms", b"1", b"now+50000ms")
BLOCKED_S: Final = (b"0.002", b"0.002", b"0.005", b"0.005", b"-1")
BLOCKED_MS: Final = (b"1", b"1", b"1", b"2", b"2", b"5", b"5", b"-1")
MOST_SHORT_MS: Final = 12
"""The longest generated time to live, in milliseconds, for whose expiry an input waits."""


def text(draw: Draw) -> bytes:
    """Generate a string for use as a value, member or field."""
    if draw.chance(0.12):
        return draw.choice(ODD)
    return draw.choice(SHORT)


def number(draw: Draw) -> bytes:
    """Generate a small integer, or occasionally an extreme or invalid one."""
    return draw.choice(EDGES if draw.chance(0.06) else NUMBERS)


def score(draw: Draw) -> bytes:
    """Generate a sorted-set score, which is occasionally extreme or invalid."""
    return draw.choice(RARE_SCORES if draw.chance(0.06) else SCORES)


def seconds(draw: Draw) -> bytes:
    """Generate a time to live that outlasts the input, or occasionally an invalid one."""
    return draw.choice(RARE_SECONDS if draw.chance(0.1) else SECONDS)
