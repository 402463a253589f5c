"""The input format for two statements whose generator knows how their digests must relate.

The input carries that answer, so it keeps its meaning when the generators change. It ends with a
checksum, because the answer may be wrong after any edit. An edited pair is ordinary text.
"""

from __future__ import annotations

import enum
import zlib
from typing import Final, NamedTuple

WORD_MARKER: Final = "zqvjx"
NUMBER_MARKER: Final = "73165"
"""The texts by which a value is recognized in a digest. Only values contain them."""
AS_BEFORE: Final = "as-before"
"""The promise of a pair that the gate has made, and that the base of a change gets right."""
IF_KNOWN: Final = "if-known"
"""The promise of a pair in a vendor's syntax. It applies if the code shows that it knows that."""
_SEPARATOR: Final = "\x1e"


class Claim(enum.StrEnum):
    """The relations between the two texts of a pair."""

    HIDDEN = "hidden"
    """Both statements differ only in their values, which are plain in the first."""
    SAME = "same"
    DIFFERENT = "different"
    SPELLED = "spelled"
    """The second text is the first one's digest, apart from whitespace and case."""


class Pair(NamedTuple):
    """Two texts, and the answer that their generator knows."""

    first: str
    second: str
    claim: Claim
    difference: str
    """The thing in which they differ, such as "a string". Crash keys contain this phrase."""
    promise: str = ""
    """The feature that the claim needs, as `KEY:WORD`. Every normalizer owes a claim without."""
    premise: tuple[str, ...] = ()
    """The statements that must have one digest for the claim to apply."""

    def encode(self) -> bytes:
        """Return the pair as an input."""
        fields = (self.first, self.second, self.claim, self.difference, self.promise, *self.premise)
        return _sealed(_SEPARATOR.join(fields).encode())


def decode(data: bytes) -> Pair | None:
    """Return the pair in an input, or None if the input is ordinary text."""
    body = data.rpartition(_SEPARATOR.encode())[0]
    if not body or _sealed(body) != data:
        return None
    try:
        first, second, claim, difference, promise, *premise = body.decode().split(_SEPARATOR)
        return Pair(first, second, Claim(claim), difference, promise, tuple(premise))
    except ValueError:  # other text can end with its own checksum, too
        return None


def _sealed(body: bytes) -> bytes:
    return body + f"{_SEPARATOR}{zlib.crc32(body):08x}".encode()
