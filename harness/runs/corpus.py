"""The corpus of one check: content-addressed files in one folder that all its subjects share.

Nothing here reads the whole corpus: its files are listed, and each is looked into by the worker
that measures it (`harness/workers/corpus_backlog.py`).
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import hashlib
import itertools
import os
import pathlib
import re
import stat
import time
from collections.abc import Collection, Iterable, Iterator, Mapping

from fuzzfarm.harness.protocol.corpus_index import CLAIMED, NEEDED
from fuzzfarm.harness.runs.corpus_claims import Claims
from fuzzfarm.harness.runs.inbox import Inbox
from fuzzfarm.harness.runs.seeds import too_big

_SHA256 = re.compile(r"[0-9a-f]{64}")
_SHA1 = re.compile(r"[0-9a-f]{40}")
SETTLED_S = 600.0
"""A file whose content does not fit its name is being written, by a worker that may be paused just
now, unless it is older than this."""
CLOCK_TICK_S = 0.1
"""A new file may seem older than this moment by less than this."""
FOREIGN_S = 0.2
"""Seconds at a time for files that are not named by their content."""
LISTING_SHARE = 0.01
"""Part of the time that may go into listing the folder: it is rarer, the more there is to list."""


@dataclasses.dataclass(frozen=True, slots=True)
class Adopted:
    """Inputs that became part of the corpus, as (sha256, size in bytes); and what was set aside."""

    kept: tuple[tuple[str, int], ...] = ()
    problems: tuple[str, ...] = ()


@dataclasses.dataclass(frozen=True, slots=True)
class Unfit:
    """Why a file is no input; `settled`: it will not become one either."""

    reason: str
    settled: bool = True


class Corpus:
    """`folder` holds the inputs, `set_aside` what was damaged."""

    def __init__(
        self,
        folder: pathlib.Path,
        claims: Claims,
        inbox: Inbox,
        set_aside: pathlib.Path,
        max_size_bytes: int,
    ) -> None:
        self.folder = folder
        self.claims = claims
        self.inbox = inbox
        self.measured = self.removed = 0
        """Inputs that workers of this run measured, and those of them that nobody needed."""
        self._set_aside = set_aside
        self._max_size_bytes = max_size_bytes
        self._names: set[str] = set()
        """Files of the folder, as of the last look."""
        self._foreign: collections.deque[str] = collections.deque()
        """Files that are not named by their content, or did not fit it when a worker read them."""
        self._subjects: frozenset[str] = frozenset()
        """Names of the subjects that run now."""
        self._prepared_s = time.time() - CLOCK_TICK_S
        self._look_s = 0.0
        self._changed_ns = 0

    def prepare(self, subjects: Collection[str] = ()) -> Adopted:
        """Make the folders, and take in what a person or a killed run left there.

        It is claimed for these subjects. Each job asks for it before it begins; what comes during
        the run may still be being written.
        """
        first = not self._look_s
        self.folder.mkdir(parents=True, exist_ok=True)
        self.claims.prepare()
        self.inbox.open()
        self._subjects = frozenset(subjects)
        for subject in subjects:
            self.claims.tidy(subject, self.folder)
        self._look()
        with contextlib.closing(self.inbox.left()) as files:
            left = ((path, "") for path in files)
            return self._adopt(itertools.chain(left, self._waiting()), subjects, settled=first)

    def adopt(self, subjects: Collection[str], *, settled: bool = False) -> Adopted:
        """Take in what came since the last call, from workers and by itself.

        `settled`: nobody writes any more, so what does not fit its name now never will.
        """
        if settled or time.monotonic() >= self._look_s:
            came = dict.fromkeys(self._look(), CLAIMED)
            for subject in subjects:
                self._note(subject, came)
        found = itertools.chain(self.inbox.found(), self._waiting())
        adopted = self._adopt(found, subjects, settled=settled)
        if settled:
            self.inbox.close()
        return adopted

    def judge(self, subject: str, verdicts: Mapping[str, str], damaged: Iterable[str] = ()) -> None:
        """Take in what a worker measured: by sha256, what its subject makes of the input."""
        self._foreign.extend(damaged)
        if verdicts:
            self.measured += len(verdicts)
            rivals = self._subjects - {subject}
            self.removed += self.claims.judge(subject, verdicts, self._remove, rivals)

    def size(self) -> int:
        """Number of inputs."""
        return len(self._names)

    def _remove(self, name: str) -> None:
        if _SHA256.fullmatch(name):
            (self.folder / name).unlink(missing_ok=True)
            self._names.discard(name)

    def _look(self) -> list[str]:
        """List the folder, if it changed; returns inputs that were not there the last time."""
        changed_ns = self.folder.stat().st_mtime_ns
        if changed_ns == self._changed_ns:
            return []
        # Another change in the same tick of the file system's clock would leave no trace.
        self._changed_ns = changed_ns if time.time_ns() - changed_ns > 1e9 else 0
        began_s = time.monotonic()
        names = os.listdir(self.folder)  # noqa: PTH208 - three times as fast as pathlib
        there = {name for name in names if name[0] != "."}
        new = there - self._names
        self._names = there
        inputs = [name for name in new if _SHA256.fullmatch(name)]
        self._foreign.extend(new.difference(inputs))
        now_s = time.monotonic()
        self._look_s = now_s + (now_s - began_s) / LISTING_SHARE
        return inputs

    def _waiting(self) -> Iterator[tuple[pathlib.Path, str]]:
        """Files of the folder whose content is to be looked at, for so long as that may take."""
        end_s = time.monotonic() + FOREIGN_S
        for _ in range(len(self._foreign)):  # those that are not settled come back
            if time.monotonic() > end_s:
                return
            yield self.folder / self._foreign.popleft(), ""

    def _adopt(
        self,
        files: Iterable[tuple[pathlib.Path, str]],
        subjects: Collection[str],
        *,
        settled: bool,
    ) -> Adopted:
        """Take files into the corpus, each with the subject whose worker found it, if one did."""
        kept: list[tuple[str, int]] = []
        problems: list[str] = []
        verdicts: dict[str, dict[str, str]] = {subject: {} for subject in subjects}
        for path, finder in files:
            data = self._read(path)
            if data is None:
                continue
            if isinstance(data, Unfit):
                if settled or data.settled:
                    problems.append(self._put_aside(path, data.reason))
                    self._names.discard(path.name)
                elif path.parent == self.folder:
                    self._foreign.append(path.name)
                continue
            name = hashlib.sha256(data).hexdigest()
            if path.name != name:
                try:
                    path.replace(self.folder / name)
                except FileNotFoundError:  # another run on this home was faster
                    continue
                if path.parent == self.folder:
                    self._names.discard(path.name)
                if name not in self._names:
                    kept.append((name, len(data)))
                self._names.add(name)
            for subject, told in verdicts.items():
                told[name] = NEEDED if subject == finder else CLAIMED
        for subject, told in verdicts.items():
            self._note(subject, told)
        problems += self.claims.notices
        self.claims.notices.clear()
        return Adopted(tuple(kept), tuple(problems))

    def _note(self, subject: str, verdicts: Mapping[str, str]) -> None:
        """Write down what is new to a subject: a claim says less than what it measured."""
        if verdicts:
            known = self.claims.verdicts(subject)
            new = {
                name: verdict
                for name, verdict in verdicts.items()
                if name not in known or (verdict == NEEDED and known[name] != NEEDED)
            }
            self.claims.write(subject, new)

    def _read(self, path: pathlib.Path) -> bytes | Unfit | None:
        """The content of a file that is an input; None when it is gone."""
        try:
            status = path.stat()
            if not stat.S_ISREG(status.st_mode):  # reading a named pipe would never end
                return Unfit("it is not a regular file")
            if status.st_size > self._max_size_bytes:
                return Unfit(too_big(status.st_size, self._max_size_bytes))
            data = path.read_bytes()
        except FileNotFoundError:
            return Unfit("it links to nothing") if path.is_symlink() else None
        except OSError as error:
            return Unfit(f"unreadable: {error.strerror}")
        if _fits(path.name, data):
            return data
        old = status.st_mtime < max(self._prepared_s, time.time() - SETTLED_S)
        return Unfit("its content does not fit its name", settled=old)

    def _put_aside(self, path: pathlib.Path, why: str) -> str:
        place = self._set_aside / path.name
        number = 0
        try:
            self._set_aside.mkdir(parents=True, exist_ok=True)
            while place.exists() or place.is_symlink():
                number += 1
                place = self._set_aside / f"{path.name}.{number}"
            path.rename(place)
        except OSError as error:
            return f"corpus file {path}: {why}; it could not be set aside: {error.strerror}"
        return f"corpus file {path}: {why}; set aside as {place}"


def _fits(name: str, data: bytes) -> bool:
    """Whether a name that is a hash is that of the content."""
    if _SHA256.fullmatch(name):
        return hashlib.sha256(data).hexdigest() == name
    return not _SHA1.fullmatch(name) or hashlib.sha1(data).hexdigest() == name
