"""Connects the search to a worker: its seeds, its corpus, its graph and its reports."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import os
import random
import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.engines.choices.stored_cases import CaseStore
from fuzzfarm.harness.engines.wire import words
from fuzzfarm.harness.engines.wire.feedback import Edges, Replies
from fuzzfarm.harness.engines.wire.mutations import MOST_BYTES
from fuzzfarm.harness.engines.wire.search import WireSearch
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.corpus.corpus_backlog import SharedInput
from fuzzfarm.harness.workers.executions import Executions
from fuzzfarm.harness.workers.instrumentation import code_words
from fuzzfarm.harness.workers.protocol.messages import IMPORTED, INITIAL, SEARCH, Coverage
from fuzzfarm.targets.support.platform import procfs
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.wire import dialogs, seed_files
from fuzzfarm.targets.toolkit.wire.dialogs import PASSWORD, SEND, Dialog, Message
from fuzzfarm.targets.toolkit.wire.player import Exchange, Player

PINNED_S: Final = 0.9
FREE_S: Final = 0.1
"""The pause in which the scheduler can choose another core, and the server's threads can race."""
RESTART_S: Final = 5.0
"""The seconds after which a server is restarted, because a command may have reconfigured it."""
RESTART_FACTOR: Final = 40
"""A server is used at least this many times as long as its restart takes."""
_STEPS: Final = 32
"""The number of steps between two looks at the clock and the shared corpus."""


class GuidedWireWorker:
    """The state of a worker whose subject is a `Player`."""

    def __init__(self, context: WorkerContext, runner: Executions) -> None:
        spec, channel, loaded = context.spec, context.channel, context.loaded
        self._spec, self._channel, self._runner = spec, channel, runner
        self._player: Player = loaded.adapter
        self._most_bytes = loaded.check.max_size_bytes
        self._deadly = frozenset(spec.deadly)
        self._has_run_seeds = False
        self._shelf = CaseStore(spec, channel, self._most_bytes)
        self._restart_s = time.monotonic() + RESTART_S
        self._next_words = 0

    @functools.cached_property
    def _search(self) -> WireSearch:
        self._execute(())  # only a running server shows whether it is instrumented
        server, spec = self._player.server, self._spec
        coverage = server.coverage if server.coverage and server.coverage.kind else None
        found = coverage.words() if coverage else words.of_program(server.settings)
        known = code_words.without_secrets(tuple(found), spec.secrets)
        feedback = Edges(coverage) if coverage else Replies()
        return WireSearch(self._execute, feedback, self._keep, random.Random(spec.seed), known)

    def fuzz(self, generated: Iterator[bytes] | None) -> None:
        """Fuzz until the process ends. `generated` yields the sequences of a boofuzz graph."""
        for data in self._shelf.begin():
            if (seed := _seed(data)) is not None:
                self._search.take(seed, is_seed=True)
        self._has_run_seeds = True
        for item in self._shelf.first():
            self._take(item)
        self._report(INITIAL)
        placement = Placement()
        while True:
            if self._player.running_pid is not None:
                placement.update(self._player.running_pid)
            for _ in range(_STEPS):
                if generated is not None:
                    self._search.offer(dialogs.read(next(generated)))
                self._search.step()
            was_loading = self._shelf.is_loading
            if sum(map(self._take, self._shelf.portion())) or was_loading:
                self._report(IMPORTED)
            self._learn_words()
            self._restart_if_due()

    def _learn_words(self) -> None:
        """Read the words again at ever longer intervals, as a Python server imports at any time."""
        coverage = self._player.server.coverage
        if coverage is not None and self._runner.count >= self._next_words:
            self._next_words = 2 * self._runner.count
            self._search.learn(code_words.without_secrets((*coverage.words(),), self._spec.secrets))

    def _execute(self, dialog: Dialog) -> Exchange | None:
        data = self._player.encode(dialog)
        if len(data) > self._most_bytes:
            return None
        if self._deadly and hashlib.sha256(data).hexdigest() in self._deadly:
            return None
        if dialog and self._has_run_seeds and 0 <= self._spec.executions <= self._runner.count:
            self._shelf.send()
            self._runner.end()
        result, _ = self._runner.run(data)
        return result if isinstance(result, Exchange) else None

    def _keep(self, dialog: Dialog) -> None:
        if password := self._player.password:  # the search may learn it from a comparison
            dialog = tuple(
                Message(one.direction, one.data.replace(password, PASSWORD), one.connection)
                for one in dialog
            )
        self._shelf.store(dialogs.write(dialog))
        self._report(SEARCH)

    def _take(self, item: SharedInput) -> bool:
        try:
            dialog = dialogs.read(item.data)
        except ValueError:
            return False
        added = self._search.take(dialog, is_seed=item.needed)
        self._shelf.record(item, added=added, failed=self._search.failed)
        return added

    def _report(self, origin: str) -> None:
        feedback = self._search.feedback
        edges = feedback.edges if isinstance(feedback, Edges) else 0
        is_loading = self._shelf.is_loading
        self._channel.send(Coverage(edges, self._search.features, origin, is_loading=is_loading))

    def _restart_if_due(self) -> None:
        began_s = time.monotonic()
        if began_s >= self._restart_s and self._player.server.settings.command:
            self._player.close()
            self._execute(())
            took_s = time.monotonic() - began_s
            self._restart_s = began_s + max(RESTART_S, RESTART_FACTOR * took_s)


def _seed(data: bytes) -> Dialog | None:
    """Return the sequence in a seed file. A file in another format holds one message."""
    try:
        return dialogs.read(data)
    except ValueError:
        if seed_files.is_raw(data):
            return (Message(SEND, data[:MOST_BYTES]),)
    remarks.remark("seeds skipped (not valid message sequences)")
    return None


# A worker and its server take turns, and waking an idle core can take longer than a turn.
class Placement:
    """The cores on which this process and a server may run."""

    def __init__(self) -> None:
        self._allowed = self._cores = os.sched_getaffinity(0)
        self._until_s = 0.0
        self._pid = 0

    def update(self, pid: int) -> None:
        """Begin the next period if it is due, and move a restarted server to the current core."""
        if (now_s := time.monotonic()) >= self._until_s:
            is_free = self._cores == self._allowed
            own = procfs.stat(os.getpid()) if is_free else None
            self._cores = {own.core} if own else self._allowed
            self._until_s = now_s + (PINNED_S if is_free else FREE_S)
        elif pid == self._pid:
            return
        self._pid = pid
        with contextlib.suppress(OSError):  # a thread may end, or belong to another user
            os.sched_setaffinity(0, self._cores)
            for thread in procfs.threads(pid):
                os.sched_setaffinity(thread, self._cores)
