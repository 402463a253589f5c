"""Finds short pieces of secrets in inputs.

A fuzzer learns a secret piece by piece if the code compares it that way. A piece is recognizable if
an ordinary input is unlikely to have it, so words and well-known prefixes count for little.
"""

from __future__ import annotations

import collections
import re
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.targets.support.secrets import secret_detector
from fuzzfarm.targets.support.secrets.matches import Found

PIECE: Final = 6
"""The number of arbitrary characters from which a piece of a secret is recognizable."""
END_PIECE: Final = 8
"""The length from which any beginning or end is recognizable, unless it lies within one word."""
_LONGEST: Final = 32
_FAMILIAR_WORTH: Final = 3
_WORD_WORTH: Final = 4
"""The worth in arbitrary characters of a familiar text, and of any other word."""
_DIGITS: Final = 8
"""The length from which a piece of only digits is recognizable."""
_WORD: Final = r"(?<![a-z])[A-Z]?[a-z]{4,13}(?![a-z])|(?<![A-Z])[A-Z]{5,14}(?![A-Z])"
_SEQUENCES: Final = ("01234567890", "abcdefghijklmnopqrstuvwxyz")
_SAMPLE: Final = 4
_STRIDE: Final = PIECE - _SAMPLE + 1
# FuzzedDataProvider makes ASCII text by dropping the highest bit of each byte.
_FOLDED: Final = bytes(byte & 0x7F for byte in range(256)).lower()


class Pieces:
    """The shortest recognizable pieces of some secrets, indexed for searching."""

    def __init__(self, secrets: Mapping[str, tuple[str, ...]]) -> None:
        self._by_sample = collections.defaultdict[bytes, set[tuple[bytes, int, str]]](set)
        for label, texts in secrets.items():
            for text in texts:
                secret = text.encode("utf-8", "backslashreplace").decode("latin-1")
                for piece in _recognizable(secret):
                    data = piece.encode("latin-1").translate(_FOLDED)
                    for at in range(_STRIDE):
                        self._by_sample[data[at : at + _SAMPLE]].add((data, at, label))

    def find(self, data: bytes) -> Iterator[Found]:
        """Yield the pieces in an input. Each contains one of the samples that are taken from it."""
        data = data.translate(_FOLDED)
        by_sample = self._by_sample
        for at in range(0, len(data), _STRIDE):
            if data[at : at + _SAMPLE] in by_sample:
                for piece, offset, label in by_sample[data[at : at + _SAMPLE]]:
                    if offset <= at and data.startswith(piece, at - offset):
                        yield Found(at - offset, at - offset + len(piece), label)


def _recognizable(secret: str) -> Iterator[str]:
    """Yield the shortest recognizable piece that starts at each position, and the two ends."""
    parts = _ordinary_parts(secret)
    for start in range(len(secret)):
        piece = secret[start : _end_of_piece(secret, start, parts)]
        if len(set(piece)) > 3:  # padding and runs of zeros are common in inputs, too
            yield piece
    if len(secret) > END_PIECE:
        for start in (0, len(secret) - END_PIECE):
            piece = secret[start : start + END_PIECE]
            own = [parts.get(start + at) for at, it in enumerate(piece) if it.isalnum()]
            counts = collections.Counter(own)
            largest = max((n for part, n in counts.items() if part is not None), default=0)
            is_one_word = len(own) - largest < 2
            if _is_sequence(piece) or (not is_one_word and len(set(piece)) > 3):
                yield piece


def _end_of_piece(secret: str, start: int, parts: Mapping[int, tuple[int, int]]) -> int:
    """Return where the shortest recognizable piece from `start` on ends, or else `start`."""
    worth = 0
    used = collections.Counter[tuple[int, int]]()
    for at in range(start, min(start + _LONGEST, len(secret))):
        if (part := parts.get(at)) is not None:
            used[part] += 1
            worth += used[part] <= part[1]
        elif secret[at].isalnum():
            worth += 1
        if worth >= (_DIGITS if secret[start : at + 1].isdigit() else PIECE):
            return at + 1
    return start


def _ordinary_parts(secret: str) -> dict[int, tuple[int, int]]:
    """Return the start and the worth of the word or familiar text at each position that has one."""
    words = [it.span() for it in re.finditer(_WORD, secret) if _can_be_spoken(it[0].lower())]
    familiar = [it.span() for it in re.finditer(secret_detector.WELL_KNOWN, secret)]
    for run in re.finditer(r"[a-z]{6,}|[0-9]{6,}", secret.lower()):
        for start in range(run.start(), run.end()):
            for end in range(start + PIECE, min(start + _LONGEST, run.end()) + 1):
                text = secret[start:end].lower()
                if _is_sequence(text) or (text.isalpha() and secret_detector.is_common(text)):
                    familiar.append((start, end))
    parts = {}
    for spans, worth in ((words, _WORD_WORTH), (familiar, _FAMILIAR_WORTH)):
        for start, end in sorted(spans, key=lambda span: span[1] - span[0]):
            parts.update(dict.fromkeys(range(start, end), (start, worth)))
    return parts


def _is_sequence(text: str) -> bool:
    return any(text.lower() in sequence for sequence in _SEQUENCES)


def _can_be_spoken(word: str) -> bool:
    has_vowels = 4 * len(re.findall("[aeiouy]", word)) >= len(word)
    return has_vowels and not re.search(r"[^aeiouy]{4}|q[^u]", word)
