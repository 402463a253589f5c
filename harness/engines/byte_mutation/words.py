"""Mutations that insert the words, the numbers and matches of the patterns in the subject's code.

libFuzzer inserts a dictionary word at a random byte in one of about thirteen mutations. A parser
needs several words in a row, whole tokens replaced, and text that matches its regular expressions.
"""

from __future__ import annotations

import functools
import random
import re
import string
import sys
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.tokens import TOKEN
from fuzzfarm.harness.workers.instrumentation import code_patterns
from fuzzfarm.harness.workers.instrumentation.code_patterns import MOST_PATTERNS, Pattern
from fuzzfarm.harness.workers.instrumentation.import_hook import Finder
from fuzzfarm.harness.workers.instrumentation.variants import sources
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.toolkit import vocabulary
from fuzzfarm.targets.toolkit.generation import regex_samples
from fuzzfarm.targets.toolkit.generation.regex_samples import Sampler

_SEPARATORS: Final = (b"", b"", b"", b" ", b" ", b"\n", b",", b":")
_LETTERS: Final = string.ascii_letters.encode()
_NAME: Final = re.compile(rb"[A-Za-z]\w*")


def placed(data: bytes, piece: Callable[[], bytes], chance: Callable[[], float]) -> bytes:
    """Return the input with a piece of text inserted, or put in place of a part of it."""
    new, way = piece(), chance()
    at = int(chance() * (len(data) + 1))
    if way < 0.1:  # a new text, for formats that are matched as a whole
        while chance() < 0.4:
            new += _SEPARATORS[int(chance() * len(_SEPARATORS))] + piece()
        return new
    if way < 0.2:
        return data + new
    if way < 0.28:
        return new + data[len(new) if way < 0.24 else 0 :]
    if way < 0.4:
        return data[:at] + new + data[at + len(new) :]
    lowest = max(at - 32, 0)
    while at > lowest and data[at - 1 : at + 1].isalnum():
        at -= 1
    if way < 0.7 and (token := TOKEN.match(data, at)):
        return data[:at] + new + data[token.end() :]
    return data[:at] + new + _SEPARATORS[int(chance() * len(_SEPARATORS))] + data[at:]


class Words:
    """Mutations that learn from each module as soon as it is instrumented.

    `entries` are those of the user's dictionary.
    """

    def __init__(self, rng: random.Random, own: tuple[str, ...], entries: Sequence[bytes]) -> None:
        self._own = Finder(own)
        self._rng, self._random = rng, rng.random
        self._entries = entries
        self._read: set[str] = set()
        self._foreign = set(code_patterns.cached_patterns())
        """The patterns compiled before the first execution, most of which are not the subject's."""
        self._patterns: set[Pattern] = set()
        self._samplers: list[tuple[Sampler, str, int]] = []
        self._numbers: list[bytes] = []
        self.compared: list[int] = []
        """The numbers with which the subject's code compares."""
        self._calls = 0

    def with_word(self, data: bytes, max_size: int) -> bytes:
        """Return the input with a word or a number from the code."""
        if self._random() < 0.12 and (renamed := self._renamed(data)):
            return renamed[:max_size]
        return placed(data, self._word, self._random)[:max_size]

    def with_match(self, data: bytes, max_size: int) -> bytes:
        """Return the input with text that matches a pattern. A match is one step for coverage."""
        return placed(data, self._match, self._random)[:max_size]

    def _word(self) -> bytes:
        chance = self._random
        words: Sequence[bytes] = vocabulary.words()
        if self._entries and (chance() < 0.4 or not words):
            words = self._entries
        elif (kind := chance()) < 0.15 or not words:
            words = self._numbers or words or _SEPARATORS[3:]
        elif kind < 0.3:
            words = _parts(vocabulary.words()) or words
        elif kind < 0.7:  # the words are sorted by length, and the short ones are punctuation
            return words[int(chance() ** 3 * len(words))]
        return words[int(chance() * len(words))]

    def _match(self) -> bytes:
        chance, samplers = self._random, self._samplers
        one, other = (samplers[int(chance() * len(samplers))] for _ in range(2))
        # Chance matches the short patterns anyway.
        sample, encoding, _ = one if one[2] > other[2] or chance() < 0.3 else other
        return sample(self._rng).encode(encoding, "ignore")

    def _renamed(self, data: bytes) -> bytes:
        """Replace one name with a name from the code. A lookup in a table gives no hint."""
        families = _families(vocabulary.words())
        old = _NAME.search(data, int(self._random() * len(data))) or _NAME.search(data)
        if not families or old is None:
            return b""
        start = len(data[: old.start()].rstrip(_LETTERS))
        return data[:start] + self._rng.choice(self._rng.choice(families)) + data[old.end() :]

    def learn(self) -> bool:
        """Read the new modules and the new patterns, and return whether any pattern is known."""
        self._calls += 1
        if len(self._read) != len(sources) or self._calls.bit_count() == 1:
            self._read_code()
        return bool(self._samplers)

    def _read_code(self) -> None:
        new = sorted(sources.keys() - self._read)
        self._read.update(new)
        # The farm's own patterns enter the cache of `re` at moments that depend on a clock.
        cached = () if clock.is_counted else code_patterns.cached_patterns()
        compiled = [it for it in cached if it not in self._foreign]
        for pattern in (*code_patterns.patterns_in(new), *compiled):
            if pattern not in self._patterns and len(self._samplers) < MOST_PATTERNS:
                self._patterns.add(pattern)
                if sample := regex_samples.sampler(*pattern):
                    encoding = "latin-1" if isinstance(pattern[0], bytes) else "utf-8"
                    self._samplers.append((sample, encoding, len(pattern[0])))
        numbers = set(self._numbers)
        for name in filter(self._own.covers, new):
            for number in code_patterns.compared_numbers(sources[name].plain):
                numbers.update(_spellings(number))
                self.compared.append(number)
        self._numbers = sorted(numbers)


def _spellings(number: int) -> tuple[bytes, ...]:
    """Return a number in both byte orders and, unless it is printable ASCII, as text."""
    size = 1 << ((number.bit_length() - 1) // 8).bit_length() if number else 1
    binary = (number.to_bytes(size, "big"), number.to_bytes(size, "little"))
    if 32 <= number < 127:
        return binary
    character = chr(number).encode(errors="ignore") if 127 < number <= sys.maxunicode else b""
    return *binary, b"%d" % number, character or binary[0]


@functools.lru_cache(maxsize=1)
def _families(words: tuple[bytes, ...]) -> tuple[tuple[bytes, ...], ...]:
    """Return the last words of all constants, and those of each group with a common prefix.

    Such a group is usually the keys of one table.
    """
    groups: dict[bytes, set[bytes]] = {}
    for word in words:
        for last in list(_NAME.finditer(word))[-1:]:
            groups.setdefault(word[: last.start()], set()).add(last[0])
    families = [set().union(*groups.values()), *(it for it in groups.values() if len(it) > 2)]
    return tuple(tuple(sorted(family)) for family in families if family)


@functools.lru_cache(maxsize=1)
def _parts(words: tuple[bytes, ...]) -> tuple[bytes, ...]:
    """Return the words inside longer constants, which the code may put together from its input."""
    parts = (part for word in words for part in TOKEN.findall(word) if part != word)
    return tuple(sorted({part for part in parts if len(part) > 1}))
