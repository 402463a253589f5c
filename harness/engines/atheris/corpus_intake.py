"""Brings the corpus to libFuzzer: a part before its first mutation, the rest while it mutates.

libFuzzer runs every file of its folders before it mutates anything. So they hold little at first;
what is needed later is copied into the first of them, where libFuzzer looks once a second.
"""

from __future__ import annotations

import collections
import contextlib
import hashlib
import os
import pathlib
import time
from collections.abc import Collection
from typing import Final

from fuzzfarm.harness.instrumentation.coverage import features_of
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.corpus_index import IDLE, NEEDED, SPENT
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.harness.workers.corpus_backlog import FIRST_S, Backlog, Item

TAKEN_S: Final = 10.0
"""CPU seconds after which libFuzzer has surely read a file that was put into its folder."""


class Intake:
    """What one atheris worker takes from the store."""

    def __init__(self, spec: Spec, channel: Channel, max_size_bytes: int) -> None:
        self.backlog = Backlog(spec, channel, max_size_bytes)
        self._folder = pathlib.Path(spec.corpus)
        for old in self._folder.glob("?" * 64):  # an earlier fork's
            old.unlink(missing_ok=True)
        items = self.backlog.first()
        self._first = {item.name: item for item in items if item.data}
        self.backlog.put_back([item for item in items if not item.data])  # libFuzzer runs none such
        self.options = seed_inputs(spec.folder, spec.store, self._first)
        """Arguments for libFuzzer's command line."""
        seeds = sum(1 for folder in spec.seeds for _ in os.scandir(folder))
        self._expected = seeds + len(self._first)
        self._began_s = self._cost_s = 0.0
        """When the first of them ran, and what one took on average, in CPU seconds: but for the
        dearest, as a check may measure one of many for as long as a thousand others take."""
        self._latest_s = self._dearest_s = 0.0
        self._judged = 0
        self._reached = self._reached_failing = 0
        self._given: collections.deque[tuple[float, pathlib.Path]] = collections.deque()

    def begins(self) -> bool:
        """Whether libFuzzer's next execution is still one of those before its first mutation."""
        if self._first and self._expected > 0:
            return True
        self.backlog.put_back([*self._first.values()])  # their files were gone
        self._first.clear()
        return False

    def next_first(self, data: bytes) -> Item | None:
        """The stored input that libFuzzer runs now; None for a seed."""
        self._expected -= 1
        if not self._began_s:
            self._began_s = self._latest_s = time.process_time()
        return self._first.pop(hashlib.sha256(data).hexdigest(), None)

    def is_late(self, item: Item) -> bool:
        """Whether the search should have begun: then this input has to wait."""
        late = time.process_time() - self._began_s > FIRST_S
        if late:
            self.backlog.put_back([item])
        return late

    def judge(self, item: Item, counters: bytes, *, fails: bool) -> bool:
        """Note what an input reached; whether libFuzzer should have it."""
        features = features_of(counters)
        reached = self._reached | self._reached_failing if fails else self._reached
        verdict = NEEDED if features & ~reached else IDLE
        if fails:
            self._reached_failing |= features
        else:
            self._reached |= features
        if not counters or (fails and verdict == NEEDED):
            verdict = SPENT
        self.backlog.judge(item, verdict)
        if self._first:
            self._judged += 1
            now_s = time.process_time()
            self._dearest_s = max(self._dearest_s, now_s - self._latest_s)
            self._latest_s = now_s
            self._cost_s = (now_s - self._began_s - self._dearest_s) / self._judged
        return verdict == NEEDED

    def give(self, item: Item, cost_s: float | None = None) -> None:
        """Have libFuzzer run an input soon, and keep it if it adds something.

        `cost_s`: CPU seconds that it will take; None: as much as others.
        """
        path = self._folder / item.name
        path.write_bytes(item.data)
        self._given.append((time.process_time(), path))
        if not item.is_news:  # libFuzzer has most of these, and passes over what it has
            self.backlog.owe(self._cost_s if cost_s is None else cost_s)

    def tidy(self) -> None:
        """Remove what libFuzzer has read, and make it look for the rest.

        It does not look into a folder that did not change in a later second than it last looked.
        """
        before_s = time.process_time() - TAKEN_S
        while self._given and self._given[0][0] < before_s:
            self._given.popleft()[1].unlink(missing_ok=True)
        if self._given:
            with contextlib.suppress(OSError):
                os.utime(self._folder)


def seed_inputs(scratch: str, folder: str, names: Collection[str]) -> list[str]:
    """The option that has libFuzzer begin with these files of a folder, in this order.

    It takes a list with commas between, which a path may hold as well: so the folder is named by
    its descriptor.
    """
    if not names:
        return []
    folder = f"/proc/self/fd/{os.open(folder, os.O_RDONLY)}"
    told = pathlib.Path(scratch) / "first.txt"
    told.write_text(",".join(f"{folder}/{name}" for name in names), encoding="ascii")
    return [f"-seed_inputs=@{told}"]
