"""Looks past the differences that a worker has confirmed, and generates them less often.

A replay reports the first difference of an input. To report a later one, the worker queues the same
commands after lines such as `#known XINFO GROUPS: lag is another number`, which name differences to
pass over. The verdict on an input therefore never depends on what a process has seen before.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Iterable, Sequence
from typing import Final

Found = tuple[str, str]
"""A difference at one step: the name of the command and the kind of difference."""

MARKER: Final = b"#known "
FAMILIAR: Final = 3
"""The number of inputs that must confirm a difference before a worker stops replaying it."""
MOST_AVOIDED: Final = 0.85
"""The highest probability of avoiding a command. Another bug may need the same arguments."""
MOST_WAITING: Final = 32
MOST_WORDS: Final = 50_000
"""The number of pairs of a command and an argument after which the counts start again."""
_DOUBT: Final = 3
"""The number of agreeing replies assumed for each argument, so that rare ones look safe."""


def passed_over(data: bytes) -> frozenset[Found]:
    """Return the differences that the `#known` lines of an input name."""
    lines = (line for line in data.split(b"\n") if line.startswith(MARKER))
    parts = (line[len(MARKER) :].decode("latin-1").partition(": ") for line in lines)
    return frozenset((name, what) for name, _, what in parts if name and what)


def commands_of(data: bytes) -> bytes:
    """Return an input without its `#known` lines."""
    if MARKER not in data:
        return data
    return b"\n".join(line for line in data.split(b"\n") if not line.startswith(MARKER))


def passing_over(differences: Iterable[Found], data: bytes) -> bytes:
    """Return an input with the same commands, whose check passes over these differences."""
    lines = (f"{name}: {what}\n".encode("latin-1", "replace") for name, what in sorted(differences))
    return b"".join(MARKER + line for line in lines) + commands_of(data)


@dataclasses.dataclass(slots=True)
class ConfirmedDifferences:
    """The differences that one worker has confirmed, and the arguments with which they occur."""

    confirmed: collections.Counter[Found] = dataclasses.field(default_factory=collections.Counter)
    """For each difference, the number of inputs that reproduced it."""
    names: dict[tuple[Found, frozenset[bytes]], str] = dataclasses.field(default_factory=dict)
    """The full name of a difference, by the options that its command had."""
    waiting: collections.deque[bytes] = dataclasses.field(
        default_factory=lambda: collections.deque(maxlen=MOST_WAITING)
    )
    """The inputs that have shown a new difference after known ones, and are to be run next."""
    _sent: collections.Counter[tuple[str, bytes | int | None]] = dataclasses.field(
        default_factory=collections.Counter
    )
    _differed: collections.Counter[tuple[str, bytes | int | None]] = dataclasses.field(
        default_factory=collections.Counter
    )

    def familiar(self) -> frozenset[Found]:
        """Return the differences at a command that need no further confirmation."""
        counts = self.confirmed.items()
        return frozenset(found for found, count in counts if count >= FAMILIAR and found[0])

    def count(self, name: str, words: Sequence[bytes], *, is_known: bool) -> None:
        """Record that a command was compared, and whether it showed a known difference."""
        if not is_known and not self._differed[name, None]:
            return
        if len(self._sent) > MOST_WORDS:
            self._sent.clear()
            self._differed.clear()
        traits = [(name, trait) for trait in {None, len(words), *words[1:]}]
        self._sent.update(traits)
        if is_known:
            self._differed.update(traits)

    def risk(self, name: str, words: Sequence[bytes] = ()) -> float:
        """Return the probability with which to avoid a command that may show a known difference.

        It is the share of such differences for the command, or for the worst of its arguments.
        """
        if not self._differed[name, None]:
            return 0.0
        traits = (None, len(words), *words[1:])
        worst = max(self._differed[name, it] / (self._sent[name, it] + _DOUBT) for it in traits)
        return min(worst, MOST_AVOIDED)
