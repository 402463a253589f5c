"""Generates random text that matches a regular expression.

A pattern is matched in C, so coverage cannot lead a fuzzer through it. Anchors, lookarounds and
flags are ignored, so a sample may fail to match, which is harmless for a fuzzer.
"""

from __future__ import annotations

import importlib
import random
import re
import warnings
from collections.abc import Callable
from typing import Any, Final

Sampler = Callable[[random.Random], str]

MOST_CHARACTERS: Final = 600
"""The length at which a repetition stops early."""
_parser: Any = importlib.import_module("re._parser")
"""The private parser of `re`. Python has no public way to parse a pattern."""
_ANY: Final = "aabexzAZ0019 _-.,:;/=<>()'\"\\"
_CATEGORIES: Final = {
    "CATEGORY_DIGIT": "00112234567899",
    "CATEGORY_SPACE": "    \t\n",
    "CATEGORY_WORD": "aabcexyzAZ019_",
    "CATEGORY_NOT_DIGIT": "ax -.",
    "CATEGORY_NOT_SPACE": "aabx01-.",
    "CATEGORY_NOT_WORD": " -.,",
}


def sampler(pattern: str | bytes, flags: int = 0) -> Sampler | None:
    """Return a function that generates matches, or None if the pattern is invalid.

    The samples for a pattern of bytes are in Latin-1.

    >>> sampler("ab{2}(c|c)")(random.Random(1))
    'abbc'
    """
    try:
        with warnings.catch_warnings(action="ignore"):
            return _sequence(_parser.parse(pattern, flags))
    except (re.error, ValueError, OverflowError, RecursionError):  # it may be for another engine
        return None


def _sequence(items: Any) -> Sampler:
    parts = [_item(str(operation), argument) for operation, argument in items]
    if len(parts) == 1:
        return parts[0]
    return lambda rng: "".join([part(rng) for part in parts])


def _item(operation: str, argument: Any) -> Sampler:
    if operation == "BRANCH":
        branches = [_sequence(branch) for branch in argument[1]]
        return lambda rng: branches[int(rng.random() * len(branches))](rng)
    if operation in ("SUBPATTERN", "ATOMIC_GROUP"):
        return _sequence(argument[-1] if operation == "SUBPATTERN" else argument)
    if operation.endswith("_REPEAT"):
        return _repeated(argument[0], int(argument[1]), _sequence(argument[2]))
    characters = _characters(operation, argument)
    if len(characters) <= 1:
        return lambda _rng: characters
    return lambda rng: characters[int(rng.random() * len(characters))]


def _repeated(least: int, most: int, part: Sampler) -> Sampler:
    def sample(rng: random.Random) -> str:
        chance = rng.random()
        more = int(rng.random() * (2 if chance < 0.6 else 5 if chance < 0.96 else 40))
        text = ""
        for _ in range(min(least + more, most, MOST_CHARACTERS)):
            text += part(rng)
            if len(text) > MOST_CHARACTERS:
                break
        return text

    return sample


def _characters(operation: str, argument: Any) -> str:
    """Return characters that one element of a pattern matches, or "" for an anchor."""
    if operation == "LITERAL":
        return chr(argument)
    if operation in ("ANY", "NOT_LITERAL"):
        return _ANY if argument is None else _ANY.replace(chr(argument), "")
    if operation == "CATEGORY":
        return _CATEGORIES.get(str(argument), "")
    if operation == "RANGE":
        low, high = argument
        return "".join(map(chr, (low, high, *range(low, high, (high - low) // 12 + 1))))
    if operation != "IN":
        return ""
    listed = "".join(_characters(str(inner), value) for inner, value in argument)
    if str(argument[0][0]) == "NEGATE":
        return "".join(character for character in _ANY if character not in listed)
    return listed
