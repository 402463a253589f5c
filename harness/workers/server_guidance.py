"""Lets the coverage of the user's server guide an engine, or reports that the search is unguided.

The atheris and choices engines treat the server's edges as branches. They ignore a server's hit
counts, which vary with its state, so an unstable edge adds at most one input to the corpus.
"""

from __future__ import annotations

import collections
import contextlib
import pathlib
import statistics
import time
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.workers import server_probes
from fuzzfarm.harness.workers.instrumentation import code_words, omissions
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.toolkit import vocabulary
from fuzzfarm.targets.toolkit.program.settings import ProgramSettings, in_record

if TYPE_CHECKING:
    from fuzzfarm.targets.toolkit.servers.coverage.features import EdgeMask
    from fuzzfarm.targets.toolkit.servers.coverage.interface import Coverage

BY_ADDRESS: Final = (
    "a server at an address offers no coverage: give it `command`, `build` and `coverage = true`"
)
NOT_INSTRUMENTED: Final = (
    "its program is not instrumented: give it `coverage = true` and a `build` that finds its "
    "compiler on PATH, and remove the results of earlier builds"
)
SLOW_S: Final = 0.1
SLOW_FACTOR: Final = 10
"""An execution is slow if it takes `SLOW_S` and this many times the median of the recent ones."""
_RECENT: Final = 64


class Guide:
    """The coverage of the job's server, one execution at a time."""

    def __init__(self, name: str, secrets: tuple[str, ...], *, is_program: bool) -> None:
        self._name = name
        self._secrets = secrets
        self._is_program = is_program
        # The effort includes the work of a program, and leaves out the waits on a busy machine.
        self._now_s = clock.now_s if is_program else time.monotonic
        self._coverage: Coverage | None = None
        self._began_s = 0.0
        self._executions = 0
        self._recent_s = collections.deque([SLOW_S], maxlen=_RECENT)
        self.ignored: EdgeMask | None = None
        """The edges that executions leave out. Most of the time goes into listing edges."""
        self.compares = True
        """Whether executions record the operands of comparisons."""

    def started(self, coverage: Coverage | None) -> None:
        """Follow a server that has just started. `coverage` is None without instrumentation."""
        if coverage is None:
            omissions.report("server", [self._name], NOT_INSTRUMENTED)
        self._coverage = coverage
        self.begin()  # neither the edges nor the time of the start belong to the running input

    @property
    def is_active(self) -> bool:
        """Whether the server has started and is instrumented."""
        return self._coverage is not None

    def begin(self) -> None:
        """Discard the coverage of the previous execution."""
        if self._coverage is not None:
            self._executions += 1
            # A Python server imports modules at any time. A program's words are in the grammar.
            if not self._is_program and self._executions.bit_count() == 1:
                self._learn(self._coverage.words())
            self._coverage.begin(self.ignored, compares=self.compares)
            self._began_s = self._now_s()

    @contextlib.contextmanager
    def comparing(self) -> Iterator[None]:
        """Record the comparisons of the executions in this block."""
        before = self.compares
        self.compares = True
        try:
            yield
        finally:
            self.compares = before

    def _learn(self, found: Sequence[bytes]) -> None:
        if new := tuple(set(found).difference(vocabulary.words())):
            words = code_words.without_secrets(new, self._secrets)
            vocabulary.set_words(sorted({*vocabulary.words(), *words}, key=lambda w: (len(w), w)))

    def comparisons(self) -> Sequence[tuple[bytes, bytes]]:
        """Return the operands of the server's comparisons since `begin`."""
        return self._coverage.comparisons() if self._coverage is not None else ()

    def end(self) -> Sequence[int] | None:
        """Return the edges since `begin`, or None if the input is too slow to be kept."""
        if self._coverage is None:
            return ()
        took_s = self._now_s() - self._began_s
        is_slow = took_s > SLOW_S and took_s > SLOW_FACTOR * statistics.median(self._recent_s)
        self._recent_s.append(took_s)
        return None if is_slow else self._coverage.reached()

    def hits_of(self, edges: Sequence[int]) -> Sequence[int]:
        """Return the counts of the edges from `end`. Those of a server are all 1."""
        if self._coverage is None or not self._is_program:
            return [1] * len(edges)
        return self._coverage.hits_of(edges)

    def replacements(self, data: bytes) -> list[tuple[bytes, bytes]]:
        """Return the parts of `data` that the server compared since `begin`, each with the value
        that it was compared with. Longer parts come first, as they are rarely a coincidence.
        """
        pairs = self.comparisons()
        found = [(a, b) for a, b in pairs if a and a in data and a != b]
        found += [(b, a) for a, b in pairs if b and b in data and a != b]
        return sorted(found, key=lambda pair: -len(pair[0]))


def start(spec: Spec, loaded: Loaded) -> Guide | None:
    """Return the guide that follows the user's server or program, if the job starts one."""
    scheme, _, address = spec.subject.partition("://")
    name = name_of(spec, loaded)
    if not _program_of(loaded):
        server_probes.request(spec, pathlib.Path(spec.folder), is_guided=True)
    if not name and (scheme == "tcp" or (scheme == "server" and loaded.subject.described)):
        omissions.report("server", [address], BY_ADDRESS)
    if not name or spec.deterministic:  # threads, timers and random hashes would make a run vary
        return None
    from fuzzfarm.targets.toolkit.servers.coverage import starts

    guide = Guide(name, spec.secrets, is_program=_program_of(loaded) is not None)
    starts.listen(name, guide.started)
    return guide


def name_of(spec: Spec, loaded: Loaded) -> str:
    """Return the name under which the job starts a server or a program, or "" if it starts none."""
    if program := _program_of(loaded):
        return program.subject
    if not (spec.subject.startswith("server://") and loaded.subject.described):
        return ""
    from fuzzfarm.targets.toolkit.servers.settings import from_record

    entry = from_record(loaded.subject.described.settings)
    return entry.name if entry.command else ""


def _program_of(loaded: Loaded) -> ProgramSettings | None:
    described = loaded.subject.described
    return in_record(described.settings) if described and loaded.subject.of_target else None
