"""Makes inputs in which a value that the server compared is replaced with the one it expected."""

from __future__ import annotations

import collections
import functools
import itertools
import random
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.operand_forms import places
from fuzzfarm.harness.engines.wire.words import WordList
from fuzzfarm.targets.toolkit.generation import length_fields
from fuzzfarm.targets.toolkit.wire.dialogs import SEND, Dialog, Message

MOST_PER_INPUT: Final = 100
MOST_WAITING: Final = 20_000
MOST_REMEMBERED: Final = 200_000
_MOST_PLACES: Final = 4
"""The number of occurrences of a compared value that are tried in each message."""
_MOST_PAIRS: Final = 300
_MOST_LETTERS: Final = 2
"""The number of letters that a byte of a word may be compared with. More indicate a table."""
_SMALL: Final = 127
"""The largest operand that is more likely a character or an index than a number in the text."""
_ENDS: Final = (b"", b"\0", b"\r", b"\n")
_TEXT: Final = re.compile(rb"[ -~]{2,}")
_LINE_END: Final = re.compile(rb"\r?\n|(?<!\n)\Z")
_Change = tuple[Dialog, int, int, int, bytes]
"""A sequence, the index of a message, a range of its bytes, and their replacement."""


class Replacements:
    """The replacements that are still to be tried, each once in each context."""

    def __init__(self, rng: random.Random, words: WordList) -> None:
        self._rng, self._words = rng, words
        self._waiting: collections.deque[_Change] = collections.deque(maxlen=MOST_WAITING)
        self._tried: set[int] = set()
        self._last: tuple[Dialog, int, int, bytes, bytes] | None = None
        """The latest sequence, message and next position, with the old and the new letter."""

    def __bool__(self) -> bool:
        return bool(self._waiting)

    def learn(self, dialog: Dialog, comparisons: Iterable[tuple[bytes, bytes]]) -> None:
        """Queue the replacements that would make the comparisons of a sequence equal."""
        everything = b"".join(message.data for message in dialog)
        pairs = [*{it: 0 for pair in comparisons for it in _forms(pair) if it[0] in everything}]
        self._rng.shuffle(pairs)
        # A match of several bytes is rarely a coincidence.
        pairs.sort(key=lambda pair: len(pair[0]) < 2)
        if len(self._tried) > MOST_REMEMBERED:
            self._tried.clear()
        found: list[_Change] = []
        for there, wanted in pairs[:_MOST_PAIRS]:
            if len(there) > 1 and _TEXT.fullmatch(wanted) and not wanted.isdigit():
                self._words.add((wanted,))
            if len(found) < MOST_PER_INPUT:
                found += self._untried(dialog, there, wanted)
        self._waiting.extend(reversed(found))

    def _untried(self, dialog: Dialog, there: bytes, wanted: bytes) -> Iterator[_Change]:
        for index, message in enumerate(dialog):
            data = message.data
            if there not in data or message.direction != SEND:
                continue
            for at in itertools.islice(_places(data, there), _MOST_PLACES):
                if self._is_new(data, at, wanted):
                    yield dialog, index, at, at + len(there), wanted
                # A compiler may test equal bytes against each other, and only one against a value.
                run = len(data) - at - len(data[at:].lstrip(there)) if len(there) == 1 else 0
                if 1 < run <= _MOST_PLACES and self._is_new(data, at, wanted * run):
                    yield dialog, index, at, at + run, wanted * run

    def forget(self) -> None:
        """Allow every replacement to be tried again."""
        self._tried.clear()

    def take(self) -> Dialog:
        """Return the next sequence. Recent finds come first, so that a word grows quickly."""
        dialog, index, start, end, wanted = self._waiting.pop()
        old = dialog[index]
        new = length_fields.repaired(old.data, old.data[:start] + wanted + old.data[end:])
        made = (*dialog[:index], Message(SEND, new, old.connection), *dialog[index + 1 :])
        is_letter = len(wanted) == 1 and wanted.isalnum()
        self._last = (made, index, start + 1, old.data[start:end], wanted) if is_letter else None
        return made

    def follow(self, comparisons: Callable[[], Sequence[tuple[bytes, bytes]]]) -> None:
        """Go on with the next letter if the last replacement has made a comparison equal.

        A word that is compared in a loop, or without branches, gives no new edge until its end.
        """
        if self._last is None:
            return
        dialog, index, at, before, after = self._last
        pairs = comparisons()
        if (before, after) in pairs or (after, before) in pairs:
            return
        data = dialog[index].data
        there = data[at : at + 1].strip(b"\r\n")
        sides = (there,) if there else _ENDS
        others = [b if a in sides else a for a, b in pairs if a in sides or b in sides]
        letters = [other for other in others if len(other) == 1 and other.isalpha()]
        for wanted in letters if len(letters) <= _MOST_LETTERS else ():
            if self._is_new(data, at, wanted):
                self._waiting.append((dialog, index, at, at + len(there), wanted))

    def _is_new(self, data: bytes, at: int, wanted: bytes) -> bool:
        # The start of a message usually names its command.
        context = hash((data[: min(at, 4)], data[max(at - 2, 0) : at], wanted))
        is_new = context not in self._tried
        self._tried.add(context)
        return is_new


def _places(data: bytes, there: bytes) -> Iterator[int]:
    """Yield the positions of a value. The empty value stands for the end of a line."""
    if not there:
        yield from (found.start() for found in _LINE_END.finditer(data))
        return
    yield from places(data, there)


@functools.lru_cache(1 << 15)
def _forms(pair: tuple[bytes, bytes]) -> tuple[tuple[bytes, bytes], ...]:
    """Return the ways in which either operand may occur in a message, with its replacement."""
    left, right = pair
    forms = [pair]
    if len(left) == len(right) and len(left) in (1, 2, 4, 8):
        if len(left) > 1:
            forms.append((left[::-1], right[::-1]))
        one, other = (int.from_bytes(side, "little") for side in pair)
        if not all(map(_TEXT.fullmatch, pair)) and max(one, other) > _SMALL:
            forms.append((b"%d" % one, b"%d" % other))
    forms += [form[::-1] for form in forms]
    # A server that reads past the end of a short word finds a terminator there.
    forms += [(b"", wanted) for there, wanted in forms if there in _ENDS and wanted.isalnum()]
    return tuple((there, wanted) for there, wanted in forms if wanted and there != wanted)
