"""Makes inputs in which a value that the server compared is replaced with the one it expected."""

from __future__ import annotations

import collections
import itertools
import random
import re
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.harness.engines.wire import length_fields
from fuzzfarm.harness.engines.wire.words import Words
from fuzzfarm.targets.toolkit.wire.dialogs import SEND, Dialog, Message

MOST_PER_INPUT: Final = 150
MOST_WAITING: Final = 20_000
MOST_REMEMBERED: Final = 200_000
_MOST_PLACES: Final = 4
"""The number of occurrences of a compared value that are tried in each message."""
_TEXT: Final = re.compile(rb"[ -~]{2,}")
_LINE_END: Final = re.compile(rb"\r?\n|(?<!\n)\Z")
_Change = tuple[Dialog, int, int, int, bytes]
"""A sequence, the index of a message, a range of its bytes, and their replacement."""


class Replacements:
    """The replacements that are still to be tried, each once in each context."""

    def __init__(self, rng: random.Random, words: Words) -> None:
        self._rng, self._words = rng, words
        self._waiting: collections.deque[_Change] = collections.deque(maxlen=MOST_WAITING)
        self._tried: set[int] = set()

    def __bool__(self) -> bool:
        return bool(self._waiting)

    def learn(self, dialog: Dialog, comparisons: Iterable[tuple[bytes, bytes]]) -> None:
        """Queue the replacements that would make the comparisons of a sequence equal."""
        pairs = dict.fromkeys(form for pair in comparisons for form in _forms(*pair))
        everything = b"".join(message.data for message in dialog)
        found: dict[int, _Change] = {}
        for there, wanted in pairs:
            if there == wanted or not wanted or there not in everything:
                continue
            if there and _TEXT.fullmatch(wanted) and not wanted.lstrip(b"-").isdigit():
                self._words.add((wanted,))
            for index, message in enumerate(dialog):
                data = message.data
                for at in itertools.islice(_places(data, there), _MOST_PLACES):
                    context = hash((data[: min(at, 4)], data[max(at - 2, 0) : at], wanted))
                    if context not in self._tried and message.direction == SEND:
                        found[context] = dialog, index, at, at + len(there), wanted
        chosen = self._rng.sample([*found], len(found))
        # A match of several bytes is rarely a coincidence.
        chosen.sort(key=lambda context: found[context][3] - found[context][2] < 2)
        if len(self._tried) > MOST_REMEMBERED:
            self._tried.clear()
        self._tried.update(chosen[:MOST_PER_INPUT])
        self._waiting.extend(found[context] for context in chosen[:MOST_PER_INPUT])

    def take(self) -> Dialog:
        """Return the next sequence. Recent finds come first, so that a word grows quickly."""
        dialog, index, start, end, wanted = self._waiting.pop()
        old = dialog[index]
        new = length_fields.repaired(old.data, old.data[:start] + wanted + old.data[end:])
        return (*dialog[:index], Message(SEND, new, old.connection), *dialog[index + 1 :])


def _places(data: bytes, there: bytes) -> Iterator[int]:
    """Yield the positions of a value. The empty value stands for the end of a line."""
    if not there:
        yield from (found.start() for found in _LINE_END.finditer(data))
        return
    at = data.find(there)
    while at >= 0:
        yield at
        at = data.find(there, at + 1)


def _forms(left: bytes, right: bytes) -> Iterator[tuple[bytes, bytes]]:
    """Yield the ways in which either operand may occur in a message, with its replacement."""
    forms = [(left, right)]
    if len(left) == len(right) and len(left) in (1, 2, 4, 8):
        one, other = (int.from_bytes(side, "little") for side in (left, right))
        size = max((one | other).bit_length() + 7, 8) // 8
        short = left[:size], right[:size]
        forms += [short, (short[0][::-1], short[1][::-1])]
        if len(left) > 1 and not _TEXT.fullmatch(left):
            forms.append((b"%d" % one, b"%d" % other))
    for there, wanted in (*forms, *(form[::-1] for form in forms)):
        yield there, wanted
        # A server that reads past the end of a short word finds a terminator there.
        if there in (b"\0", b"\r", b"\n") and wanted.isalnum():
            yield b"", wanted
