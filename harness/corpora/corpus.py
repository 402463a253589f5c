"""The corpus of one check: a folder of content-addressed files that all its subjects share.

This module only lists the files and never reads the whole corpus. Each file is read by the worker
that measures its coverage (`harness/workers/corpus/corpus_backlog.py`).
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
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping

from fuzzfarm.harness.corpora.corpus_claims import Claims
from fuzzfarm.harness.corpora.inbox import Inbox
from fuzzfarm.harness.corpora.seeds import too_big
from fuzzfarm.harness.workers.protocol.corpus_index import CLAIMED, IDLE, NEEDED, PROTECTING

_SHA256 = re.compile(r"[0-9a-f]{64}")
_SHA1 = re.compile(r"[0-9a-f]{40}")
SETTLED_S = 600.0
"""The age at which a file whose content does not match its hash name counts as damaged.

A younger file may still be being written by a paused worker.
"""
CLOCK_TICK_S = 0.1
"""The clock resolution allowed for: a new file's timestamp may lag by up to this many seconds."""
FOREIGN_S = 0.2
"""The time limit for one pass over the files that are not named by their hash, in seconds."""
LISTING_SHARE = 0.01
"""The share of time spent listing the folder. A larger folder is therefore listed less often."""


@dataclasses.dataclass(frozen=True, slots=True)
class Adopted:
    """The inputs added to the corpus as (SHA-256, size in bytes), and messages about problems."""

    kept: tuple[tuple[str, int], ...] = ()
    problems: tuple[str, ...] = ()


@dataclasses.dataclass(frozen=True, slots=True)
class Unfit:
    """The reason why a file is not a valid input. `settled` means that waiting will not help."""

    reason: str
    settled: bool = True


class Corpus:
    """A corpus whose inputs are in `folder`. Damaged files are moved to `set_aside`."""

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
        self.removed = 0
        """The number of inputs that this run has removed as redundant."""
        self.arrived = 0
        """The number of inputs that other processes have put into the folder during the run."""
        self.found = collections.defaultdict[str, set[str]](set)
        """For each subject, the inputs that no run before this one has needed."""
        self._set_aside = set_aside
        self._max_size_bytes = max_size_bytes
        self._names: set[str] = set()
        """The names of the files in the folder when it was last listed."""
        self._foreign: collections.deque[str] = collections.deque()
        """Files to examine, because they are not named by their hash or do not match it."""
        self._subjects: frozenset[str] = frozenset()
        """The names of the subjects in the current run."""
        self._prepared_s = time.time() - CLOCK_TICK_S
        self._next_listing_s = 0.0
        self._changed_ns = 0

    def prepare(self, subjects: Collection[str] = ()) -> Adopted:
        """Create the folders, and add the files that a user or a killed run left in them.

        The added inputs are marked as not yet measured for `subjects`. Each job calls this method
        before it starts; on later calls, new files may still be being written.
        """
        first = not self._next_listing_s
        self.folder.mkdir(parents=True, exist_ok=True)
        self.claims.prepare()
        self.inbox.open()
        self._subjects = frozenset(subjects)
        for subject in subjects:
            self.claims.tidy(subject, self.folder)
        self._list_new()
        with contextlib.closing(self.inbox.left()) as files:
            left = ((path, "") for path in files)
            return self._adopt(itertools.chain(left, self._waiting()), subjects, settled=first)

    def adopt(self, subjects: Collection[str], *, settled: bool = False) -> Adopted:
        """Add the inputs that workers found, or that appeared in the folder, since the last call.

        `settled` means that all writers have finished, so a file that does not match its hash name
        is damaged.
        """
        if settled or time.monotonic() >= self._next_listing_s:
            appeared = dict.fromkeys(self._list_new(), CLAIMED)
            self.arrived += len(appeared)
            for subject in subjects:
                self._note(subject, appeared)
        # A damaged file is set aside first, because a worker may have found its input again.
        found = itertools.chain(self._waiting(), self.inbox.found())
        adopted = self._adopt(found, subjects, settled=settled)
        if settled:
            self.inbox.close()
        return adopted

    def judge(
        self,
        subject: str,
        verdicts: Mapping[str, str],
        damaged: Iterable[str] = (),
        may_leave: Callable[[str], bool] = lambda _: False,
    ) -> None:
        """Record a worker's verdicts on inputs (by SHA-256), and remove redundant inputs.

        An input that an earlier run has needed counts as redundant only if `may_leave` agrees.
        The files in `damaged` are queued for examination.
        """
        self._foreign.extend(damaged)
        known = self.claims.verdicts(subject) if verdicts else {}
        found = self.found[subject]
        accepted = {}
        for name, verdict in verdicts.items():
            if known.get(name) not in PROTECTING:
                found.add(name)
            elif verdict == known[name]:
                continue
            if verdict != IDLE or name in found or may_leave(name):
                accepted[name] = verdict
        if accepted:
            other_subjects = self._subjects - {subject}
            self.removed += self.claims.judge(subject, accepted, self._remove, other_subjects)

    def size(self) -> int:
        """Return the number of inputs."""
        return len(self._names)

    def _remove(self, name: str) -> None:
        if _SHA256.fullmatch(name):
            (self.folder / name).unlink(missing_ok=True)
            self._names.discard(name)

    def _list_new(self) -> list[str]:
        """List the folder if it has changed, and return the inputs that are new since last time."""
        changed_ns = self.folder.stat().st_mtime_ns
        if changed_ns == self._changed_ns:
            return []
        # A recent timestamp is not trusted, because a second change within the same clock tick
        # would not alter it.
        self._changed_ns = changed_ns if time.time_ns() - changed_ns > 1e9 else 0
        began_s = time.monotonic()
        names = os.listdir(self.folder)  # noqa: PTH208 - three times as fast as pathlib
        listed = {name for name in names if name[0] != "."}
        new = listed - self._names
        self._names = listed
        inputs = [name for name in new if _SHA256.fullmatch(name)]
        self._foreign.extend(new.difference(inputs))
        now_s = time.monotonic()
        self._next_listing_s = now_s + (now_s - began_s) / LISTING_SHARE
        return inputs

    def _waiting(self) -> Iterator[tuple[pathlib.Path, str]]:
        """Yield the files that need to be examined, for at most `FOREIGN_S` seconds."""
        end_s = time.monotonic() + FOREIGN_S
        for _ in range(len(self._foreign)):  # unfinished files are appended again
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
        """Add files to the corpus. Each comes with the subject whose worker found it, or ""."""
        kept: list[tuple[str, int]] = []
        problems: list[str] = []
        verdicts: dict[str, dict[str, str]] = {subject: {} for subject in subjects}
        for path, finder in files:
            data = self._read(path)
            if data is None:
                continue
            if isinstance(data, Unfit):
                problems += self._reject(path, data.reason, settled=settled or data.settled)
                continue
            name = hashlib.sha256(data).hexdigest()
            if not finder and path.parent != self.folder and self._was_dropped(name, subjects):
                path.unlink(missing_ok=True)
                continue
            if path.name != name:
                try:
                    path.replace(self.folder / name)
                except FileNotFoundError:  # another run has already moved the file
                    continue
                if path.parent == self.folder:
                    self._names.discard(path.name)
                if name not in self._names:
                    kept.append((name, len(data)))
                self._names.add(name)
            for subject, own_verdicts in verdicts.items():
                own_verdicts[name] = NEEDED if subject == finder else CLAIMED
        for subject, own_verdicts in verdicts.items():
            self._note(subject, own_verdicts)
        problems += self.claims.notices
        self.claims.notices.clear()
        return Adopted(tuple(kept), tuple(problems))

    def _reject(self, path: pathlib.Path, reason: str, *, settled: bool) -> list[str]:
        """Set an unfit file aside and return the message, or leave it for a later look."""
        if settled:
            self._names.discard(path.name)
            return [self._put_aside(path, reason)]
        if path.parent == self.folder:
            self._foreign.append(path.name)
        return []

    def _was_dropped(self, name: str, subjects: Collection[str]) -> bool:
        return {self.claims.verdicts(subject).get(name) for subject in subjects} == {IDLE}

    def _was_needed(self, name: str) -> bool:
        return any(self.claims.verdicts(it).get(name) in PROTECTING for it in self._subjects)

    def _note(self, subject: str, verdicts: Mapping[str, str]) -> None:
        """Record the verdicts that are new for a subject. A claim never replaces a measurement."""
        if verdicts:
            known = self.claims.verdicts(subject)
            new = {
                name: verdict
                for name, verdict in verdicts.items()
                if name not in known or (verdict == NEEDED and known[name] != NEEDED)
            }
            self.found[subject].update(
                name for name in new if new[name] == NEEDED and known.get(name) not in PROTECTING
            )
            self.claims.write(subject, new)

    def _read(self, path: pathlib.Path) -> bytes | Unfit | None:
        """Return a file's content, or `Unfit` if it is not a valid input, or None to skip it."""
        try:
            status = path.stat()
            if not stat.S_ISREG(status.st_mode):  # reading a named pipe would block forever
                return Unfit("it is not a regular file")
            if status.st_size > self._max_size_bytes:
                if self._was_needed(path.name):  # by a version of the check with a higher limit
                    return None
                return Unfit(too_big(status.st_size, self._max_size_bytes))
            data = path.read_bytes()
        except FileNotFoundError:
            return Unfit("it is a broken symbolic link") if path.is_symlink() else None
        except OSError as error:
            return Unfit(f"unreadable: {error.strerror}")
        if _fits(path.name, data):
            return data
        old = status.st_mtime < max(self._prepared_s, time.time() - SETTLED_S)
        return Unfit("its content does not match the hash in its name", settled=old)

    def _put_aside(self, path: pathlib.Path, why: str) -> str:
        destination = self._set_aside / path.name
        number = 0
        try:
            self._set_aside.mkdir(parents=True, exist_ok=True)
            while destination.exists() or destination.is_symlink():
                number += 1
                destination = self._set_aside / f"{path.name}.{number}"
            path.rename(destination)
        except OSError as error:
            return f"corpus file {path}: {why}; it could not be moved aside: {error.strerror}"
        return f"corpus file {path}: {why}; moved to {destination}"


def _fits(name: str, data: bytes) -> bool:
    """Return whether the content matches the file name. A name that is not a hash always does."""
    if _SHA256.fullmatch(name):
        return hashlib.sha256(data).hexdigest() == name
    return not _SHA1.fullmatch(name) or hashlib.sha1(data).hexdigest() == name
