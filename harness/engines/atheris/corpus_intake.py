"""Feeds the corpus to libFuzzer: one part before its first mutation, and the rest while it fuzzes.

libFuzzer runs every file in its corpus folders before it mutates anything, so those folders start
almost empty. Inputs that are needed later are copied into the first folder, which libFuzzer rescans
once a second.
"""

from __future__ import annotations

import collections
import contextlib
import hashlib
import os
import pathlib
import time
from collections.abc import Callable, Collection
from typing import Final

from fuzzfarm.harness.instrumentation.coverage import features_of
from fuzzfarm.harness.protocol import later_seeds
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.corpus_index import IDLE, NEEDED, SPENT
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.harness.workers.corpus.corpus_backlog import FIRST_S, Backlog, Item

TAKEN_S: Final = 10.0
"""The CPU seconds after which libFuzzer has certainly read a file that was added to its folder."""


class Intake:
    """The state of one atheris worker's import of the shared corpus."""

    def __init__(self, spec: Spec, channel: Channel, max_size_bytes: int) -> None:
        self.backlog = Backlog(spec, channel, max_size_bytes)
        self._folder = pathlib.Path(spec.corpus)
        for old in self._folder.glob("?" * 64):  # left by an earlier fork
            old.unlink(missing_ok=True)
        items = self.backlog.first()
        self._first = {item.name: item for item in items if item.data}
        # LibFuzzer skips empty files.
        self.backlog.put_back([item for item in items if not item.data])
        self.receive: Callable[[bytes], None] | None = None
        """The function that takes further inputs, if the fuzzer does not read them from files."""
        self.options = seed_inputs(spec.folder, spec.store, self._first)
        """The arguments to add to libFuzzer's command line."""
        seeds = sum(1 for folder in spec.seeds for _ in os.scandir(folder))
        self._expected = seeds + len(self._first)
        self._began_s = self._cost_s = 0.0
        """The CPU time at which the first initial input ran, and the average CPU seconds per input.

        The average excludes the slowest input, because a check may occasionally measure an
        execution, which can take as long as a thousand others.
        """
        self._latest_s = self._slowest_s = 0.0
        self._judged = 0
        self._reached = self._reached_failing = 0
        self._given: collections.deque[tuple[float, pathlib.Path]] = collections.deque()

    @property
    def note(self) -> str:
        """The remark about the seeds that have not run yet, or ""."""
        return later_seeds.note(len(self.backlog.seeds))

    def initial(self) -> list[bytes]:
        """Return the corpus inputs that are to run before the first mutation."""
        return [item.data for item in self._first.values()]

    def begins(self) -> bool:
        """Return whether libFuzzer's next execution is an initial input, and not yet a mutation."""
        if self._first and self._expected > 0:
            return True
        self.backlog.put_back([*self._first.values()])  # their files have been deleted
        self._first.clear()
        return False

    def next_first(self, data: bytes) -> Item | None:
        """Return the corpus item for the initial input that libFuzzer runs now, or None if it is a
        seed.
        """
        self._expected -= 1
        if not self._began_s:
            self._began_s = self._latest_s = time.process_time()
        return self._first.pop(hashlib.sha256(data).hexdigest(), None)

    def is_late(self, item: Item) -> bool:
        """Return whether the time for initial inputs is over.

        If so, put this input back for later.
        """
        late = time.process_time() - self._began_s > FIRST_S
        if late:
            self.backlog.put_back([item])
        return late

    def judge(self, item: Item, counters: bytes, *, fails: bool) -> bool:
        """Record the coverage of an input and its verdict.

        Return whether to pass it to libFuzzer.
        """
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
            self._slowest_s = max(self._slowest_s, now_s - self._latest_s)
            self._latest_s = now_s
            self._cost_s = (now_s - self._began_s - self._slowest_s) / self._judged
        return verdict == NEEDED

    def give(self, item: Item, cost_s: float | None = None) -> None:
        """Queue an input for libFuzzer, which soon runs it and keeps it if it adds coverage.

        `cost_s` is the CPU time in seconds that the input will take. It defaults to the average.
        """
        if self.receive is not None:
            self.receive(item.data)
        else:
            path = self._folder / item.name
            path.write_bytes(item.data)
            self._given.append((time.process_time(), path))
        if not item.is_recent:  # libFuzzer already has most recent finds, and skips those
            self.backlog.owe(self._cost_s if cost_s is None else cost_s)

    def tidy(self) -> None:
        """Delete the files that libFuzzer has read, and touch the folder so that it reads the
        others.

        libFuzzer rescans a folder only if it was modified in a later second than the previous scan.
        """
        before_s = time.process_time() - TAKEN_S
        while self._given and self._given[0][0] < before_s:
            self._given.popleft()[1].unlink(missing_ok=True)
        if self._given:
            with contextlib.suppress(OSError):
                os.utime(self._folder)


def seed_inputs(scratch: str, folder: str, names: Collection[str]) -> list[str]:
    """Return the option that makes libFuzzer start with these files of a folder, in this order.

    The option takes a comma-separated list. The folder's path may contain a comma, so the list
    refers to the folder by its descriptor.
    """
    if not names:
        return []
    folder = f"/proc/self/fd/{os.open(folder, os.O_RDONLY)}"
    listing = pathlib.Path(scratch) / "first.txt"
    listing.write_text(",".join(f"{folder}/{name}" for name in names), encoding="ascii")
    return [f"-seed_inputs=@{listing}"]


def initial_inputs(spec: Spec, intake: Intake | None) -> list[bytes]:
    """Return the inputs that a search without libFuzzer starts with."""
    folders = spec.seeds if intake is not None else (*spec.seeds, spec.corpus)
    files = (path for folder in folders for path in sorted(pathlib.Path(folder).rglob("*")))
    seeds = [path.read_bytes() for path in files if path.is_file()]
    return [*(intake.initial() if intake is not None else ()), *filter(None, seeds)]
