"""Shortens a new sequence, because the mutations of a short one are faster and better aimed."""

from __future__ import annotations

import itertools
import re
from collections.abc import Callable, Sequence
from typing import Final, TypeVar

from fuzzfarm.targets.support.chunk_removal import starts_of, without_chunks
from fuzzfarm.targets.toolkit.generation import length_fields
from fuzzfarm.targets.toolkit.wire.dialogs import Dialog, Message

T = TypeVar("T")
MOST_TRIES: Final = 24
_LINE: Final = re.compile(rb"[^\n]*\n|[^\n]+")
_PIECE: Final = re.compile(rb"\r?\n| ?[^ \r\n]{1,32}|.", re.DOTALL)
_SHORT_BYTES: Final = 48
"""The size up to which a line is left whole."""


class Trimmer:
    """One attempt at shortening. `works` runs a sequence, and returns whether it is as good."""

    def __init__(self, works: Callable[[Dialog], bool]) -> None:
        self._works = works
        self._tries = MOST_TRIES

    def trimmed(self, dialog: Dialog) -> Dialog:
        """Return the sequence without the messages, lines and words that it does not need."""
        dialog = tuple(self._reduced(dialog, tuple))
        for index in reversed(range(len(dialog))):
            dialog = self._within(dialog, index, _LINE)
            if len(dialog[index].data) > _SHORT_BYTES:
                dialog = self._within(dialog, index, _PIECE)
        return dialog

    def _within(self, dialog: Dialog, index: int, pattern: re.Pattern[bytes]) -> Dialog:
        old = dialog[index]

        def build(pieces: Sequence[bytes]) -> Dialog:
            data = length_fields.repaired(old.data, b"".join(pieces))
            new = Message(old.direction, data, old.connection)
            return (*dialog[:index], new, *dialog[index + 1 :])

        return build(self._reduced(pattern.findall(old.data), build)) if self._tries else dialog

    def _reduced(self, parts: Sequence[T], build: Callable[[Sequence[T]], Dialog]) -> Sequence[T]:
        """Remove ever smaller runs of parts, from the end to the start."""
        kept, size = list(parts), len(parts) // 2
        while size:
            shorter = filter(None, without_chunks(kept, starts_of(kept, size)))
            for fewer in itertools.islice(shorter, self._tries):
                self._tries -= 1
                if self._works(build(fewer)):
                    kept[:] = fewer
            size = min(size // 2, len(kept) // 2) or int(size > 1)
        return kept
