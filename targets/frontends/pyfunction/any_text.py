"""A grammar for input of an unknown format, made of common literals and the package's own words."""

from __future__ import annotations

import functools
import re
import string
from typing import Final

from fuzzfarm.targets.toolkit import vocabulary
from fuzzfarm.targets.toolkit.drawing import Draw, some
from fuzzfarm.targets.toolkit.grammar import Grammar

_SHAPES: Final = (
    *("9", "99", "999", "-9", "9.9", "9e9", "9e999", "0x99", "9/9", "9.9.9", "9.9.9.9", "9%"),
    *("9a", "9 a", "9a9a"),
    *("9999-99-99", "99:99", "99:99:99", "9999-99-99T99:99:99", "+99:99"),
    *("a", "aaa", "a.a", "a@a.a", "a://a/a", "a=a", "a: a", '"a"', "'a'", "<a>", "&#99;"),
    *("\\u9999", "\\x99", "%99"),
)
"""The literals that many formats share. Each `9` stands for a digit, and each `a` for a letter."""
_LIMITS: Final = tuple(
    str((1 << bits) - less).encode() for bits in (7, 8, 15, 16, 31, 32, 63, 64) for less in (0, 1)
)
_SEPARATORS: Final = (b"", b"", b"", b" ", b" ", b" ", b"\n", b",", b":")
_BRACKETS: Final = ((b"(", b")"), (b"[", b"]"), (b"{", b"}"), (b"<a>", b"</a>"), (b'"', b'"'))
_TOKEN: Final = re.compile(rb"[A-Za-z_]+|[0-9]+|[ \t]+|[\xc2-\xf4][\x80-\xbf]+|.", re.DOTALL)
_WORD: Final = re.compile(rb"[A-Za-z]\w*")
_NUMBER: Final = re.compile(rb"[0-9]+")


def piece(draw: Draw) -> bytes:
    """Generate a word of the package, a literal, a number or a punctuation mark."""
    words = vocabulary.words()
    way = draw.integer(0, 9)
    if way < 3 and words:
        return draw.choice(words)
    if way < 6 and (parts := _parts(words)):
        return draw.choice(parts)
    if way < 7:
        return draw.choice(string.punctuation).encode() * draw.choice((1, 1, 2))
    if way < 8:
        return number(draw)
    fillers = {"9": "0011223456789", "a": string.ascii_lowercase}
    made = "".join(draw.choice(fillers.get(it, it)) for it in draw.choice(_SHAPES)).encode()
    return with_other_number(draw, made) if draw.chance(0.25) else made


def build(draw: Draw) -> bytes:
    """Generate a few pieces in a row."""
    rest = (draw.choice(_SEPARATORS) + piece(draw) for _ in range(some(draw, 0, 3)))
    return piece(draw) + b"".join(rest)


def number(draw: Draw) -> bytes:
    """Generate digits: a small number, the limit of an integer type, or a very long number."""
    way = draw.integer(0, 3)
    if way < 2:
        return str(draw.integer(0, 99 if way else 1)).encode()
    if way == 2:
        return draw.choice(_LIMITS)
    return str(draw.integer(1, 9)).encode() * draw.integer(3, 1 << draw.integer(3, 9))


def with_other_number(draw: Draw, data: bytes) -> bytes:
    """Replace one number in the input. Coverage gives no hint that its size matters."""
    found = list(_NUMBER.finditer(data, 0, 1024))
    if not found:
        return number(draw) + data if draw.chance(0.5) else data + number(draw)
    old = draw.choice(found)
    return data[: old.start()] + number(draw) + data[old.end() :]


def with_other_word(draw: Draw, data: bytes) -> bytes:
    """Replace one word in the input with a name from the package. A table lookup gives no hint."""
    found, families = list(_WORD.finditer(data, 0, 1024)), _families(vocabulary.words())
    if not families:
        return data
    name = draw.choice(draw.choice(families))
    if not found:
        return data + name
    # Punctuation before a word often marks it as a name, such as a tag or a directive.
    marked = [it for it in found if data[: it.start()][-1:].strip()]
    old = draw.choice(marked if marked and draw.chance(0.5) else found)
    return data[: old.start()] + name + data[old.end() :]


@functools.lru_cache(maxsize=1)
def _families(words: tuple[bytes, ...]) -> tuple[tuple[bytes, ...], ...]:
    """Return the last words of all constants, and those of each group with a common prefix.

    Such a group is usually the keys of one table.
    """
    groups: dict[bytes, set[bytes]] = {}
    for word in words:
        for last in list(_WORD.finditer(word))[-1:]:
            groups.setdefault(word[: last.start()], set()).add(last[0])
    families = [set().union(*groups.values()), *(it for it in groups.values() if len(it) > 2)]
    return tuple(tuple(sorted(family)) for family in families if family)


@functools.lru_cache(maxsize=1)
def _parts(words: tuple[bytes, ...]) -> tuple[bytes, ...]:
    """Return the words inside longer constants, which the code may put together from its input."""
    parts = (part for word in words for part in _TOKEN.findall(word) if part != word)
    return tuple(sorted({part for part in parts if len(part) > 1}))


GRAMMAR: Final = Grammar(build, piece, _TOKEN.findall, wraps=_BRACKETS, fresh=0.25)
