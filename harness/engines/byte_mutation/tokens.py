"""Mutations that keep words and numbers whole."""

from __future__ import annotations

import functools
import random
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.toolkit import vocabulary

TOKEN: Final = re.compile(rb"[A-Za-z_]+|[0-9]+|[ \t]+|[\xc2-\xf4][\x80-\xbf]+|.", re.DOTALL)
WINDOW: Final = 160
"""The number of bytes of a long input that one mutation divides into tokens."""
_BRACKETS: Final = (
    (b"(", b")"),
    (b"[", b"]"),
    (b"{", b"}"),
    (b"<", b">"),
    (b"<a>", b"</a>"),
    (b'"', b'"'),
    (b"'", b"'"),
)


@functools.lru_cache(maxsize=4096)
def tokens_of(data: bytes) -> tuple[bytes, ...]:
    """Split text into words, numbers, blanks and single characters.

    >>> tokens_of(b"x1 = -20")
    (b'x', b'1', b' ', b'=', b' ', b'-', b'20')
    """
    return tuple(TOKEN.findall(data))


class Recombiner:
    """Mutations with material from `texts`, which the caller may extend at any time."""

    def __init__(self, rng: random.Random, texts: Sequence[bytes]) -> None:
        self._random = rng.random
        self._texts = texts

    def change_tokens(self, data: bytes, max_size: int) -> bytes:
        """Return the input with some tokens removed, repeated, moved, enclosed or replaced."""
        chance = self._random
        head, tokens, tail = self._window(data)
        if not tokens:
            return self._run()[:max_size]
        at, way = int(chance() * len(tokens)), chance()
        end = at + 1 + int(chance() ** 3 * 6)
        if way < 0.3:
            tokens[at:end] = (self._run(),)
        elif way < 0.55:
            tokens.insert(at + (way < 0.43), self._run())
        elif way < 0.67:
            del tokens[at:end]
        elif way < 0.77:
            tokens[at:at] = tokens[at:end] * (1 + int(chance() ** 4 * 8))
        elif way < 0.83:
            other = int(chance() * len(tokens))
            tokens[at], tokens[other] = tokens[other], tokens[at]
        elif way < 0.88:  # a name often has to match its other occurrences
            old, new = tokens[at], self._word()
            tokens = [new if token == old else token for token in tokens]
        elif way < 0.93:
            before, after = _BRACKETS[int(chance() * len(_BRACKETS))]
            tokens[at:end] = (before, *tokens[at:end], after)
        else:
            tokens[at] = self._word()
        return (head + b"".join(tokens) + tail)[:max_size]

    def _window(self, data: bytes) -> tuple[bytes, list[bytes], bytes]:
        if len(data) <= WINDOW:
            return b"", [*tokens_of(data)], b""
        start = int(self._random() * (len(data) / (WINDOW // 2) - 1)) * (WINDOW // 2)
        end = start + WINDOW
        return data[:start], [*tokens_of(data[start:end])], data[end:]

    def _other(self) -> bytes:
        texts = self._texts
        return texts[int(self._random() * len(texts))] if texts else b" "

    def _run(self) -> bytes:
        """Return a few consecutive tokens of another input."""
        tokens = self._window(self._other())[1]
        at = int(self._random() * len(tokens))
        return b"".join(tokens[at : at + 1 + int(self._random() ** 2 * 8)])

    def _word(self) -> bytes:
        words = vocabulary.words()
        return words[int(self._random() * len(words))] if words else self._run()
