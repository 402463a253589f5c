"""The folders of inputs that one worker gives to libFuzzer, and their exchange with the corpus."""

from __future__ import annotations

import bisect
import contextlib
import hashlib
import math
import os
import pathlib
import random
import shutil
import time
from collections.abc import Iterable
from typing import Final

from fuzzfarm.harness.workers.protocol.corpus_index import CLAIMED, IDLE, NEEDED, SPENT, CorpusIndex
from fuzzfarm.harness.workers.protocol.messages import SeedsRun
from fuzzfarm.harness.workers.protocol.spec import Spec

ADOPTION_S: Final = 3.0
"""The time within which the supervisor moves a published input to the corpus."""
_SHA1_DIGITS: Final = 40


class PrivateCorpus:
    """A worker's private copy of the corpus, which it can change without affecting others."""

    def __init__(self, spec: Spec) -> None:
        self._spec = spec
        self._root = pathlib.Path(spec.folder, "inputs")
        self.kept, self.found, self.unmeasured, self._sample = (
            self._root / name for name in ("kept", "found", "unmeasured", "sample")
        )
        for folder in (self.kept, self.found, self.unmeasured):
            folder.mkdir(parents=True)
        self._seen = set(spec.deadly)
        """The SHA-256 of each input that is in a folder or was excluded."""
        self._published: dict[str, tuple[str, float]] = {}
        """The SHA-256 and the time of each input that was published, by libFuzzer's name."""
        self._verdicts: dict[str, str] = {}
        self._has_copied = False
        self._index = CorpusIndex(pathlib.Path(spec.index)) if spec.store else None
        files = [path for folder in spec.seeds for path in pathlib.Path(folder).glob("*")]
        files += map(pathlib.Path, spec.inputs)
        self._copy(files, self.kept)
        self._seed_sizes = _sizes_in(self.kept)
        if self._index is not None:
            verdicts = self._index.news()
            stored = pathlib.Path(spec.store).glob("?" * 64)
            needed = (it for it in stored if verdicts.get(it.name) not in (IDLE, SPENT))
            self._copy(needed, self.kept)

    def seeds_after(self, executions: float) -> SeedsRun:
        """Return the seeds that a process with all inputs has run when so many have begun.

        libFuzzer runs the empty input first, and then the files from the smallest to the largest.
        """
        done = len(self._seed_sizes)
        if executions < math.inf:
            sizes = _sizes_in(self.kept)
            ended = max(int(executions) - 2, 0)
            if ended < len(sizes):
                # Among files of one size, the order is unknown.
                smaller = bisect.bisect_left(self._seed_sizes, sizes[ended])
                seeds = bisect.bisect_right(self._seed_sizes, sizes[ended]) - smaller
                ahead = bisect.bisect_right(sizes, sizes[ended]) - ended
                done = smaller + max(seeds - ahead, 0)
        return SeedsRun(done, len(self._seed_sizes))

    def add(self, data: bytes, folder: pathlib.Path) -> None:
        """Write an input to a folder, unless it is already known."""
        name = hashlib.sha256(data).hexdigest()
        if name not in self._seen:
            self._seen.add(name)
            (folder / name).write_bytes(data)

    def add_unmeasured(self, data: bytes) -> None:
        """Write an input that may add no coverage, under the name that libFuzzer would give it."""
        (self.unmeasured / _sha1(data)).write_bytes(data)

    def exclude(self, data: bytes) -> None:
        """Keep a failing input out of the next process."""
        name = hashlib.sha256(data).hexdigest()
        for folder in (self.kept, self.found) if name in self._seen else ():
            (folder / name).unlink(missing_ok=True)

    def sample(self, share: float, chance: random.Random) -> pathlib.Path:
        """Return a folder with a random share of the inputs."""
        shutil.rmtree(self._sample, ignore_errors=True)
        self._sample.mkdir()
        paths = [*self.kept.iterdir()]
        for path in chance.sample(paths, min(len(paths), int(len(paths) * share) + 2)):
            shutil.copyfile(path, self._sample / path.name)
        return self._sample

    def exchange(self) -> None:
        """Publish libFuzzer's new inputs, and give it the finds of other workers."""
        for file in sorted(self._found_names() - self._published.keys()):
            if len(file) == _SHA1_DIGITS:
                self.publish(self.found / file)
        if self._index is not None:
            if self._has_copied:
                # libFuzzer rescans only a folder that changed in a later second than its last scan.
                self.found.touch()
            news = self._index.news().items()
            new = [name for name, it in news if it in (NEEDED, CLAIMED) and name not in self._seen]
            self._copy((pathlib.Path(self._spec.store, name) for name in new), self.found)
            self._has_copied = bool(new)

    def publish(self, path: pathlib.Path) -> None:
        """Hand a file that libFuzzer has written to the supervisor, if it is complete."""
        with contextlib.suppress(FileNotFoundError):  # libFuzzer has found a smaller input
            data = path.read_bytes()
            if _sha1(data) != path.name:
                return
            name = hashlib.sha256(data).hexdigest()
            self._published[path.name] = (name, time.monotonic())
            self._seen.add(name)
            # The name has libFuzzer's length, so the supervisor waits until the content matches.
            pathlib.Path(self._spec.corpus, path.name).write_bytes(data)

    def take_verdicts(self) -> dict[str, str]:
        """Return the new verdicts on published inputs: whether libFuzzer has replaced them."""
        present = self._found_names()
        # A verdict must not arrive before the supervisor has added the input to the corpus.
        latest_s = time.monotonic() - ADOPTION_S
        verdicts = {
            name: NEEDED if file in present else IDLE
            for file, (name, published_s) in self._published.items()
            if published_s < latest_s
        }
        new, self._verdicts = dict(verdicts.items() - self._verdicts.items()), verdicts
        return new

    def keep(self, paths: Iterable[pathlib.Path]) -> None:
        """Move files into the folder that every complete start loads."""
        for path in paths:
            self._published.pop(path.name, None)
            path.replace(self.kept / hashlib.sha256(path.read_bytes()).hexdigest())

    def remove(self) -> None:
        """Delete the folders."""
        shutil.rmtree(self._root, ignore_errors=True)

    def _found_names(self) -> set[str]:
        return set(os.listdir(self.found))  # noqa: PTH208 - it runs each second, on many files

    def _copy(self, files: Iterable[pathlib.Path], folder: pathlib.Path) -> None:
        for path in files:
            with contextlib.suppress(OSError):  # another run has pruned it
                if path.is_file():
                    self.add(path.read_bytes(), folder)


def _sha1(data: bytes) -> str:
    return hashlib.sha1(data, usedforsecurity=False).hexdigest()


def _sizes_in(folder: pathlib.Path) -> list[int]:
    """Return the sizes of the files that libFuzzer runs, which are not empty, in their order."""
    return sorted(filter(None, (entry.stat().st_size for entry in os.scandir(folder))))
