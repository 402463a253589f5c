"""What each subject makes of the inputs that they share: which of them may go, which must stay."""

from __future__ import annotations

import contextlib
import hashlib
import os
import pathlib
import re
from collections.abc import Callable, Collection, Iterator, Mapping

from fuzzfarm.harness import locks
from fuzzfarm.harness.home import write_atomic
from fuzzfarm.harness.protocol.corpus_index import CLAIMED, IDLE, Ledger, lines_of
from fuzzfarm.targets.support.errors import FarmError

LONGEST_NAME = 80
"""Characters of a subject's name that name its ledger."""
FEW_LINES = 10_000
"""A ledger of so few lines is not worth writing anew."""
BRIEF_S = 1.0
"""Seconds that a run waits for the lock before it goes on without it."""
LOCK_TIMEOUT_S = 30.0
"""Seconds that a command waits for the lock if it cannot work without it."""
_UNSAFE = re.compile(r"[^A-Za-z0-9_.+=-]+")
OLD_COUNT = ".needed"
"""Ends the names of files that older homes have beside the ledgers."""


class Claims:
    """Ledgers of one folder, one for each subject, which several runs may write at once.

    Appending a verdict is safe without the folder's lock. Removing inputs and rewriting a ledger
    need the lock, and are put off while another process keeps it.
    """

    def __init__(self, folder: pathlib.Path) -> None:
        self._folder = folder
        self._ledgers: dict[pathlib.Path, Ledger] = {}
        self._put_off: dict[str, list[str]] = {}
        """Inputs that each subject found idle while the lock was not available."""
        self._is_blocked = False
        self.notices: list[str] = []
        """Messages for the user that the run has not shown yet."""

    def prepare(self) -> None:
        """Make the folder."""
        self._folder.mkdir(parents=True, exist_ok=True)
        for old in self._folder.glob(f"*{OLD_COUNT}"):
            old.unlink(missing_ok=True)

    def path(self, subject: str) -> pathlib.Path:
        """The ledger of a subject, whose name may hold anything: an address, a path."""
        name = _UNSAFE.sub("-", subject)[:LONGEST_NAME]
        if name != subject:
            name += f"-{hashlib.sha256(subject.encode()).hexdigest()[:12]}"
        return self._folder / name

    def verdicts(self, subject: str) -> Mapping[str, str]:
        """What the subject makes of each input, by sha256, as of now."""
        return self._verdicts(self.path(subject))

    def write(self, subject: str, verdicts: Mapping[str, str]) -> None:
        """Note what the subject makes of inputs, by sha256."""
        if verdicts:
            with self.locked_if_free():
                self._ledger(self.path(subject)).write(verdicts)

    def judge(
        self,
        subject: str,
        verdicts: Mapping[str, str],
        remove: Callable[[str], None],
        rivals: Collection[str] = (),
    ) -> int:
        """Note what came of measuring, and `remove` what no subject needs; returns how many went.

        `rivals` run as well: they may need whatever they have not measured yet.
        Inputs go before it is written that they were measured, so a killed run leaves none behind.
        """
        open_to = {self.path(rival) for rival in rivals}
        idle = [name for name, verdict in verdicts.items() if verdict == IDLE]
        with self.locked_if_free() as is_locked:
            if not is_locked:
                self._put_off.setdefault(subject, []).extend(idle)
                self._ledger(self.path(subject)).write(verdicts)
                return 0
            if earlier := self._put_off.pop(subject, None):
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
                if all(told.get(name, usual) == IDLE for told, usual in others)
            ]
            for name in gone:
                remove(name)
            self._ledger(self.path(subject)).write(verdicts)
        return len(gone)

    def tidy(self, subject: str, folder: pathlib.Path) -> None:
        """Write a ledger anew when most of its lines are outdated, or of inputs that are gone."""
        self.verdicts(subject)
        if self._ledger(self.path(subject)).lines < FEW_LINES:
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
            if self._ledger(path).lines > 2 * len(verdicts):
                write_atomic(path, lines_of(verdicts), durable=False)
                # If this process was suspended meanwhile, others have appended without the lock.
                if late := old.read():
                    with path.open("ab") as new:
                        new.write(late)

    @contextlib.contextmanager
    def locked_if_free(self) -> Iterator[bool]:
        """Hold the lock if it is available within `BRIEF_S`, and provide whether it was."""
        descriptor = os.open(self._folder, os.O_RDONLY)
        try:
            is_locked = locks.acquire_briefly(descriptor, BRIEF_S)
            if not is_locked and not self._is_blocked:
                self._is_blocked = True
                self.notices.append(
                    f"{locks.holder(descriptor)} has the lock of {self._folder}; this run keeps "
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
        ledger = self._ledger(path)
        ledger.news()
        return ledger.verdicts

    def _ledger(self, path: pathlib.Path) -> Ledger:
        return self._ledgers.setdefault(path, Ledger(path))
