"""Feeds the shared corpus to one worker: some inputs at the start, and the rest while it fuzzes.

The subject's corpus index records which inputs it needs. With `Spec.features`, those run again only
after a change, in a bounded share of the time. While other inputs are waiting, the worker spends
half of its time on them, in small portions.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import hashlib
import os
import pathlib
import stat
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from fuzzfarm.harness.workers.corpus.corpus_features import CorpusFeatures
from fuzzfarm.harness.workers.corpus.corpus_shares import Shares
from fuzzfarm.harness.workers.protocol import later_seeds
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.corpus_index import (
    CLAIMED,
    IDLE,
    NEEDED,
    SHARED,
    SPENT,
    CorpusIndex,
)
from fuzzfarm.harness.workers.protocol.feature_files import MeasuredInput
from fuzzfarm.harness.workers.protocol.messages import Measured
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.harness.workers.timing.activities import Activity, stopwatch
from fuzzfarm.harness.workers.timing.clock import now_s
from fuzzfarm.harness.workers.timing.watchdog import TICK_S
from fuzzfarm.targets.support.unpatched import unpatched

FIRST: Final = 1000
"""The maximum number of inputs that a worker starts with."""
LOAD_BYTES: Final = 32 << 20
"""The limit on the size of the measured inputs that a worker reads as parents."""
REPLAY_SHARE: Final = 0.1
"""The share of a job's time for the inputs that earlier runs needed."""
LEARNING_FACTOR: Final = 3
"""The factor by which that share grows for a search that can only mutate what it has executed."""
SPOT_CHECKS: Final = 8
"""The number of inputs that run again on unchanged code, in case something else has changed."""
NEGLIGIBLE: Final = 0.05
"""The part of `Spec.load_s` in which further such inputs run."""
SAVE_S = 2.0
SAVE_SHARE = 0.01
"""The shortest interval at which the features are saved, and the share of the time for that."""
FIRST_S: Final = 0.5
"""The seconds that a worker spends on its first inputs before it starts fuzzing."""
PORTION_S: Final = 0.02
"""The seconds that one portion of waiting inputs takes."""
LOOK_S: Final = 1.0
"""The wall-clock seconds between two checks for inputs that other workers have found."""
AGAIN: Final = 8
"""The number of excluded inputs that may fail again before a worker stops retrying them."""
AGAIN_S: Final = 30.0
"""The CPU seconds for which a worker fuzzes before those retries, each of which may hang or kill
the process.
"""
CHANGED_S: Final = 1.0
"""The seconds that failing retries may take before then, if the code has changed."""
FEW: Final = 64
"""The corpus size up to which all inputs are kept, even those that add no coverage."""
NAME_LENGTH: Final = 64
"""The length of an input's file name, which is a SHA-256 in hexadecimal.

Files with other names are ignored until the supervisor imports them.
"""


@dataclasses.dataclass(frozen=True, slots=True)
class SharedInput:
    """An input from the shared corpus.

    `needed` means that the input was measured and adds coverage for the subject. `is_recent` means
    that it was found after this worker started, possibly by this worker.
    """

    name: str
    data: bytes
    needed: bool
    is_recent: bool = False
    is_seed: bool = False
    """Whether it is a seed instead, about which the corpus index has no verdict."""

    @property
    def is_old(self) -> bool:
        """Whether an earlier run or worker has needed it."""
        return bool(self.name) and self.needed and not self.is_recent


class Backlog:
    """The corpus inputs that this worker has yet to run.

    In each run, only one worker per subject has `measures` set.
    """

    def __init__(self, spec: Spec, channel: Channel, max_size_bytes: int) -> None:
        self._channel = channel
        self._folder = spec.store
        self._max_size_bytes = max_size_bytes
        index_path = pathlib.Path(spec.index)
        self._index = CorpusIndex(index_path)
        self.measures = spec.measure
        self._seen = set(spec.deadly)
        """The names of the inputs that this worker has already loaded or must skip."""
        self._verdicts: dict[str, str] = {}
        self._damaged: list[str] = []
        self._rest_until_s = 0.0
        self._looked_s = now_s()
        verdicts = self._index.news()
        every = os.listdir(self._folder)  # noqa: PTH208 - three times as fast as pathlib
        names = [name for name in every if len(name) == NAME_LENGTH]
        self._are_few = len(names) <= FEW
        self._shared = index_path.with_name(SHARED)
        # Each run starts at a different offset, so that no input of a large corpus is always last.
        start = spec.seed % max(len(names), 1)
        names = [name for name in names[start:] + names[:start] if name not in self._seen]
        self.seeds = later_seeds.read(spec)
        """The paths of the seeds that have not run yet."""
        self.on_seed: Callable[[], None] = lambda: None
        """A function to call after each of them."""
        self._new_finds: collections.deque[str] = collections.deque()
        self._needed = collections.deque(name for name in names if verdicts.get(name) == NEEDED)
        self.features: CorpusFeatures | None = None
        if spec.features:
            self.features = CorpusFeatures(pathlib.Path(spec.features), spec.code, {*self._needed})
            self._needed = collections.deque(self.features.in_replay_order(self._needed))
        self._trusted: list[str] = []
        """The needed inputs that do not run, unless their measurements are refuted."""
        self._dropped: set[str] = set()
        self._replay_factor = LEARNING_FACTOR
        self._replayed_s = 0.0
        self._save_at_s = FIRST_S
        claimed = [name for name in names if verdicts.get(name) == CLAIMED]
        unknown = [name for name in names if name not in verdicts]
        spent = [name for name in names if verdicts.get(name) == SPENT]
        self._again = collections.deque(spent if self.measures else ())
        self._again_s = time.process_time() + AGAIN_S
        self._early_s = CHANGED_S if spec.is_changed else 0.0
        self._retried: set[str] = set()
        """The excluded inputs that were handed out, and have not passed since."""
        self._load_s = spec.load_s
        # A small corpus is useful to every run, so concurrent runs do not divide it between them.
        locks = index_path.with_name(f".{index_path.name}.shares")
        shared = self.measures and not self._are_few
        self._unmeasured = Shares(locks if shared else None, claimed + unknown)

    def first(self) -> list[SharedInput]:
        """Return the inputs to start with: the most urgent first, or else the smallest.

        Needed inputs are chosen first, and unmeasured inputs fill the list up to `FIRST`.
        """
        items: dict[str, SharedInput] = {}
        while len(items) < FIRST:
            needed = bool(self._needed)
            name = self._needed.popleft() if needed else self._unmeasured.take()
            if name is None:
                break
            if (item := self._take(name, needed)) is not None:
                items[name] = item
        if not self.measures:
            self._unmeasured = Shares(None, ())  # another worker measures and reports them
        names = sorted(items, key=lambda name: (len(items[name].data), name))
        if self.features is not None:
            names = self.features.in_replay_order(names)
        return [items[name] for name in names]

    def opening(self) -> Iterator[SharedInput]:
        """Yield those of the first inputs for which there is time, and keep the rest for later."""
        items = self.first()
        later = []
        began_s = stopwatch.elapsed_s()
        for item in items:
            limit_s = FIRST_S
            if self.features is not None and not self.features.is_stale(item.name):
                limit_s = min(FIRST_S, NEGLIGIBLE * self._load_s)
            if stopwatch.elapsed_s() - began_s < limit_s:
                with self.replaying(item):
                    yield item
            else:
                later.append(item)
        self.put_back(later[::-1])
        self.send()

    def parents(self) -> list[tuple[bytes, MeasuredInput]]:
        """Return the waiting inputs that have measurements, for a search that mutates them as is.

        Those that were measured on the present code then no longer wait, except for a few.
        """
        features = self.features
        if features is None:
            return []
        self._replay_factor = 1
        found = []
        spare_bytes = LOAD_BYTES
        waiting = self._needed
        self._needed = collections.deque()
        replayed = sum(each.generation == features.generation for each in features.inputs.values())
        for name in waiting:
            if name in features.inputs and spare_bytes > 0 and not features.is_redundant(name):
                if (data := self._read(name)) is None:
                    continue
                found.append((data, features.inputs[name]))
                spare_bytes -= len(data)
            is_spot_check = replayed + len(self._needed) < SPOT_CHECKS
            if features.is_stale(name) or is_spot_check or spare_bytes <= 0:
                self._needed.append(name)
            else:
                self._trusted.append(name)
        return found

    @contextlib.contextmanager
    def replaying(self, item: SharedInput) -> Iterator[None]:
        """Account for the time within this context, in which an input runs."""
        began_s = stopwatch.elapsed_s()
        with stopwatch.doing(Activity.CORPUS):
            yield
        if item.is_old:
            self._replayed_s += stopwatch.elapsed_s() - began_s
        if self._trusted and self.features is not None and self.features.is_refuted:
            self._needed.extend(self._trusted)
            self._trusted.clear()

    @property
    def may_replay(self) -> bool:
        """Whether the inputs that earlier runs needed have time left."""
        if self.features is None:
            return True
        allowed_s = max(self._load_s, REPLAY_SHARE * stopwatch.elapsed_s())
        return self._replayed_s < max(self._replay_factor * allowed_s, FIRST_S)

    @property
    def is_loading(self) -> bool:
        """Whether an input that earlier runs needed has yet to run."""
        return bool(self._needed or (self._again and self._early_s > 0))

    def put_back(self, items: list[SharedInput]) -> None:
        """Put inputs back at the front of their queues, to be run later."""
        for item in items:
            self._seen.discard(item.name)
            if item.needed:
                self._needed.appendleft(item.name)
            elif self.measures:
                self._unmeasured.put_back(item.name)

    def is_due(self) -> bool:
        """Return whether to run a portion now.

        This is called on timer ticks, so half a tick early counts as due.
        """
        if stopwatch.elapsed_s() + TICK_S / 2 < self._rest_until_s:
            return False
        return self.has_waiting or self._tries_again() or now_s() - self._looked_s >= LOOK_S

    @property
    def has_waiting(self) -> bool:
        """Whether any input or seed has yet to run, and may do so now."""
        if self._needed and self.may_replay:
            return True
        return bool(self._new_finds or self._unmeasured or self.seeds)

    def portion(self) -> Iterator[SharedInput]:
        """Yield waiting inputs for `PORTION_S` seconds.

        The next portion is due after a pause as long as this one took.
        """
        began_s = stopwatch.elapsed_s()
        if now_s() - self._looked_s >= LOOK_S:
            self._looked_s = now_s()
            self._look()
        while stopwatch.elapsed_s() - began_s < PORTION_S:
            queue = self._new_finds or self._needed
            needed = bool(self._new_finds or (self._needed and self.may_replay))
            name = queue.popleft() if needed else self._unmeasured.take()
            if name is None and self._tries_again():
                name = self._again.popleft()
                self._retried.add(name)
            if name is None and not self.seeds:
                break
            item = self._take(name, needed, queue is self._new_finds) if name else self._seed()
            if item is not None:
                handed_s = now_s()
                with self.replaying(item):
                    yield item
                if item.name in self._retried:
                    self._early_s -= now_s() - handed_s
            if name is None:
                self.on_seed()
        end_s = stopwatch.elapsed_s()
        self._rest_until_s = end_s + (end_s - began_s)
        if end_s >= self._save_at_s:
            self.save()
        self.send()

    def _tries_again(self) -> bool:
        if not self._again or self._early_s > 0:
            return bool(self._again)
        return len(self._retried) < AGAIN and time.process_time() >= self._again_s

    def judge(self, item: SharedInput, verdict: str) -> None:
        """Record the engine's own verdict on an input that this backlog has handed out."""
        if self.features is not None and not item.is_seed:
            self.features.check(item.name, ())
            if verdict == NEEDED or (verdict == IDLE and self._are_few):
                self.features.record_replay(item.name, len(item.data))
            else:
                self.features.forget(item.name)
        self._note(item, verdict)

    def judge_by_features(
        self, item: SharedInput, size: int, keys: Mapping[int, float], test: int = 0
    ) -> None:
        """Record the features of an input that has passed, and the verdict that follows."""
        assert self.features is not None, "only a worker with the file makes keys"
        if item.name and not item.is_seed:
            self.features.check(item.name, keys)
            is_needed = self.features.record(item.name, size, keys, test)
            self._note(item, NEEDED if is_needed else IDLE)

    def _note(self, item: SharedInput, verdict: str) -> None:
        if verdict != SPENT:
            self._retried.discard(item.name)
        if verdict == IDLE and self._are_few:
            verdict = NEEDED
        if self.measures and not item.is_seed:
            self._verdicts[item.name] = verdict
        if len(self._verdicts) >= FIRST:  # one message for a whole corpus might be too long
            self.send()

    def know(self, name: str) -> None:
        """Mark an input as found by this worker, so that it is never loaded from the corpus."""
        self._seen.add(name)

    @unpatched
    def save(self) -> None:
        """Save the features, and send all verdicts, including those on inputs that others beat."""
        features = self.features
        began_s = stopwatch.elapsed_s()
        if features is not None and self.measures:
            with stopwatch.doing(Activity.CORPUS):
                features.save()
            if not self._are_few:
                self._drop_redundant(features)
        self.send()
        took_s = stopwatch.elapsed_s() - began_s
        self._save_at_s = began_s + max(SAVE_S, took_s / SAVE_SHARE)

    def _drop_redundant(self, features: CorpusFeatures) -> None:
        for name in features.inputs.keys() - self._dropped:
            # The supervisor marks a find as needed when it moves it to the folder.
            if features.is_redundant(name) and pathlib.Path(self._folder, name).exists():
                self._dropped.add(name)
                self._note(SharedInput(name, b"", needed=True), IDLE)

    def send(self) -> None:
        """Send the supervisor the verdicts and damaged files recorded since the last call."""
        if self._verdicts or self._damaged:
            verdicts = self._verdicts
            self._verdicts = {}
            damaged = self._damaged
            self._damaged = []
            self._channel.send(Measured(verdicts, tuple(damaged)))

    def _look(self) -> None:
        # The inputs of many nodes are not few, and their coordinator needs the real verdicts.
        self._are_few = self._are_few and not self._shared.exists()
        for name, verdict in self._index.news().items():
            if verdict == NEEDED:
                self._new_finds.append(name)
            elif verdict == CLAIMED:
                if self.measures:
                    self._unmeasured.add(name)
            else:
                self._seen.add(name)
        self._unmeasured.retry()

    def _seed(self) -> SharedInput | None:
        """Read the next seed. Return None if it is gone, or must be skipped."""
        try:
            data = read_plain(self.seeds.popleft(), self._max_size_bytes)
        except OSError:
            return None
        if data is None or (name := hashlib.sha256(data).hexdigest()) in self._seen:
            return None
        return SharedInput(name, data, needed=False, is_seed=True)

    def _take(self, name: str, needed: bool, is_recent: bool = False) -> SharedInput | None:
        """Read an input. Return None if it was already loaded, has been deleted, or does not match
        its hash.
        """
        if name in self._seen:
            return None
        self._seen.add(name)
        data = self._read(name)
        if data is None:
            return None
        return SharedInput(name, data, needed, is_recent)

    def _read(self, name: str) -> bytes | None:
        data = self._read_file(name)
        if data is None and self.features is not None:
            self.features.forget(name)
        return data

    def _read_file(self, name: str) -> bytes | None:
        path = f"{self._folder}/{name}"
        try:
            data = read_plain(path, self._max_size_bytes)
        except FileNotFoundError:
            if not pathlib.Path(path).is_symlink():
                return None  # it was pruned, because no subject needed it
            data = None
        except OSError:
            data = None
        if data is None or hashlib.sha256(data).hexdigest() != name:
            self._damaged.append(name)
            return None
        return data


def read_plain(path: str, max_size_bytes: int) -> bytes | None:
    """Return the content of a regular file, or None if it is too large or not a regular file.

    This never blocks, not even on a named pipe.
    """
    fd = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    try:
        status = os.fstat(fd)
        if not stat.S_ISREG(status.st_mode) or status.st_size > max_size_bytes:
            return None
        # Read one byte more, so that a file that is still growing fails the hash check.
        return os.read(fd, status.st_size + 1)
    finally:
        os.close(fd)
