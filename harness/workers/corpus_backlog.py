"""The corpus as one worker sees it: what it begins with, and what it takes in beside its search.

The subject's ledger says what was measured, in this run or an earlier one. While something waits,
the worker gives half of its time to it, in small portions.
"""

from __future__ import annotations

import collections
import dataclasses
import hashlib
import os
import pathlib
import stat
import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.corpus_index import CLAIMED, IDLE, NEEDED, SPENT, Ledger
from fuzzfarm.harness.protocol.messages import Measured
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.harness.workers.clock import now_s
from fuzzfarm.harness.workers.corpus_shares import Shares
from fuzzfarm.harness.workers.watchdog import TICK_S

FIRST: Final = 1000
"""Inputs that a worker begins with, at most."""
FIRST_S: Final = 0.5
"""CPU seconds that it gives them before its search begins."""
PORTION_S: Final = 0.02
"""CPU seconds of a portion."""
LOOK_S: Final = 1.0
"""Wall seconds between two looks for what other workers found."""
AGAIN: Final = 8
"""Inputs that were set aside, as they failed, and that a worker tries again: the subject may be
mended."""
AGAIN_S: Final = 30.0
"""CPU seconds that its search comes first: each of them may hang, or end the process."""
FEW: Final = 64
"""Number of inputs that are all worth having, because they are few."""
NAME_LETTERS: Final = 64
"""Length of an input's name, a SHA-256 in hexadecimal. Files with other names are no inputs yet:
the supervisor takes them in."""


@dataclasses.dataclass(frozen=True, slots=True)
class Item:
    """An input of the store. `needed`: it was measured, and the subject needs it; `is_news`: since
    this worker began, maybe by itself."""

    name: str
    data: bytes
    needed: bool
    is_news: bool = False


class Backlog:
    """Inputs that wait for this worker. Only one worker of a run and a subject `measures`."""

    def __init__(self, spec: Spec, channel: Channel, max_size_bytes: int) -> None:
        self._channel = channel
        self._folder = spec.store
        self._max_size_bytes = max_size_bytes
        ledger = pathlib.Path(spec.ledger)
        self._ledger = Ledger(ledger)
        self.measures = spec.measure
        self._seen = set(spec.deadly)
        """Names that need not be taken in (again)."""
        self._verdicts: dict[str, str] = {}
        self._damaged: list[str] = []
        self._rest_until_s = self._owed_s = 0.0
        self._looked_s = now_s()
        verdicts = self._ledger.news()
        every = os.listdir(self._folder)  # noqa: PTH208 - three times as fast as pathlib
        names = [name for name in every if len(name) == NAME_LETTERS]
        self._are_few = len(names) <= FEW
        # Each run begins elsewhere, so that none of a large corpus is always the last.
        start = spec.seed % max(len(names), 1)
        names = [name for name in names[start:] + names[:start] if name not in self._seen]
        self._news: collections.deque[str] = collections.deque()
        self._needed = collections.deque(name for name in names if verdicts.get(name) == NEEDED)
        claimed = [name for name in names if verdicts.get(name) == CLAIMED]
        unknown = [name for name in names if name not in verdicts]
        spent = [name for name in names if verdicts.get(name) == SPENT]
        self._again = collections.deque(spent[:AGAIN] if self.measures else ())
        self._again_s = time.process_time() + AGAIN_S
        # Few inputs are worth having in each run, so each takes them all.
        locks = ledger.with_name(f".{ledger.name}.shares")
        shared = self.measures and not self._are_few
        self._unmeasured = Shares(locks if shared else None, claimed + unknown)

    def first(self) -> list[Item]:
        """What to begin with, smallest first: needed inputs, and others where these are few."""
        items: list[Item] = []
        while len(items) < FIRST:
            needed = bool(self._needed)
            name = self._needed.popleft() if needed else self._unmeasured.take()
            if name is None:
                break
            item = self._take(name, needed)
            if item is not None:
                items.append(item)
        if not self.measures:
            self._unmeasured = Shares(None, ())  # another worker measures them, and tells
        return sorted(items, key=lambda item: (len(item.data), item.name))

    def put_back(self, items: list[Item]) -> None:
        """Take these in later, before all others."""
        for item in items:
            self._seen.discard(item.name)
            if item.needed:
                self._needed.appendleft(item.name)
            elif self.measures:
                self._unmeasured.put_back(item.name)

    def is_due(self) -> bool:
        """Whether a portion is to be taken now; asked at ticks, so half of one early is in time."""
        if time.process_time() + TICK_S / 2 < self._rest_until_s:
            return False
        return (
            bool(self._news or self._needed or self._unmeasured or self._tries_again())
            or now_s() - self._looked_s >= LOOK_S
        )

    def portion(self) -> Iterator[Item]:
        """Inputs for `PORTION_S`; then none is due for as long as they took."""
        began_s = time.process_time()
        if now_s() - self._looked_s >= LOOK_S:
            self._looked_s = now_s()
            self._look()
        while time.process_time() - began_s + self._owed_s < PORTION_S:
            queue = self._news or self._needed
            needed = bool(queue)
            name = queue.popleft() if needed else self._unmeasured.take()
            if name is None and self._tries_again():
                name = self._again.popleft()
            if name is None:
                break
            item = self._take(name, needed, queue is self._news)
            if item is not None:
                yield item
        end_s = time.process_time()
        self._rest_until_s = end_s + (end_s - began_s) + 2 * self._owed_s
        self._owed_s = 0.0
        self.say()

    def _tries_again(self) -> bool:
        return bool(self._again) and time.process_time() >= self._again_s

    def owe(self, cost_s: float) -> None:
        """Count CPU seconds that an input of this portion will take after it."""
        self._owed_s += cost_s

    def judge(self, item: Item, verdict: str) -> None:
        """Note what the subject makes of an input that it was given."""
        if verdict == IDLE and self._are_few:
            verdict = NEEDED
        if self.measures and not (item.needed and verdict == NEEDED):
            self._verdicts[item.name] = verdict

    def know(self, name: str) -> None:
        """Never take this input in: it is the worker's own."""
        self._seen.add(name)

    def say(self) -> None:
        """Tell the supervisor all verdicts since the last time."""
        if self._verdicts or self._damaged:
            verdicts, self._verdicts = self._verdicts, {}
            damaged, self._damaged = self._damaged, []
            self._channel.say(Measured(verdicts, tuple(damaged)))

    def _look(self) -> None:
        for name, verdict in self._ledger.news().items():
            if verdict == NEEDED:
                self._news.append(name)
            elif verdict == CLAIMED:
                if self.measures:
                    self._unmeasured.add(name)
            else:
                self._seen.add(name)
        self._unmeasured.retry()

    def _take(self, name: str, needed: bool, is_news: bool = False) -> Item | None:
        """Read an input, unless it was taken already, is gone, or is not what its name says."""
        if name in self._seen:
            return None
        self._seen.add(name)
        path = f"{self._folder}/{name}"
        try:
            data = read_plain(path, self._max_size_bytes)
        except FileNotFoundError:
            if not pathlib.Path(path).is_symlink():
                return None  # no subject needed it any more
            data = None
        except OSError:
            data = None
        if data is None or hashlib.sha256(data).hexdigest() != name:
            self._damaged.append(name)
            return None
        return Item(name, data, needed, is_news)


def read_plain(path: str, max_size_bytes: int) -> bytes | None:
    """The content of a regular file that is not too large; never waits, as for a named pipe."""
    fd = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    try:
        status = os.fstat(fd)
        if not stat.S_ISREG(status.st_mode) or status.st_size > max_size_bytes:
            return None
        return os.read(fd, status.st_size + 1)  # a byte more: one that grows fits no name
    finally:
        os.close(fd)
