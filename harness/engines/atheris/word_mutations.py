"""Mutations for code without a grammar, made from the words and patterns in that code.

libFuzzer inserts a dictionary word at a random byte in one of about thirteen mutations. A parser
needs several words in a row, whole tokens replaced, and text that matches its regular expressions.
"""

from __future__ import annotations

import contextlib
import random
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.engines.atheris.mutator import Seeded
from fuzzfarm.harness.instrumentation import code_patterns
from fuzzfarm.harness.instrumentation.code_patterns import MOST_PATTERNS, Pattern
from fuzzfarm.harness.instrumentation.import_hook import Finder
from fuzzfarm.harness.instrumentation.variants import sources
from fuzzfarm.targets.toolkit import vocabulary
from fuzzfarm.targets.toolkit.generation import regex_samples
from fuzzfarm.targets.toolkit.generation.regex_samples import Sampler

SHARE: Final = 96
"""The number of mutations in 256 that are made here."""
_TOKEN: Final = re.compile(rb"[A-Za-z_]+|[0-9]+|.", re.DOTALL)
_SEPARATORS: Final = (b"", b"", b"", b" ", b" ", b"\n")
_NUMBERS: Final = (b"0", b"1", b"-1", b"9" * 10, b"9" * 20, b"9" * 40, b"255", b"65536", b"1e999")


class WordMutator:
    """A mutator that learns from each module as soon as it is instrumented.

    `head` is the number of bytes at the start of an input that usually precede its text. `entries`
    are those of the user's dictionary.
    """

    def __init__(
        self, own: tuple[str, ...], seed: int, head: int, entries: Sequence[bytes]
    ) -> None:
        self._own = Finder(own)
        self._rng = random.Random(seed)
        self._head = head
        self._entries = entries
        self._read: set[str] = set()
        self._foreign = set(code_patterns.cached_patterns())
        """The patterns compiled before the first execution, most of which are not the subject's."""
        self._patterns: set[Pattern] = set()
        self._samplers: list[tuple[Sampler, str]] = []
        self._numbers: list[bytes] = []
        self._calls = 0

    def mixed_with(self, usual: Seeded) -> Seeded:
        """Return a mutator that uses this one for a share of its calls, and `usual` otherwise."""
        mutate = self.mutate

        def choose(data: bytes, max_size: int, seed: int) -> bytes:
            if seed >> 20 & 255 < SHARE:
                return mutate(data)[:max_size] or usual(data, max_size, seed)
            return usual(data, max_size, seed)

        return choose

    def mutate(self, data: bytes) -> bytes:
        """Return the input with a piece of text inserted, or put in place of a part of it."""
        self._calls += 1
        if len(self._read) != len(sources) or self._calls.bit_count() == 1:
            self._learn()
        chance = self._rng.random
        piece, way, size = self._piece(), chance(), len(data)
        head = min(self._head, size)
        at = head + int(chance() * (size - head + 1))
        if way < 0.12:  # a new text, for formats that are matched as a whole
            while chance() < 0.4:
                piece += self._rng.choice(_SEPARATORS) + self._piece()
            return data[:head] + piece + (data[-2:] if head and way < 0.06 else b"")
        if way < 0.2:
            return data + piece
        if way < 0.28:
            return data[:head] + piece + data[head + (len(piece) if way < 0.24 else 0) :]
        if way < 0.4:
            return data[:at] + piece + data[at + len(piece) :]
        while at > head and data[at - 1 : at + 1].isalnum():
            at -= 1
        if way < 0.7 and (token := _TOKEN.match(data, at)):
            return data[:at] + piece + data[token.end() :]
        return data[:at] + piece + self._rng.choice(_SEPARATORS) + data[at:]

    def _piece(self) -> bytes:
        rng = self._rng
        if self._entries and rng.random() < 0.4:
            return rng.choice(self._entries)
        kind, words = rng.random(), vocabulary.words()
        if kind < 0.3 and self._samplers:
            sample, encoding = self._samplers[int(rng.random() * len(self._samplers))]
            return sample(rng).encode(encoding, "ignore")
        if kind > 0.85 and self._numbers:
            return self._numbers[int(rng.random() * len(self._numbers))]
        if 0.8 < kind <= 0.85 or not words:
            return rng.choice(_NUMBERS)
        # The words are sorted by length, and the short ones are the format's punctuation.
        return words[int(rng.random() ** 2 * len(words))]

    def _learn(self) -> None:
        """Add the patterns and numbers of new modules, and the patterns compiled at run time."""
        new = sorted(sources.keys() - self._read)
        self._read.update(new)
        compiled = [it for it in code_patterns.cached_patterns() if it not in self._foreign]
        for pattern in (*code_patterns.patterns_in(new), *compiled):
            if pattern not in self._patterns and len(self._samplers) < MOST_PATTERNS:
                self._patterns.add(pattern)
                if sample := regex_samples.sampler(*pattern):
                    encoding = "latin-1" if isinstance(pattern[0], bytes) else "utf-8"
                    self._samplers.append((sample, encoding))
        numbers = set(self._numbers)
        for name in filter(self._own.covers, new):
            with contextlib.suppress(OSError, SyntaxError, ValueError):  # the file has changed
                for number in code_patterns.compared_numbers(sources[name].plain()):
                    numbers.update(_spellings(number))
        self._numbers = sorted(numbers)


def _spellings(number: int) -> tuple[bytes, ...]:
    """Return a number in both byte orders, and in decimal if it is not a character."""
    size = 1 << ((number.bit_length() - 1) // 8).bit_length() if number else 1
    binary = (number.to_bytes(size, "big"), number.to_bytes(size, "little"))
    return binary if 32 <= number < 127 else (*binary, b"%d" % number)
