"""Reads the coverage of one server, with whichever instrumentation its processes have."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.toolkit.servers.coverage import programs, shared_memory
from fuzzfarm.targets.toolkit.servers.coverage.counters import InlineCounters, SharedCounters
from fuzzfarm.targets.toolkit.servers.coverage.features import (
    EdgeMask,
    KnownFeatures,
    edges_beyond,
    edges_of,
    features_of,
)
from fuzzfarm.targets.toolkit.servers.coverage.shared_memory import MAP_BYTES
from fuzzfarm.targets.toolkit.world import hang_detection

_SURVEY_INTERVAL: Final = 4096
"""The most executions between two searches for new processes and libraries."""
_AFL_CLASSIC_BYTES: Final = 1 << 16
_AFL_RESERVED_BYTES: Final = 64


class ServerCoverage:
    """The implementation of `interface.Coverage`. Creating it may raise OSError."""

    def __init__(self) -> None:
        self.kind = ""
        self._memory = shared_memory.SharedMemory()
        self._known = KnownFeatures()
        self._counters: list[SharedCounters | InlineCounters] = []
        self._starts: list[bytes] = []
        """The values with which each of the counters has begun the execution."""
        self._latest: dict[int, bytes] = {}
        self._nothing = EdgeMask()
        self._has_no_news = False
        """Whether `reached` has found no edge since then, so that they need no reset."""
        self._first_edges: dict[object, int] = {}
        self._files: set[programs.Instrumented] = set()
        self._words: dict[str, list[bytes] | None] = {}
        self._pid = self._executions = self._next_survey = self._afl_bytes = 0
        hang_detection.instrumenting.add(self)

    def is_instrumenting(self) -> bool:
        """Return whether a Python server is instrumenting a function now."""
        return bool(self._memory.view[shared_memory.IS_INSTRUMENTING])

    def variables(self) -> Mapping[str, str]:
        """Return the environment variables with which the server must start."""
        self._memory.view[shared_memory.IS_READY] = 0
        self._memory.view[shared_memory.IS_INSTRUMENTING] = 0
        return self._memory.variables()

    def attach(self, pid: int) -> None:
        """Connect to a server that has just become ready."""
        self._pid, self._executions = pid, 0
        self._memory.view[shared_memory.IS_READY] = 1
        self._survey()

    def begin(self, ignored: EdgeMask | None = None, *, compares: bool = True) -> None:
        """Clear the counters before an execution."""
        self._executions += 1
        if self._executions == self._next_survey:
            self._survey()
        mask = ignored or self._nothing
        for index, counters in enumerate(self._counters):
            start = mask.values(counters.first_edge, counters.size)
            if not (ignored and self._has_no_news and start is self._starts[index]):
                self._starts[index] = start
                counters.write(start)
        self._has_no_news = False  # the execution may fail before `reached` looks at it
        if compares:
            self._memory.clear_comparisons()
        else:
            self._memory.stop_comparisons()

    def new_features(self) -> Sequence[int]:
        """Return the features since `begin` that are neither accepted nor known to be unstable."""
        found: list[int] = []
        for counters in self._counters:
            found += self._known.new_in(counters.read(), counters.first_edge)
        return found and sorted(set(found))

    def accept(self, stable: Sequence[int], unstable: Sequence[int] = ()) -> None:
        """Record features as known. `unstable` ones did not repeat when their input ran again."""
        self._known.add(stable, unstable)

    def features(self) -> Sequence[int]:
        """Return all features since `begin`."""
        return sorted({f for it in self._counters for f in features_of(it.read(), it.first_edge)})

    def reached(self) -> Sequence[int]:
        """Return the edges since `begin`. An edge repeats if several processes have counted it."""
        found: list[int] = []
        for counters, start in zip(self._counters, self._starts, strict=True):
            values = counters.read_unless(start)
            if edges := edges_beyond(values, start, counters.first_edge):
                found += edges
                self._latest[counters.first_edge] = values
        self._has_no_news = not found
        return found

    def hits_of(self, edges: Iterable[int]) -> list[int]:
        """Return the counts of some edges that `reached` has just returned."""
        return [self._latest[edge - edge % MAP_BYTES][edge % MAP_BYTES] or 1 for edge in edges]

    @property
    def edges(self) -> int:
        """The number of edges with an accepted feature."""
        return len(self._known.edges)

    def by_file(self, edges: Collection[int]) -> dict[str, list[int]]:
        """Return the indices of some edges among the counters of each compiled file."""
        found = {}
        modules = {len(module): module.start for module in self._memory.modules()}
        for file in self._files:
            if file.inline:
                first = self._first_inline_edge(file)
            elif file.guards in modules:
                first = self._first_edge(programs.SANITIZER_COVERAGE) + modules[file.guards]
            else:
                if file.is_program and file.kind == programs.SANITIZER_COVERAGE:
                    flags = self._memory.view[shared_memory.GCC_BLOCKS :][:MAP_BYTES]
                    found[file.path] = edges_of(flags.tobytes(), 0)
                continue
            own = range(first, first + (len(file.inline) or file.guards))
            found[file.path] = [edge - first for edge in edges if edge in own]
        return found

    def comparisons(self) -> Sequence[tuple[bytes, bytes]]:
        """Return the operands of the comparisons since `begin`. Integers are little-endian."""
        return self._memory.comparisons()

    def words(self) -> Sequence[bytes]:
        """Return the short strings of the instrumented program and libraries."""
        found = shared_memory.words_in(self._memory.view)
        for path, known in self._words.items():
            words = self._words[path] = programs.words_of(path) if known is None else known
            found += words
        return list(dict.fromkeys(found))

    def close(self) -> None:
        """Stop reading. The shared memory is released with this object."""
        self._counters, self._starts, self._next_survey = [], [], 0

    def _survey(self) -> None:
        """Find the counters. Servers fork workers and load modules even after they are ready."""
        self._next_survey = self._executions + min(3 * self._executions + 2, _SURVEY_INTERVAL)
        loaded = list(programs.loaded_by(self._pid))
        self._words = {it.file.path: self._words.get(it.file.path) for it in loaded} or self._words
        self._files = {it.file for it in loaded} or self._files
        self._counters = []
        if self._memory.view[shared_memory.IS_PYTHON]:
            self._share(programs.PYTHON, shared_memory.PYTHON_COUNTERS, shared_memory.PYTHON_EDGES)
        if size := self._afl_size({it.file for it in loaded if it.file.kind == programs.AFL}):
            self._share(programs.AFL, shared_memory.AFL_COUNTERS, size)
        if edges := self._memory.runtime_edges:
            self._share(programs.SANITIZER_COVERAGE, shared_memory.RUNTIME_COUNTERS, edges + 1)
        for pid, file, addresses in loaded:
            if addresses:
                first_edge = self._first_inline_edge(file)
                with contextlib.suppress(OSError):  # the process has ended, or changed its user
                    self._counters.append(InlineCounters(pid, addresses, first_edge))
                    self.kind = file.kind
        self._starts = [bytes(counters.size) for counters in self._counters]

    def _afl_size(self, files: set[programs.Instrumented]) -> int:
        """Return the size of AFL++'s map, or 0 if the server does not use it.

        Some of its modes do not state the size in the file, so the map also grows to the last
        counter that was ever hit.
        """
        view = self._memory.view[shared_memory.AFL_COUNTERS :][:MAP_BYTES]
        # AFL++'s runtime sets the first counter when it attaches.
        if not (self._afl_bytes or view[0]):
            return 0
        stated = sum(it.guards or _AFL_CLASSIC_BYTES for it in files) + _AFL_RESERVED_BYTES
        size = min(max(self._afl_bytes, stated), MAP_BYTES)
        rest = view[size:].tobytes()
        self._afl_bytes = size if rest == bytes(len(rest)) else size + len(rest.rstrip(b"\0"))
        return self._afl_bytes

    def _share(self, kind: str, start: int, size: int) -> None:
        view = self._memory.view[start : start + size]
        self._counters.append(SharedCounters(view, self._first_edge(kind)))
        self.kind = kind

    def _first_inline_edge(self, file: programs.Instrumented) -> int:
        # The path is no part of the key, because `go run` builds into a new folder.
        return self._first_edge((file.path.rpartition("/")[2], len(file.inline)))

    def _first_edge(self, key: object) -> int:
        """Return the number of the first edge of a set of counters. It lasts across restarts."""
        return self._first_edges.setdefault(key, len(self._first_edges) * MAP_BYTES)
