"""A worker's access to stored test cases: initial inputs, seeds, the corpus and its own finds."""

from __future__ import annotations

import contextlib
import errno
import hashlib
import pathlib
import zlib
from collections.abc import Iterator
from typing import TYPE_CHECKING

from fuzzfarm.harness.workers.corpus.corpus_backlog import Backlog, SharedInput
from fuzzfarm.harness.workers.corpus.seed_count import SeedCount
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED, SPENT
from fuzzfarm.harness.workers.protocol.feature_files import MeasuredInput
from fuzzfarm.harness.workers.protocol.spec import Spec

if TYPE_CHECKING:
    from fuzzfarm.harness.engines.choices.search import CaseSearch


class CaseStore:
    """A reader and writer of test cases.

    It reads the shared corpus in portions, or the job's corpus folder all at once if there is no
    shared corpus.
    """

    def __init__(self, spec: Spec, channel: Channel, max_size_bytes: int) -> None:
        self._corpus = pathlib.Path(spec.corpus) if spec.corpus else None
        self._draft = pathlib.Path(spec.folder) / "draft"
        self._deadly = frozenset(spec.deadly)
        self._known: set[str] = set()
        folders = [*map(pathlib.Path, spec.seeds)]
        self._backlog = Backlog(spec, channel, max_size_bytes) if spec.store else None
        self._features = self._backlog.features if self._backlog else None
        self._parents: dict[int, list[tuple[bytes, MeasuredInput]]] = {}
        if self._corpus is not None and self._backlog is None:
            folders.append(self._corpus)
        listed = (path for it in folders if it.is_dir() for path in sorted(it.iterdir()))
        self._seeds = [*map(pathlib.Path, spec.inputs), *filter(pathlib.Path.is_file, listed)]
        self._seed_count = SeedCount(channel, len(self._seeds))

    def begin(self) -> Iterator[bytes]:
        """Yield the job's initial inputs, and then its seeds."""
        for path in self._seed_count.over(self._seeds):
            data = path.read_bytes()
            sha256 = hashlib.sha256(data).hexdigest()
            if sha256 not in self._deadly and sha256 not in self._known:
                self._known.add(sha256)
                yield data

    def first(self) -> Iterator[SharedInput]:
        """Yield the first corpus test cases. The rest follow in portions."""
        if self._backlog is not None:
            yield from self._backlog.opening()

    def everything_due(self) -> list[SharedInput]:
        """Return the first corpus test cases for a worker that runs them later, in `replaying`."""
        return self._backlog.first() if self._backlog is not None else []

    def load_parents(self) -> list[SharedInput]:
        """Read and return the measured test cases, which then need no replay on unchanged code."""
        loaded = self._backlog.parents() if self._backlog is not None else []
        for data, measured in loaded:
            self._parents.setdefault(measured.test, []).append((data, measured))
        return [SharedInput(measured.name, data, needed=True) for data, measured in loaded]

    def connect(self, search: CaseSearch, prefix: bytes = b"") -> None:
        """Give a search the features and the loaded test cases of the inputs with this prefix."""
        # An engine that must work without Hypothesis's internals also uses this module.
        from fuzzfarm.harness.engines.choices.stored_parents import StoredParents

        if self._features is not None:
            test = zlib.crc32(prefix)
            parents = StoredParents(test, self._features.tests[test])
            for data, measured in self._parents.pop(test, ()):
                parents.add(data.removeprefix(prefix), measured)
            search.explorer.continue_from(parents)

    def may_replay(self, item: SharedInput) -> bool:
        """Return whether there is time to run a test case now."""
        return self._backlog is None or not item.is_old or self._backlog.may_replay

    def replaying(self, item: SharedInput) -> contextlib.AbstractContextManager[None]:
        """Return the context in which a test case runs that was handed out earlier."""
        if self._backlog is None:
            return contextlib.nullcontext()
        return self._backlog.replaying(item)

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
        explorer = search.explorer
        if self._backlog is None or explorer.stored is None:
            self.record(item, added=added, failed=explorer.failed)
        elif explorer.passed is None:
            self.record(item, added=False, failed=explorer.failed)
        else:
            size = explorer.latest_size
            keys = explorer.latest_keys
            self._backlog.judge_by_features(item, size, keys, explorer.stored.test)

    def drop(self, item: SharedInput) -> None:
        """Record that a test case that earlier runs needed has no use any more."""
        self.record(item, added=False, failed=False)

    def record(self, item: SharedInput, *, added: bool, failed: bool) -> None:
        """Record whether a stored input has added coverage, or has failed."""
        if self._backlog is not None and item.name:
            passed = NEEDED if added else IDLE
            self._backlog.judge(item, SPENT if failed else passed)

    def send(self) -> None:
        """Save the features, and send the supervisor the new verdicts."""
        if self._backlog is not None:
            self._backlog.save()

    def offer(self, data: bytes, search: CaseSearch) -> None:
        """Store the test case that `search` has just found, with its features."""
        self.store(data)
        explorer = search.explorer
        if self._features is not None and explorer.stored is not None:
            name = hashlib.sha256(data).hexdigest()
            keys = explorer.latest_keys
            self._features.record(name, explorer.latest_size, keys, explorer.stored.test)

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
