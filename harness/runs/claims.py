"""What each subject makes of the inputs that they share: which of them may go, which must stay."""

from __future__ import annotations

import contextlib
import hashlib
import os
import pathlib
import re
from collections.abc import Callable, Collection, Mapping

from fuzzfarm.harness.children.ledger import CLAIMED, IDLE, Ledger, lines_of
from fuzzfarm.harness.home import write_atomic
from fuzzfarm.harness.runs.locks import locked

LONGEST_NAME = 80
"""Characters of a subject's name that name its ledger."""
FEW_LINES = 10_000
"""A ledger of so few lines is not worth writing anew."""
_UNSAFE = re.compile(r"[^A-Za-z0-9_.+=-]+")
OLD_COUNT = ".needed"
"""Ends the names of files that older homes have beside the ledgers."""


class Claims:
    """Ledgers of one folder, one for each subject, which several runs may write at once."""

    def __init__(self, folder: pathlib.Path) -> None:
        self._folder = folder
        self._ledgers: dict[pathlib.Path, Ledger] = {}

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
            with self.locked():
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
        with self.locked():
            others = [
                (self._verdicts(path), CLAIMED if path in open_to else IDLE)
                for path in {*self._folder.iterdir(), *open_to} - {self.path(subject)}
                if not path.name.startswith(".")
            ]
            gone = [
                name
                for name, verdict in verdicts.items()
                if verdict == IDLE and all(told.get(name, usual) == IDLE for told, usual in others)
            ]
            for name in gone:
                remove(name)
            self._ledger(self.path(subject)).write(verdicts)
        return len(gone)

    def tidy(self, subject: str, folder: pathlib.Path) -> None:
        """Write a ledger anew when most of its lines are outdated, or of inputs that are gone."""
        verdicts, lines = self.verdicts(subject), self._ledger(self.path(subject)).lines
        if lines < FEW_LINES:
            return
        with self.locked():
            # A corpus may have 50,000 files, and others wait for the lock.
            names = set(os.listdir(folder))  # noqa: PTH208 - pathlib is slower
            verdicts = {
                name: verdict for name, verdict in self.verdicts(subject).items() if name in names
            }
            if lines > 2 * len(verdicts):
                write_atomic(self.path(subject), lines_of(verdicts), durable=False)

    def locked(self) -> contextlib.AbstractContextManager[None]:
        """The lock that keeps other runs from writing."""
        return locked(self._folder)

    def _verdicts(self, path: pathlib.Path) -> Mapping[str, str]:
        ledger = self._ledger(path)
        ledger.news()
        return ledger.verdicts

    def _ledger(self, path: pathlib.Path) -> Ledger:
        return self._ledgers.setdefault(path, Ledger(path))
