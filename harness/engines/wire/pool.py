"""Chooses the sequence to mutate next, so that each gets a fair share of the time."""

from __future__ import annotations

import dataclasses
import random
from typing import Final

from fuzzfarm.targets.toolkit.wire.dialogs import Dialog

_RIVALS: Final = 3


@dataclasses.dataclass(slots=True)
class PooledSequence:
    """A kept sequence. `spent` is the cost of its mutations so far, in ordinary executions."""

    dialog: Dialog
    size: int
    weight: float
    spent: float = 5.0


class SequencePool:
    """The kept sequences. Those whose mutations are slow or kill the server are chosen less."""

    def __init__(self, rng: random.Random) -> None:
        self._random = rng.random
        self._entries = [
            PooledSequence((), 0, 1.0)
        ]  # mutations of the empty sequence invent messages
        self._dialogs: set[Dialog] = set()

    def add(self, entry: PooledSequence) -> None:
        """Add an entry, whose share of the time is in proportion to its weight."""
        if entry.dialog not in self._dialogs:  # it may reach more in another state of the server
            self._dialogs.add(entry.dialog)
            self._entries.append(entry)

    def choose(self) -> PooledSequence:
        """Return the one of a few random entries that has had the least of its share."""
        entries = self._entries
        rivals = [entries[int(self._random() * len(entries))] for _ in range(_RIVALS)]
        return min(rivals, key=lambda entry: entry.spent / entry.weight)
