"""Keeps expensive words, such as a command that stops the server, from using up a run."""

from __future__ import annotations

import dataclasses
import random
import re
from typing import Final

from fuzzfarm.targets.toolkit.wire.dialogs import Dialog

ALLOWED: Final = 1.0
"""The mean cost that inputs with a word may add, in ordinary executions."""
MOST_SUSPECTS: Final = 4096
_WORD: Final = re.compile(rb"[A-Za-z_]{3,32}")


@dataclasses.dataclass(slots=True)
class _Record:
    uses: int = 0
    incidents: int = 0
    cost: float = 0.0


class Throttle:
    """The words of costly inputs. The more a word has cost per use, the more rarely it is sent."""

    def __init__(self, rng: random.Random) -> None:
        self._random = rng.random
        self._records: dict[bytes, _Record] = {}

    def admits(self, dialog: Dialog) -> bool:
        """Return whether to run a sequence, and count the uses of its words if so."""
        known = self._records
        if not known:
            return True
        records = [known[word] for word in known.keys() & _words(dialog)]
        worst = max((one.cost / one.uses for one in records if one.incidents > 1), default=0.0)
        if worst * self._random() > ALLOWED:
            return False
        for record in records:
            record.uses += 1
        return True

    def charge(self, dialog: Dialog, cost: float) -> None:
        """Record that a sequence took as long as `cost` ordinary ones."""
        known, words = self._records, set(_words(dialog))
        # Only the likeliest culprits are charged, so that common words stay free.
        rates = {word: known[word].incidents / known[word].uses for word in known.keys() & words}
        highest = max(rates.values(), default=0.0)
        for word in words:
            is_likely = rates[word] >= highest / 2 if word in rates else len(known) < MOST_SUSPECTS
            if is_likely:
                record = known.setdefault(word, _Record(uses=1))
                record.incidents += 1
                record.cost += cost


def _words(dialog: Dialog) -> list[bytes]:
    return _WORD.findall(b"".join([message.data[:256] for message in dialog]).lower())
