"""Generates the commands that fill keys at the start of an input, so later commands have data.

Random commands rarely fill a key well, and never beyond the sizes at which a server with default
settings changes a value's encoding.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Final

from fuzzfarm.targets.kv.inputs import values
from fuzzfarm.targets.toolkit.drawing import Draw

Lines = list[tuple[bytes, ...]]
"""A list of commands, each as a tuple of words."""

LARGE: Final = 0.03
"""The share of filled collections that are large."""
COUNTS: Final = (127, 128, 129, 130)
"""Collection sizes around 128, the default limit of the compact encodings."""
WIDE_BYTES: Final = 64
"""The size of list items of which 128 exceed one 8 KiB list node."""
BITS: Final = (b"\xff", b"\xff\xff", b"\0", b"\xff\xf0\0", b"\0\x0f\xff", b"foobar")
TEXTS: Final = (b"10", b"-1", b"10.5", b"hello", b"ohmytext", b"", values.LONG)


def stock(draw: Draw, theme: str, key: bytes) -> Lines:
    """Return commands that fill a key for a command group, and sometimes set an expiry on it."""
    lines = _STOCKS[theme](draw, key)
    return [*lines, (b"EXPIRE", key, b"500")] if draw.chance(0.2) else lines


def _members(draw: Draw) -> list[bytes]:
    """Generate a few common member names or integers, or occasionally about 128 members."""
    few = [b"3", b"1", b"2"] if draw.chance(0.25) else [b"b", b"a", b"c", values.text(draw)]
    if draw.chance(LARGE):
        return [*few, *(b"%d" % (20 + at) for at in range(draw.choice(COUNTS) - len(few)))]
    return few[: draw.integer(1, 4)]


def _flat(groups: Iterable[tuple[bytes, ...]]) -> list[bytes]:
    return [word for group in groups for word in group]


def _hash(draw: Draw, key: bytes) -> Lines:
    fields = _members(draw)
    lines = [(b"HSET", key, *_flat((field, draw.choice(values.SHORT)) for field in fields))]
    if draw.chance(0.3):
        lines.append((b"HEXPIRE", key, b"500", b"FIELDS", b"2", b"a", b"b"))
    return lines


def _list(draw: Draw, key: bytes) -> Lines:
    items = _members(draw)
    if draw.chance(0.5):
        items[4:] = [item.ljust(WIDE_BYTES, b".") for item in items[4:]]
    return [(b"RPUSH", key, *items, *items[: draw.integer(0, 2)])]


def _sorted_set(draw: Draw, key: bytes) -> Lines:
    # Lexicographic ranges need equal scores.
    scores = (b"1",) if draw.chance(0.3) else values.SCORES
    return [(b"ZADD", key, *_flat((draw.choice(scores), name) for name in _members(draw)))]


def _geo(_draw: Draw, key: bytes) -> Lines:
    locations = zip(values.POINTS, values.FEW, strict=True)
    return [(b"GEOADD", key, *_flat((*point, name) for point, name in locations))]


_STOCKS: Final[Mapping[str, Callable[[Draw, bytes], Lines]]] = {
    "string": lambda draw, key: [(b"SET", key, draw.choice(TEXTS))],
    "bitmap": lambda draw, key: [(b"SET", key, draw.choice(BITS))],
    "hash": _hash,
    "list": _list,
    "set": lambda draw, key: [(b"SADD", key, *_members(draw))],
    "sorted-set": _sorted_set,
    "geo": _geo,
    "hyperloglog": lambda draw, key: [(b"PFADD", key, *_members(draw)[:4])],
}
