"""A worker's access to stored test cases: initial inputs, seeds, the corpus and its own finds."""

from __future__ import annotations

import errno
import hashlib
import math
import pathlib
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.workers.corpus.corpus_backlog import Backlog, SharedInput
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED, SPENT
from fuzzfarm.harness.workers.protocol.spec import Spec

if TYPE_CHECKING:
    from fuzzfarm.harness.engines.choices.search import CaseSearch

KEPT_SHARE: Final = 0.8
"""The part of its capacity to which a full corpus is reduced, which leaves room for new finds."""


class CaseStore:
    """A reader and writer of test cases.

    It reads the shared corpus in portions, or the job's corpus folder all at once if there is no
    shared corpus. A corpus that has reached `Spec.capacity` keeps only the test cases that add a
    branch, because it would otherwise grow until a slow test does nothing but replay it.
    """

    def __init__(self, spec: Spec, channel: Channel, max_size_bytes: int) -> None:
        self._corpus = pathlib.Path(spec.corpus) if spec.corpus else None
        self._draft = pathlib.Path(spec.folder) / "draft"
        self._deadly = frozenset(spec.deadly)
        self._known: set[str] = set()
        self._inputs = [*map(pathlib.Path, spec.inputs)]
        self._folders = [*map(pathlib.Path, spec.seeds)]
        self._backlog = Backlog(spec, channel, max_size_bytes) if spec.store else None
        self._capacity = spec.capacity or math.inf
        self._count = self._backlog.needed if self._backlog else 0
        self._was_full = self._count >= self._capacity
        if self._corpus is not None and self._backlog is None:
            self._folders.append(self._corpus)

    def begin(self) -> Iterator[bytes]:
        """Yield the job's initial inputs, and then its seeds."""
        for path in self._inputs:
            yield path.read_bytes()
        for folder in self._folders:
            for path in sorted(folder.iterdir()) if folder.is_dir() else ():
                data = path.read_bytes() if path.is_file() else b""
                sha256 = hashlib.sha256(data).hexdigest()
                if path.is_file() and sha256 not in self._deadly | self._known:
                    self._known.add(sha256)
                    yield data

    def first(self) -> Iterator[SharedInput]:
        """Yield the first corpus test cases. The rest follow in portions."""
        if self._backlog is not None:
            # A few large test cases have the branches of many small ones.
            yield from self._backlog.opening(largest_first=self._was_full)

    @property
    def is_loading(self) -> bool:
        """Whether a test case that earlier runs needed has yet to be handed out."""
        return self._backlog is not None and self._backlog.is_loading

    def portion(self) -> Iterator[SharedInput]:
        """Yield the next portion of corpus test cases, if one is due."""
        if self._backlog is not None and self._backlog.is_due():
            yield from self._backlog.portion()

    def judge(self, item: SharedInput, search: CaseSearch, *, added: bool) -> None:
        """Record the verdict on the test case that `search` has just replayed."""
        adds_branch = added and search.claim_branches()
        if self._was_full and not adds_branch and self._count > KEPT_SHARE * self._capacity:
            added = False
        self._count -= item.needed and not added
        self.record(item, added=added, failed=search.explorer.failed)

    def drop(self, item: SharedInput) -> None:
        """Record that a test case that earlier runs needed has no use any more."""
        self._count -= 1
        self.record(item, added=False, failed=False)

    def record(self, item: SharedInput, *, added: bool, failed: bool) -> None:
        """Record whether a stored input has added coverage, or has failed."""
        if self._backlog is not None and item.name:
            passed = NEEDED if added else IDLE
            self._backlog.judge(item, SPENT if failed else passed)

    def send(self) -> None:
        """Send the supervisor the verdicts recorded since the last call."""
        if self._backlog is not None:
            self._backlog.send()

    def offer(self, data: bytes, search: CaseSearch) -> None:
        """Store the test case that `search` has just found, if it is worth its replays."""
        if search.claim_branches() or self._count < self._capacity:
            self._count += 1
            self.store(data)

    def store(self, data: bytes) -> None:
        """Put a test case into the corpus."""
        name = hashlib.sha256(data).hexdigest()
        if name in self._known or self._corpus is None:
            return
        self._draft.write_bytes(data)
        sha1 = hashlib.sha1(data, usedforsecurity=False).hexdigest()
        try:
            self._draft.replace(self._corpus / sha1)
        except OSError as error:
            # The sandbox may have mounted the two folders separately. The supervisor recognizes a
            # half-written file by its name.
            if error.errno != errno.EXDEV:
                raise
            (self._corpus / sha1).write_bytes(data)
        self._known.add(name)
        if self._backlog is not None:
            self._backlog.know(name)
