"""A worker's access to stored test cases: initial inputs, seeds, the corpus and its own finds."""

from __future__ import annotations

import errno
import hashlib
import pathlib
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING

from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.corpus_index import IDLE, NEEDED, SPENT
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.harness.workers.corpus.corpus_backlog import FIRST_S, Backlog, Item

if TYPE_CHECKING:
    from fuzzfarm.harness.engines.choices.search import Search


class Shelf:
    """A reader and writer of test cases.

    It reads the shared corpus in portions, or the job's corpus folder all at once if there is no
    shared corpus.
    """

    def __init__(self, spec: Spec, channel: Channel, max_size_bytes: int) -> None:
        self._corpus = pathlib.Path(spec.corpus) if spec.corpus else None
        self._draft = pathlib.Path(spec.folder) / "draft"
        self._deadly = frozenset(spec.deadly)
        self._known: set[str] = set()
        self._inputs = [*map(pathlib.Path, spec.inputs)]
        self._folders = [*map(pathlib.Path, spec.seeds)]
        self._backlog = Backlog(spec, channel, max_size_bytes) if spec.store else None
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

    def first(self) -> Iterator[Item]:
        """Yield the first corpus test cases for `FIRST_S` CPU seconds.

        The rest follow in portions.
        """
        if self._backlog is not None:
            items = self._backlog.first()
            end_s = time.process_time() + FIRST_S
            while items and time.process_time() < end_s:
                yield items.pop(0)
            self._backlog.put_back(items)

    def portion(self) -> Iterator[Item]:
        """Yield the next portion of corpus test cases, if one is due."""
        if self._backlog is not None and self._backlog.is_due():
            yield from self._backlog.portion()

    def judge(self, item: Item, search: Search, *, added: bool) -> None:
        """Record the verdict on the test case that `search` has just replayed."""
        self.record(item, added=added, failed=search.explorer.failed)

    def record(self, item: Item, *, added: bool, failed: bool) -> None:
        """Record whether a stored input has added coverage, or has failed."""
        if self._backlog is not None and item.name:
            passed = NEEDED if added else IDLE
            self._backlog.judge(item, SPENT if failed else passed)

    def send(self) -> None:
        """Send the supervisor the verdicts recorded since the last call."""
        if self._backlog is not None:
            self._backlog.send()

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
