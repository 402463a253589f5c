"""Feeds the stored corpus to the search, and gives each of its inputs a verdict."""

from __future__ import annotations

import hashlib
import pathlib
from collections.abc import Iterable
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.loop import ExecutionOutcome, Search
from fuzzfarm.harness.engines.byte_mutation.stored_inputs import StoredInputs
from fuzzfarm.harness.workers.corpus.corpus_backlog import Backlog, SharedInput
from fuzzfarm.harness.workers.instrumentation import feature_keys
from fuzzfarm.harness.workers.instrumentation.coverage import features_of
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED, SPENT

_FAILURES: Final = (ExecutionOutcome.REPEAT, ExecutionOutcome.NEW_FAILURE)


class CorpusIntake:
    """The state of one worker's import of the shared corpus."""

    def __init__(self, backlog: Backlog, search: Search) -> None:
        self.backlog = backlog
        self._search = search
        self.reached = self.reached_failing = 0
        """The features of the stored inputs that pass, and of those that fail."""
        if backlog.features is not None:
            search.stored = StoredInputs(backlog.features, search.subject.counters)
        search.on_written = lambda data: backlog.know(hashlib.sha256(data).hexdigest())

    def begin(self, *, takes_all: bool) -> None:
        """Run the first inputs. Unless it `takes_all`, leave a part of a large corpus for later."""
        for item in self.backlog.first() if takes_all else self.backlog.opening():
            self.judge(item, *self._search.take(item.data, is_stored=True))
        while takes_all and self.backlog.has_waiting:
            self.take(self.backlog.portion())
        self.backlog.send()

    def inherit(self) -> None:
        """Make the measured inputs that have not run yet parents of the search."""
        for data, measured in self.backlog.parents():
            self._search.inherit(data, len(feature_keys.branches_in(measured.features)))

    def take(self, items: Iterable[SharedInput]) -> None:
        """Run these inputs, offer them to the search, and record their verdicts."""
        for item in items:
            outcome, counters = self._search.take(item.data, is_stored=True)
            # Two workers would otherwise take each other's inputs for unnecessary.
            if not item.needed or self._search.stored is not None:
                self.judge(item, outcome, counters)

    def judge(self, item: SharedInput, outcome: ExecutionOutcome | None, counters: bytes) -> None:
        """Record whether an input adds coverage to the stored inputs before it."""
        fails = outcome in _FAILURES or outcome is ExecutionOutcome.IGNORED
        features = 0 if outcome is ExecutionOutcome.REJECTED else features_of(counters)
        reached = self.reached | self.reached_failing if fails else self.reached
        verdict = NEEDED if features & ~reached else IDLE
        if fails:
            self.reached_failing |= features
        else:
            self.reached |= features
        stored = self._search.stored
        if stored is not None and outcome is None:
            self.backlog.judge_by_features(item, len(item.data), stored.keyed(features))
        elif fails and verdict == NEEDED:
            self.backlog.judge(item, SPENT)
        else:
            self.backlog.judge(item, verdict)


def files_in(folders: Iterable[str]) -> list[bytes]:
    """Return the different contents of the files in some folders, shortest first."""
    paths = (path for folder in folders for path in pathlib.Path(folder).rglob("*"))
    contents = {path.read_bytes() for path in paths if path.is_file()}
    return sorted(filter(None, contents), key=lambda data: (len(data), data))
