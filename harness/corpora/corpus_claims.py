"""Tracks which inputs of a shared corpus each subject needs, and removes those that none needs."""

from __future__ import annotations

import contextlib
import hashlib
import os
import pathlib
import re
from collections.abc import Callable, Collection, Iterator, Mapping

from fuzzfarm.harness.support import locks
from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.harness.workers.protocol.corpus_index import CLAIMED, IDLE, CorpusIndex, lines_of
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError

LONGEST_NAME = 80
"""The maximum number of characters of a subject's name in the file name of its corpus index."""
FEW_LINES = 10_000
"""The number of lines below which a corpus index is not worth compacting."""
BRIEF_S = 1.0
"""Seconds that a run waits for the lock before it goes on without it."""
LOCK_TIMEOUT_S = deadlines.scaled(30.0)
"""Seconds that a command waits for the lock if it cannot work without it."""
_UNSAFE = re.compile(r"[^A-Za-z0-9_.+=-]+")
OLD_COUNT = ".needed"
"""The suffix of obsolete files that older state directories have next to the corpus indexes."""


class Claims:
    """The corpus indexes of one corpus, one for each subject. Several runs may write at once.

    Appending a verdict is safe without the folder's lock. Removing inputs and rewriting an index
    need the lock, and are postponed while another process holds it.
    """

    def __init__(self, folder: pathlib.Path, *, are_disjoint: bool = False) -> None:
        """Open the indexes. With `are_disjoint`, each input is for one test, and the subjects
        without that test never measure it, so their claims do not protect it.
        """
        self._folder = folder
        self._dispensable = (IDLE, CLAIMED) if are_disjoint else (IDLE,)
        self._indexes: dict[pathlib.Path, CorpusIndex] = {}
        self._postponed: dict[str, list[str]] = {}
        """For each subject, the inputs that it found redundant while the lock was not available."""
        self._is_blocked = False
        self.notices: list[str] = []
        """Messages for the user that the run has not shown yet."""

    def prepare(self) -> None:
        """Create the folder, and remove obsolete files from it."""
        self._folder.mkdir(parents=True, exist_ok=True)
        for old in self._folder.glob(f"*{OLD_COUNT}"):
            old.unlink(missing_ok=True)

    def path(self, subject: str) -> pathlib.Path:
        """Return the path of a subject's index. The subject's name may be an address or a path."""
        name = _UNSAFE.sub("-", subject)[:LONGEST_NAME]
        if name != subject:
            name += f"-{hashlib.sha256(subject.encode()).hexdigest()[:12]}"
        return self._folder / name

    def verdicts(self, subject: str) -> Mapping[str, str]:
        """Return the subject's current verdict on each input, by SHA-256."""
        return self._verdicts(self.path(subject))

    def write(self, subject: str, verdicts: Mapping[str, str]) -> None:
        """Append the subject's verdicts on inputs, by SHA-256, to its index."""
        if verdicts:
            with self.locked_if_free():
                self._corpus_index(self.path(subject)).write(verdicts)

    def judge(
        self,
        subject: str,
        verdicts: Mapping[str, str],
        remove: Callable[[str], None],
        rivals: Collection[str] = (),
    ) -> int:
        """Record measured verdicts, `remove` the inputs that no subject needs, and count those.

        `rivals` are the other subjects in the run, which may need any input that they have not
        measured yet. Inputs are removed before the verdicts are written, so that a killed run
        leaves no redundant input that is marked as measured.
        """
        open_to = {self.path(rival) for rival in rivals}
        idle = [name for name, verdict in verdicts.items() if verdict == IDLE]
        with self.locked_if_free() as is_locked:
            if not is_locked:
                self._postponed.setdefault(subject, []).extend(idle)
                self._corpus_index(self.path(subject)).write(verdicts)
                return 0
            if earlier := self._postponed.pop(subject, None):
                own = self.verdicts(subject)
                idle += [name for name in earlier if name not in verdicts and own.get(name) == IDLE]
            others = [
                (self._verdicts(path), CLAIMED if path in open_to else IDLE)
                for path in {*self._folder.iterdir(), *open_to} - {self.path(subject)}
                if not path.name.startswith(".")
            ]
            gone = [
                name
                for name in idle
                if all(known.get(name, usual) in self._dispensable for known, usual in others)
            ]
            for name in gone:
                remove(name)
            self._corpus_index(self.path(subject)).write(verdicts)
        return len(gone)

    def tidy(self, subject: str, folder: pathlib.Path) -> None:
        """Compact a subject's index if most of its lines are outdated or refer to removed
        inputs."""
        self.verdicts(subject)
        if self._corpus_index(self.path(subject)).lines < FEW_LINES:
            return
        with self.locked_if_free() as is_locked:
            if is_locked:
                self._rewrite(self.path(subject), folder)

    def _rewrite(self, path: pathlib.Path, folder: pathlib.Path) -> None:
        with path.open("rb") as old:
            old.seek(0, os.SEEK_END)
            known = self._verdicts(path)
            # A corpus may have 50,000 files, and others wait for the lock.
            names = set(os.listdir(folder))  # noqa: PTH208 - pathlib is slower
            verdicts = {name: verdict for name, verdict in known.items() if name in names}
            if self._corpus_index(path).lines > 2 * len(verdicts):
                write_atomic(path, lines_of(verdicts), durable=False)
                # If this process was suspended meanwhile, others have appended without the lock.
                if late := old.read():
                    with path.open("ab") as new:
                        new.write(late)

    @contextlib.contextmanager
    def locked_if_free(self) -> Iterator[bool]:
        """Hold the lock if it is available within `BRIEF_S`, and yield whether it is held."""
        descriptor = os.open(self._folder, os.O_RDONLY)
        try:
            is_locked = locks.acquire_briefly(descriptor, BRIEF_S)
            if not is_locked and not self._is_blocked:
                self._is_blocked = True
                self.notices.append(
                    f"{locks.holder(descriptor)} holds the lock on {self._folder}; this run keeps "
                    "its new inputs, and removes none while the lock is held"
                )
            yield is_locked
        finally:
            os.close(descriptor)

    @contextlib.contextmanager
    def locked(self) -> Iterator[None]:
        """Hold the lock. Raise FarmError if it is not available within `LOCK_TIMEOUT_S`."""
        descriptor = os.open(self._folder, os.O_RDONLY)
        try:
            if not locks.acquire(descriptor, LOCK_TIMEOUT_S, what=str(self._folder)):
                raise FarmError(
                    f"{locks.holder(descriptor)} has held the lock of {self._folder} for "
                    f"{LOCK_TIMEOUT_S:.0f} s: resume or end that process, and try again"
                )
            yield
        finally:
            os.close(descriptor)

    def _verdicts(self, path: pathlib.Path) -> Mapping[str, str]:
        index = self._corpus_index(path)
        index.news()
        return index.verdicts

    def _corpus_index(self, path: pathlib.Path) -> CorpusIndex:
        return self._indexes.setdefault(path, CorpusIndex(path))
