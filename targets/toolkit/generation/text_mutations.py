"""Mutations for any text format that grammars and byte-level mutations are unlikely to produce.

Python's `int`, `float`, `isdigit`, `strip`, `lower` and `\\d` accept more than most formats allow.
Coverage cannot guide a fuzzer to such text, or to a part that is repeated a thousand times, because
neither reaches a new branch.
"""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import words

ZEROS: Final = (0x660, 0x6F0, 0x966, 0xFF10, 0x1D7CE)
"""The code points of zero in other scripts, whose digits `int` accepts."""
ALMOST_DIGITS: Final = "\u00b2\u00b9\u2460\u00bd\u2167"
"""Characters that `isdigit` or `isnumeric` accepts, but `int` rejects."""
BLANKS: Final = "\t\n\x0b\x0c\x1c\x1f\x85\xa0\u2028\u3000"
"""Characters that `strip` and `split` treat as whitespace."""
FOLDED: Final = {"k": "\u212a", "s": "\u017f", "i": "\u0131\u0130"}
"""For some ASCII letters, the other characters that match them when case is ignored."""
_PREFIXES: Final = ("+", "-", "0", "0x", "0o", "0b", " ", "_", ".", "--")
_SUFFIXES: Final = ("_", ".", ".0", "e0", "e999", "j", " ", "\n")
_NUMBER: Final = re.compile(rb"(?:(?<=\\[uUx])|(?<=%))[0-9a-fA-F]+|[0-9]+")
_BLANK_OR_FOLDED: Final = re.compile(rb"[ ksiKSI]")
_CLOSING: Final = {b"(": b")", b"[": b"]", b"{": b"}", b"<": b">"}


def odd_number(draw: Draw, digits: str) -> str:
    """Return an unusual variant of a non-empty digit string, which a lax parser may accept."""
    at = draw.integer(0, len(digits) - 1)
    match draw.integer(0, 7):
        case 0 | 1:
            zero = draw.choice(ZEROS)
            other = {ord("0") + value: zero + value for value in range(10)}
            return digits[:at] + digits[at:].translate(other)
        case 2:
            return digits[:at] + draw.choice(ALMOST_DIGITS) + digits[at + 1 :]
        case 3:
            return f"{digits[:at] or 0}_{digits[at:]}"
        case 4:  # keep the width, which escapes and dates require
            return digits[:at] + draw.choice("_+- ") + digits[at + 1 :]
        case 5:  # make the count odd where digits must come in pairs
            return digits[:at] + digits[at] * draw.choice((0, 2)) + digits[at + 1 :]
    return draw.choice(_PREFIXES) + digits if draw.chance(0.6) else digits + draw.choice(_SUFFIXES)


def twisted(draw: Draw, data: bytes, max_size: int) -> bytes:
    """Apply one text mutation to `data`, and truncate the result to `max_size` bytes.

    The input is only truncated if it has nothing that the chosen mutation applies to.
    """
    if draw.chance(0.1):  # rarely, because long inputs are slow
        return _grown(draw, data, max_size)[:max_size]
    pattern = _NUMBER if draw.chance(0.75) else _BLANK_OR_FOLDED
    matches = list(pattern.finditer(data, 0, 4096))
    if not matches:
        return data[:max_size]
    found = draw.choice(matches)
    old = found[0].decode()
    if pattern is _NUMBER:
        new = odd_number(draw, old)
    else:
        new = draw.choice(FOLDED.get(old.lower(), BLANKS))
    is_latin = max(new, default="") <= "\xff" and draw.chance(0.3)  # HTTP headers are Latin-1
    spelled = new.encode("latin-1" if is_latin else "utf-8")
    return (data[: found.start()] + spelled + data[found.end() :])[:max_size]


def _grown(draw: Draw, data: bytes, max_size: int) -> bytes:
    """Repeat a few tokens of `data` up to 8,192 times, with matching closing brackets."""
    tokens = words(data[:1024])
    if not tokens:
        return data
    first = draw.integer(0, len(tokens) - 1)
    chosen = tokens[first : first + draw.integer(1, 4)]
    start, part = sum(map(len, tokens[:first])), b"".join(chosen)
    closing = b"".join(_CLOSING.get(token, b"") for token in reversed(chosen))
    end = data.find(closing[:1], start + len(part))
    if end < 0 or closing[:1] in part:
        end, closing = len(data), b""
    times = min(1 << draw.integer(4, 13), (max_size - len(data)) // len(part + closing))
    return data[:start] + part * times + data[start:end] + closing * times + data[end:]
