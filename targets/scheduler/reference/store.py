"""The job store: two copies of a file, each replaced atomically and reread before every change.

`Store.change` guarantees the following:

- Once it returns, the change survives a process crash or a power loss.
- A crash before it returns leaves either the old jobs or the new jobs.
- No update is lost, because each writer holds the lock and starts from the saved state.
- One copy may be lost or corrupted at any time. A copy that the disk fails to replace counts as
  lost until it is replaced. If both are corrupt, nothing is overwritten, and every call raises
  CorruptStore until the files are repaired.
- If it raises StoreError, for example on a full disk, nothing has changed. The only exception is
  the subclass Unconfirmed.
"""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import json
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.scheduler.reference.disk import Disk
from fuzzfarm.targets.scheduler.reference.errors import CorruptStore, StoreError, Unconfirmed

COPIES: Final = ("jobs.1.json", "jobs.2.json")
_NEW: Final = ".new"
_ENCODING: Final = ("utf-8", "surrogatepass")
"""The encoding of the file, which preserves any job name, even one with lone surrogates."""


@dataclasses.dataclass(frozen=True, slots=True)
class Job:
    """One job. Times are seconds since 1970 in UTC."""

    name: str
    text: str
    zone: str
    enabled: bool = True
    next_s: int | None = None
    """The time of the next run, or None if the job is paused or has no more matches."""
    last_s: int | None = None
    """The time of the last run."""
    runs: int = 0


_FIELDS: Final = tuple(field.name for field in dataclasses.fields(Job))
Jobs = dict[str, Job]
Change = Callable[[Jobs], Jobs]


@dataclasses.dataclass(frozen=True, slots=True)
class _Saved:
    generation: int = 0
    jobs: Jobs = dataclasses.field(default_factory=dict)


class Store:
    """The jobs on one disk. Several stores, in several processes, may share a disk."""

    def __init__(self, disk: Disk, faulty: frozenset[str] = frozenset()) -> None:
        self._disk = disk
        self._faulty = faulty
        self._memory: _Saved | None = None
        self._intact: tuple[list[bytes], _Saved] | None = None
        """The last state, with the content that its copies have if they need no repair."""

    def read(self) -> Jobs:
        """Return the jobs by name. Raise CorruptStore if no copy can be read."""
        with self._locked():
            return dict(self._load().jobs)

    def change(self, change: Change) -> Jobs:
        """Apply `change` to the saved jobs, save the result and return it."""
        with self._locked():
            saved = self._load()
            jobs = change(dict(saved.jobs))
            if "memory-first" in self._faulty or "lost-update" in self._faulty:
                self._memory = _Saved(saved.generation + 1, jobs)
            if jobs != saved.jobs:
                self._save(_Saved(saved.generation + 1, jobs))
            return jobs

    def _locked(self) -> contextlib.ExitStack[bool | None]:
        held = contextlib.ExitStack()
        if "unlocked" not in self._faulty:
            try:
                held.enter_context(self._disk.locked())
            except OSError as error:
                raise StoreError(f"the jobs cannot be locked: {error}") from error
        return held

    def _load(self) -> _Saved:
        if self._memory is not None:
            return self._memory
        try:
            if "renamed-unsynced" not in self._faulty:
                # A crashed writer may have left unsynced renames, and what is read must be durable.
                self._disk.sync_names()
        except OSError as error:
            raise StoreError(f"the jobs cannot be read for sure: {error}") from error
        found = [self._read(name) for name in COPIES]
        if self._intact is not None and found == self._intact[0]:
            return self._intact[1]
        decoded = {data: _decoded(data) for data in dict.fromkeys(found)}
        copies = [copy for copy in map(decoded.get, found) if copy is not None]
        if "corrupt-is-empty" in self._faulty and len(copies) < len(found):
            return _Saved()
        if not copies:
            if all(data is None for data in found):
                return _Saved()
            raise CorruptStore("no copy of the job file can be read; both are left as they are")
        newest = max(copies, key=lambda copy: copy.generation)
        if "lost-update" in self._faulty:
            self._memory = newest
        if "written-in-place" not in self._faulty:
            self._mend(newest, found)
        return newest

    def _read(self, name: str) -> bytes | None:
        """Return the content of a copy.

        A read error returns empty bytes, which count as corrupt.
        """
        try:
            return self._disk.read(name)
        except OSError:
            return b""

    def _mend(self, newest: _Saved, found: list[bytes | None]) -> None:
        """Rewrite each copy that is corrupt, or out of date after a crash."""
        data = _encoded(newest)
        self._intact = [data] * len(COPIES), newest
        names = [name for name, read in zip(COPIES, found, strict=True) if read != data]
        if names:
            # One good copy is enough to continue. A failed repair is retried on the next load.
            with contextlib.suppress(OSError, Unconfirmed):
                self._replace(names, data)

    def _save(self, saved: _Saved) -> None:
        try:
            if "written-in-place" in self._faulty:
                self._disk.write(COPIES[0], _encoded(saved))
            else:
                self._replace(list(COPIES), _encoded(saved))
        except OSError as error:
            raise StoreError(f"the jobs were not saved: {error}") from error

    def _replace(self, names: list[str], data: bytes) -> None:
        """Replace the copies atomically, after all of their temporary files are written and
        synced."""
        for name in names:
            self._disk.write(name + _NEW, data)
            if "renamed-unsynced" not in self._faulty:
                self._disk.sync(name + _NEW)
        failed = []
        for name in names:
            try:
                self._disk.rename(name + _NEW, name)
            except OSError as error:
                failed.append(error)
        if len(failed) == len(names):
            raise failed[0]
        # One renamed copy is enough, because a load reads the newest and repairs the other.
        try:
            self._disk.sync_names()
        except OSError as error:
            raise Unconfirmed(f"the jobs are changed, maybe not for good: {error}") from error


def _encoded(saved: _Saved) -> bytes:
    body = json.dumps(
        {
            "generation": saved.generation,
            "jobs": [{name: getattr(job, name) for name in _FIELDS} for job in saved.jobs.values()],
        },
        ensure_ascii=False,
    )
    return f"{_checksum(body)}\n{body}\n".encode(*_ENCODING)


def _decoded(data: bytes | None) -> _Saved | None:
    """Parse a copy, or return None if it is missing or corrupt."""
    if data is None:
        return None
    try:
        checksum, body, rest = data.decode(*_ENCODING).split("\n")
    except ValueError:
        return None
    if rest or checksum != _checksum(body):
        return None
    fields = json.loads(body)
    jobs = [Job(**job) for job in fields["jobs"]]
    return _Saved(fields["generation"], {job.name: job for job in jobs})


def _checksum(body: str) -> str:
    return hashlib.sha256(body.encode(*_ENCODING)).hexdigest()
