"""The mutation loop that takes the place of libFuzzer when atheris is not available.

It calls the worker as libFuzzer does: first with the empty input, then with the initial inputs, and
then with mutations. All intervals are counted in executions, so the same seed gives the same run.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import hashlib
import pathlib
import random
import time
import types
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.engines.atheris.byte_mutations import ByteMutator
from fuzzfarm.harness.engines.atheris.input_pool import Entry, Pool, branches_of
from fuzzfarm.harness.engines.atheris.mutator import Bytewise, Seeded
from fuzzfarm.harness.engines.choices import string_hooks
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.instrumentation import import_hook, traced_counts
from fuzzfarm.harness.instrumentation.code_versions import Versions
from fuzzfarm.harness.instrumentation.coverage import features_of
from fuzzfarm.harness.instrumentation.traced_counts import TracedCounters
from fuzzfarm.harness.instrumentation.variants import Source
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.messages import IMPORTED, INITIAL, SEARCH, Coverage
from fuzzfarm.harness.protocol.spec import Spec

DEPTH: Final = 5
"""The maximum number of mutations in a row, each of which is executed."""
COUNTED: Final = 48
"""The number of executions in a stretch that counts every branch."""
SCREENED: Final = 512
"""The number of executions in a stretch that looks only for new branches."""
MAX_COMPARED: Final = 48
"""The maximum number of inputs whose comparisons are recorded between two stretches."""


@dataclasses.dataclass(frozen=True, slots=True)
class Settings:
    """The counterpart of libFuzzer's options."""

    runs: int
    """The number of executions after which to stop, or a negative number for no limit."""
    max_size: int
    patience: int
    """libFuzzer's `-len_control`: the higher it is, the slower inputs grow. 0 sets no limit."""
    words: Sequence[bytes]
    own: tuple[str, ...]
    """The prefixes of the subject's modules."""
    mutator: Callable[[Bytewise], Seeded]
    """A function that adds the target's mutations to the byte-level ones."""


class Comparing:
    """A second version of the subject's functions, which reports the operands of comparisons."""

    def __init__(self, own: tuple[str, ...], *, is_traced: bool = False) -> None:
        def read(source: Source) -> types.CodeType:
            other = import_hook.source_of(source.name, source.path, string_hooks.rewritten)
            source.codes.append(other.quiet() if is_traced else other.untraced())
            return source.codes[-1]

        self.feedback = Feedback()
        self._versions = Versions(own, read)
        string_hooks.answer(*self.feedback.answers())

    @contextlib.contextmanager
    def __call__(self) -> Iterator[None]:
        """Return a context in which the subject runs that version."""
        self._versions.update()
        swapped = [found for found in self._versions.found if found[0].__code__ is found[1]]
        for function, _, comparing in swapped:
            function.__code__ = comparing
        try:
            yield
        finally:
            for function, usual, comparing in swapped:
                if function.__code__ is comparing:  # unless the subject has replaced it
                    function.__code__ = usual


class _OutOfRunsError(Exception):
    """The signal that the loop has done all of its executions."""


class Loop:
    """The state of the search. `execute` leaves no coverage if its input fails."""

    def __init__(
        self, spec: Spec, channel: Channel, settings: Settings, execute: Callable[[bytes], None]
    ) -> None:
        self._channel = channel
        self._settings = settings
        self._execute = execute
        self._folder = pathlib.Path(spec.corpus)
        self._by_clock = not (spec.plain_mutations or spec.deterministic)
        self._rng = random.Random(spec.seed)
        self._pool = Pool(self._rng)
        self._bytewise = ByteMutator(self._rng, settings.words, self._pool.inputs)
        self._mutate = settings.mutator(self._bytewise)
        self._comparing = Comparing(settings.own)
        self.counters = TracedCounters()
        self.imports: collections.deque[bytes] = collections.deque()
        """The inputs from the shared corpus that wait to be run."""
        self._unmeasured: list[Entry] = []
        self._uncompared: list[Entry] = []
        self._features = self._branches = 0
        self._runs = self._progress_at = 0
        self._size_limit = settings.max_size

    def run(self, initial: Sequence[bytes]) -> None:
        """Run the initial inputs and fuzz, until all executions are done."""
        settings = self._settings
        self._execute(b"")
        for data in sorted(initial, key=len):
            self._try(data[: settings.max_size], INITIAL)
        self._runs = self._progress_at = 1 + len(initial)
        self._report(INITIAL)
        if settings.patience:
            self._size_limit = min(max([4, *map(len, initial)]), settings.max_size)
        with contextlib.suppress(_OutOfRunsError):
            while True:
                try:
                    self._round()
                except MemoryError:  # the subject has used up the limit, so let it fail by itself
                    self._count_run()
                    self._execute(b"")

    def _round(self) -> None:
        """Run one stretch in each mode. Counting is several times slower, so its share is small."""
        self._search(SCREENED, screens=True)
        self.counters.count_all()
        while self._unmeasured:
            self._measure(self._unmeasured.pop())
        self._search(COUNTED, screens=False)
        self._compare()

    def _search(self, executions: int, *, screens: bool) -> None:
        pick, mutate, seed = self._pool.pick, self._mutate, self._rng.getrandbits
        end = self._runs + executions
        while self._runs < end:
            while self.imports:
                self._import(self.imports.popleft())
            if screens and self.counters.is_complete:  # importing the corpus ends screening, too
                self.counters.screen(self._branches)
            self._raise_size_limit()
            entry = pick()
            data = b"" if entry is None else entry.data
            self._bytewise.replacements = () if entry is None else entry.replacements
            limit = max(self._size_limit, len(data))
            for _ in range(DEPTH):
                self._count_run()
                data = mutate(data, limit, seed(32))
                if self._try(data, SEARCH, entry):
                    break

    def _import(self, data: bytes) -> None:
        if data not in self._pool.inputs:  # this worker's own finds come back, too
            self.counters.count_all()
            self._count_run()
            self._try(data, IMPORTED)

    def _count_run(self) -> None:
        if self._runs >= self._settings.runs >= 0:
            raise _OutOfRunsError
        self._runs += 1

    def _raise_size_limit(self) -> None:
        """Allow longer inputs if the shorter ones have shown nothing new for a while."""
        step = self._size_limit.bit_length() - 1
        if self._runs - self._progress_at > self._settings.patience * step:
            self._size_limit = min(self._size_limit + step, self._settings.max_size)
            self._progress_at = self._runs

    def _try(self, data: bytes, origin: str, parent: Entry | None = None) -> bool:
        """Run an input, and return whether it was kept."""
        began_s = time.process_time() if self.counters.is_complete else 0.0
        self._execute(data)
        counters = traced_counts.save()
        if counters.count(0) == len(counters):
            return False
        features = features_of(counters)
        if new := features & ~self._features:
            entry = self._pool.add(data, new, is_found=origin == SEARCH)
            if began_s:
                self._describe(entry, counters, began_s)
            else:
                self._unmeasured.append(entry)
            if branches_of(counters) & ~self._branches:
                self._uncompared.append(entry)
            if entry.is_found:
                self._path(data).write_bytes(data)
            self._note(counters, origin)
            return True
        if parent is None or not 0 < len(data) < len(parent.data) or parent.unique & ~features:
            return False
        self._path(data).write_bytes(data)
        if parent.is_found:
            self._path(parent.data).unlink(missing_ok=True)
        self._pool.shorten(parent, data)
        parent.is_found = True
        return True

    def _note(self, counters: bytes, origin: str) -> None:
        """Add the coverage of an input that is in the pool."""
        self._features |= features_of(counters)
        self._branches |= branches_of(counters)
        self._progress_at = self._runs
        if not self.counters.is_complete:
            self.counters.screen(self._branches)
        if origin != INITIAL:
            self._report(origin)

    def _measure(self, entry: Entry) -> None:
        """Run a kept input again, for the branches that screening skipped and for its cost."""
        self._count_run()
        began_s = time.process_time()
        self._execute(entry.data)
        counters = traced_counts.save()
        self._describe(entry, counters, began_s)
        if new := features_of(counters) & ~self._features:
            entry.unique |= new
            self._note(counters, SEARCH if entry.is_found else IMPORTED)

    def _describe(self, entry: Entry, counters: bytes, began_s: float) -> None:
        cost = time.process_time() - began_s if self._by_clock else 100 + sum(counters)
        self._pool.describe(entry, counters, cost)

    def _compare(self) -> None:
        """Run the latest inputs with the version of the subject that reports comparisons."""
        if not self._uncompared:
            return
        feedback = self._comparing.feedback
        with self.counters.suspended(), self._comparing():
            for _ in range(min(len(self._uncompared), MAX_COMPARED)):
                entry = self._uncompared.pop()
                self._count_run()
                feedback.begin()
                self._execute(entry.data)
                entry.replacements = self._bytewise.learn(entry.data, feedback.operands)

    def _path(self, data: bytes) -> pathlib.Path:
        return self._folder / hashlib.sha1(data, usedforsecurity=False).hexdigest()

    def _report(self, origin: str) -> None:
        edges, features = self._branches.bit_count(), self._features.bit_count()
        self._channel.send(Coverage(edges, features, origin, self._runs))
