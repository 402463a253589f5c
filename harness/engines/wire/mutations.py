"""Mutates the messages of a sequence, and their order."""

from __future__ import annotations

import dataclasses
import random
import re
from collections.abc import Callable, Sequence
from typing import Final, TypeVar

from fuzzfarm.harness.engines.byte_mutation.byte_mutations import ByteMutator
from fuzzfarm.harness.engines.wire.words import TOKEN, WordList
from fuzzfarm.targets.toolkit.generation import length_fields
from fuzzfarm.targets.toolkit.wire.dialogs import CLOSE, SEND, Dialog, Message

T = TypeVar("T")
MOST_MESSAGES: Final = 64
MOST_BYTES: Final = 1 << 15
"""The maximum size of a mutated message."""
MOST_KNOWN: Final = 4096
_NUMBER: Final = re.compile(rb"-?[0-9]+")
_LIMITS: Final = (
    0, 0, 1, 1, 2, 3, 5, 10, 100, 1000, -1, -1, -2, 10**6, 10**20,
    *(2**bits + step for bits in (7, 8, 10, 15, 16, 20, 31, 32, 63, 64) for step in (-1, 0)),
    2**31 - 2, 2**63 - 2, -(2**31), -(2**63),
)  # fmt: skip
_SIZES: Final = (9, 17, 33, 65, 129, 251, 257, 1025, 4097, 16385)
_ENDINGS: Final = (b"\r\n", b"\r\n", b"\n", b"\r\n\r\n", b"\0", b"")
_HEADER_SIZES: Final = (4, 8, 16, 24, 32)
_ROUNDS: Final = (1, 1, 1, 1, 2, 2, 3, 5)


class SequenceMutator:
    """A source of new sequences, which learns messages and words from the ones that are kept."""

    def __init__(self, rng: random.Random, program_words: Sequence[bytes]) -> None:
        self._rng, self._random = rng, rng.random
        self.words = WordList()
        """The words of kept messages and their replies."""
        self.operands = WordList()
        """The words with which the server has compared parts of a message."""
        self._program = program_words
        self._messages = WordList()
        self._dialogs: list[Dialog] = []
        self._current: list[Message] = []
        self._bytes = ByteMutator(rng, self.words.all, self._messages.all)
        self._edits: tuple[Callable[[bytes], bytes], ...] = (
            *(self._change_bytes,) * 5,
            *(self._replace_token,) * 4,
            *(self._add_token,) * 3,
            *(self._change_number,) * 2,
            self._drop_token,
            self._stretch_token,
            self._change_length,
            self._graft,
            self._change_letter,
            self._clear_rest,
        )
        self._moves: tuple[Callable[[list[Message], int], None], ...] = (
            *(self._insert,) * 4,
            self._drop,
            self._drop,
            self._repeat,
            self._swap,
            self._splice,
            self._splice,
            self._split,
            self._join,
            self._other_client,
        )

    def learn(self, dialog: Dialog) -> None:
        """Use the messages and the words of a sequence in later mutations."""
        if len(self._dialogs) < MOST_KNOWN:
            self._dialogs.append(dialog)
        for message in dialog:
            if 0 < len(message.data) <= 1024:
                self._messages.add((message.data,))
                self.words.add_from(message.data)

    def mutate(self, dialog: Dialog) -> Dialog:
        """Return a changed sequence. An empty one gets a message that is made from nothing."""
        self._current = messages = list(dialog)
        for _ in range(self._pick(_ROUNDS)):
            if not messages:
                messages.append(Message(SEND, self._invent()))
                continue
            # The last message is usually the one for which the sequence was kept.
            at = len(messages) - 1 if self._random() < 0.4 else self._below(len(messages))
            old = messages[at]
            if old.direction != SEND or not old.data or self._random() < 0.25:
                self._pick(self._moves)(messages, at)
                continue
            new = self._pick(self._edits)(old.data)[:MOST_BYTES]
            if self._random() < 0.8:
                new = length_fields.repaired(old.data, new)
            messages[at] = Message(SEND, new, old.connection)
        return tuple(messages[:MOST_MESSAGES])

    def _below(self, limit: int) -> int:
        return int(self._random() * limit)

    def _pick(self, choices: Sequence[T]) -> T:
        return choices[int(self._random() * len(choices))]

    def _word(self) -> bytes:
        if self._current and self._random() < 0.15:  # messages that go together name one thing
            data = self._pick(self._current).data
            return data[slice(*self._span(data))]
        words = self._pick((self.words.all, self.operands.all, self._program, ()))
        if words:
            return self._pick(words)
        letter = bytes((self._pick((65, 97)) + self._below(26),))
        number = b"%d" % self._pick(_LIMITS)
        return self._pick((letter, letter, number, letter + number))

    def _invent(self) -> bytes:
        if self._random() < 0.25:
            size = self._pick(_HEADER_SIZES)
            return self._rng.randbytes(1 + self._below(2)).ljust(size, b"\0")
        return b" ".join(self._word() for _ in range(1 + self._below(3))) + self._pick(_ENDINGS)

    def _span(self, data: bytes, pattern: re.Pattern[bytes] = TOKEN) -> tuple[int, int]:
        """Return the start and the end of a random match, or twice a random position."""
        start = self._below(len(data)) if len(data) > 256 and self._random() < 0.5 else 0
        found = list(pattern.finditer(data, start, start + 256))
        return self._pick(found).span() if found else (self._below(len(data) + 1),) * 2

    def _change_bytes(self, data: bytes) -> bytes:
        # A line without its end is never handled, so most changes leave the end alone.
        body = (data.rstrip(b"\r\n") or data) if self._random() < 0.85 else data
        return self._bytes(body, MOST_BYTES) + data[len(body) :]

    def _replace_token(self, data: bytes) -> bytes:
        start, end = self._span(data)
        return data[:start] + self._word() + data[end:]

    def _add_token(self, data: bytes) -> bytes:
        end = self._span(data)[1]
        if self._random() < 0.5 and (line := data.find(b"\n")) > 0:
            end = line - (data[line - 1] == ord("\r"))
        return b"%b %b%b" % (data[:end], self._word(), data[end:])

    def _drop_token(self, data: bytes) -> bytes:
        start, end = self._span(data)
        return data[:start].removesuffix(b" ") + data[end:]

    def _stretch_token(self, data: bytes) -> bytes:
        start, end = self._span(data)
        part = data[start:end] or b"A"
        part = part if self._random() < 0.7 else part + b" "
        size = _SIZES[min(self._below(len(_SIZES)), self._below(len(_SIZES)))]
        return data[:start] + (part * (size // len(part) + 1))[:size] + data[end:]

    def _change_letter(self, data: bytes) -> bytes:
        at = self._pick(self._span(data))
        return data[:at] + bytes((33 + self._below(94),)) + data[at + self._below(2) :]

    def _clear_rest(self, data: bytes) -> bytes:
        """Return the first bytes and then zeros, which make most binary headers valid."""
        if data[:1].isalnum():
            return self._change_letter(data)
        return data[: 1 + self._below(4)].ljust(self._pick(_HEADER_SIZES), b"\0")

    def _change_number(self, data: bytes) -> bytes:
        start, end = self._span(data, _NUMBER)
        if start < end:
            return b"%b%d%b" % (data[:start], self._pick(_LIMITS), data[end:])
        width = self._pick((1, 2, 4, 8))
        form = "big" if self._random() < 0.5 else "little"
        field = length_fields.Field(start, start + width, form, 0, 0)  # type: ignore[arg-type]
        return field.set(data, self._pick(_LIMITS))

    def _change_length(self, data: bytes) -> bytes:
        if not (fields := length_fields.fields_of(data)):
            return self._change_number(data)
        field = self._pick(fields)
        near = field.last - field.first + self._pick((-2, -1, 1, 2))
        return field.set(data, near if self._random() < 0.5 else self._pick(_LIMITS))

    def _graft(self, data: bytes) -> bytes:
        """Return the start of this message with the end of another one."""
        other = self._known()
        return data[: self._span(data)[0]] + other[self._span(other)[0] :]

    def _known(self) -> bytes:
        known = self._messages.all
        return self._pick(known) if known and self._random() < 0.9 else self._invent()

    def _insert(self, messages: list[Message], at: int) -> None:
        messages.insert(at + self._below(2), Message(SEND, self._known(), messages[at].connection))

    def _drop(self, messages: list[Message], at: int) -> None:
        del messages[at : at + 1 + self._below(len(messages) // 2)]

    def _repeat(self, messages: list[Message], at: int) -> None:
        old = messages[at]
        if self._random() < 0.8:
            messages.insert(at + self._below(len(messages) - at + 1), old)
        else:
            pipeline = old.data * self._pick((2, 3, 8, 30))
            messages[at] = dataclasses.replace(old, data=pipeline[:MOST_BYTES])

    def _swap(self, messages: list[Message], at: int) -> None:
        other = self._below(len(messages))
        messages[at], messages[other] = messages[other], messages[at]

    def _splice(self, messages: list[Message], at: int) -> None:
        other = self._pick(self._dialogs) if self._dialogs else ()
        start = self._below(len(other)) if self._random() < 0.5 else 0
        part = other[start : start + 4]
        if self._random() < 0.5:
            messages[at + 1 :] = part
        else:
            messages[at:at] = part

    def _split(self, messages: list[Message], at: int) -> None:
        old = messages[at]
        if len(old.data) > 1:
            cut = 1 + self._below(len(old.data) - 1)
            parts = (old.data[:cut], old.data[cut:])
            messages[at : at + 1] = [Message(SEND, part, old.connection) for part in parts]

    def _join(self, messages: list[Message], at: int) -> None:
        start = self._below(at)
        data = b"".join(message.data for message in messages[start : at + 1])
        messages[start : at + 1] = [Message(SEND, data[:MOST_BYTES], messages[at].connection)]

    def _other_client(self, messages: list[Message], at: int) -> None:
        """Close a connection early, or let another client send a message."""
        old, number, way = messages[at], 1 + self._below(3), self._below(3)
        if way == 0:
            messages.insert(at, Message(CLOSE, b"", old.connection))
        elif way == 1:
            messages[at] = dataclasses.replace(old, connection=number)
        else:
            messages.insert(at + 1, Message(SEND, self._known(), number))
