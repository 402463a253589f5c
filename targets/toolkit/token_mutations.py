"""Changes a text by whole tokens, with the words of the changed code instead of a vocabulary."""

from __future__ import annotations

import random
import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

_TOKEN: Final = re.compile(r"'[^']*'|\w+|\s+|.", re.DOTALL)
_SMALL_NUMBERS: Final = 32


class Words(NamedTuple):
    """The constants in and near the changed lines. Those in the lines themselves are repeated."""

    texts: Sequence[str] = ()
    """The words and signs of string constants and regular expressions."""
    numbers: Sequence[float] = ()


def tokens_of(text: str) -> list[str]:
    """Return the quoted strings, words, runs of whitespace and signs of a text."""
    return _TOKEN.findall(text)


def mutated(text: str, words: Words, rng: random.Random, donor: str = "") -> str:
    """Return a text with a few tokens replaced, added, removed or repeated.

    New tokens are the words, small numbers, and parts of the text or of the donor.
    """
    tokens = tokens_of(text)
    known = tokens_of(donor or text or " ")

    def word() -> str:
        lot = rng.random()
        if lot < 0.6 and words.texts:
            return rng.choice(words.texts)
        if lot < 0.7 and words.numbers:
            return f"{rng.choice(words.numbers) + rng.randint(-1, 1):.15g}"
        if lot < 0.85:
            return str(rng.randrange(_SMALL_NUMBERS))
        return rng.choice(known)

    for _ in range(rng.choice((1, 1, 1, 2, 3))):
        at = rng.randrange(len(tokens) + 1)
        match rng.choice(("replace", "replace", "add", "enclose", "remove", "repeat", "splice")):
            case "replace":
                tokens[at : at + 1] = [word()]
            case "add":
                tokens[at:at] = rng.choice(([word()], [" ", word(), " "], [word(), word()]))
            case "enclose":
                tokens[at : at + 1] = [word(), *tokens[at : at + 1], word()]
            case "remove":
                del tokens[at : at + rng.randint(1, 3)]
            case "repeat":
                tokens[at:at] = tokens[max(at - rng.randint(1, 5), 0) : at]
            case _:
                start = rng.randrange(len(known))
                tokens[at : at + rng.randint(0, 2)] = known[start : start + rng.randint(1, 6)]
    return "".join(tokens)


def without_some(tokens: Sequence[str]) -> Iterator[str]:
    """Yield a text without each of its runs of tokens, the longest runs first.

    >>> list(without_some(["a", "b", "c"]))
    ['c', 'a', 'bc', 'ac', 'ab']
    """
    for size in (64, 32, 16, 8, 6, 4, 3, 2, 1):
        if size < len(tokens):
            for at in range(0, len(tokens) - size + 1, max(size // 4, 1)):
                yield "".join((*tokens[:at], *tokens[at + size :]))
