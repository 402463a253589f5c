"""Finds the source line that allocates a leaking resource, and an input that reaches that line."""

from __future__ import annotations

import collections
import contextlib
import gc
import itertools
import linecache
import sys
import sysconfig
import time
import tracemalloc
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.failures.failure import Frame
from fuzzfarm.harness.workers import sanitizer
from fuzzfarm.targets.support.platform import host

WINDOW_S: Final = 3.0
"""The wall-clock seconds after which one series of traced executions ends."""
DEPTH: Final = 16
LEAKED: Final = 4
"""The number of leaked descriptors or threads to trace back to their source lines."""
MALLOC_EXECUTIONS: Final = 500
BLOCK_BYTES: Final = 64
"""The typical size of a small Python object. Python reports only the number of these objects."""
_TOOLS: Final = (
    "/fuzzfarm/harness/",
    "/fuzzfarm/targets/frontends/pytest/",
    "/fuzzfarm/targets/support/libraries/",
    "/fuzzfarm/targets/toolkit/hypothesis_tests.py",
    "/_pytest/",
    "/pluggy/",
    "/hypothesis/",
)
_HANDLES: Final = {"descriptors": host.descriptors, "threads": host.threads}

Line = tuple[str, int]


class LeakSite(NamedTuple):
    """The calls that lead to the allocating line, outermost first, and an input that runs it."""

    frames: tuple[Frame, ...]
    data: bytes


_sanitizer_heap: Final = sanitizer.heap_meter()


def malloc_bytes() -> int:
    """Return the bytes in use from `malloc`, or 0 if the C library does not report them."""
    return host.malloc_bytes() if _sanitizer_heap is None else _sanitizer_heap()


def allocated_bytes() -> int:
    """Return an estimate of the bytes that Python and native code have allocated."""
    return malloc_bytes() + BLOCK_BYTES * sys.getallocatedblocks()


class LeakTracer:
    """A tracer that executes more inputs from a stream to locate a leak.

    `own` lists the subject's modules.
    """

    def __init__(
        self, execute: Callable[[bytes], None], stream: Iterator[bytes], own: tuple[str, ...]
    ) -> None:
        self._execute = execute
        self._stream = stream
        self._library = sysconfig.get_path("stdlib")
        prefixes = tuple(f"{name}." for name in own)
        modules = [it for name, it in list(sys.modules.items()) if f"{name}.".startswith(prefixes)]
        self._is_tested = {getattr(module, "__file__", None): True for module in modules}

    def find(self, name: str, executions: int, rate: float) -> LeakSite | None:
        """Return where resource `name` leaks, given that it grew at `rate` over `executions`
        executions.

        Return None if no line of the code under test accounts for the growth.
        """
        if name in _HANDLES:
            found = self._of_handles(_HANDLES[name])
        else:
            # A list grows by an eighth at a time, and only that shows the line that appends to it.
            found = self._of_objects(executions // 6 + 1) or self._of_malloc(
                executions // 6 + 1, rate
            )
        if found is None:
            return None
        line, likeliest = found
        for data in itertools.chain([likeliest], self._window(sys.maxsize)):
            if frames := self._calls_at(line, data):
                return LeakSite(frames, data)
        return None

    def _window(self, executions: int) -> Iterator[bytes]:
        end_s = time.monotonic() + WINDOW_S
        inputs = itertools.islice(self._stream, executions)
        return itertools.takewhile(lambda _: time.monotonic() < end_s, inputs)

    def _counts(self, file: str) -> bool:
        """Return whether a file belongs to the code under test, or to a package that it uses."""
        if file not in self._is_tested:
            is_standard = file.startswith(self._library) and "-packages/" not in file
            is_tool = file.startswith("<") or any(part in file for part in _TOOLS)
            self._is_tested[file] = not (is_standard or is_tool)
        return self._is_tested[file]

    def _of_objects(self, executions: int) -> tuple[Line, bytes] | None:
        """Return the line whose Python objects grew most between two series of executions, and the
        input that added the most memory.
        """
        by_input: collections.Counter[bytes] = collections.Counter()
        sizes: list[collections.Counter[Line]] = []
        tracemalloc.start(DEPTH)
        for _ in range(2):
            done = 0
            for data in self._window(executions):
                before = tracemalloc.get_traced_memory()[0]
                self._execute(data)
                by_input[data] += tracemalloc.get_traced_memory()[0] - before
                done += 1
            sizes.append(self._sizes())
        tracemalloc.stop()
        for line, grown in (sizes[1] - sizes[0]).most_common(1):
            if grown >= max(4 * done, 1024):  # less than half a pointer for each execution is noise
                return line, by_input.most_common(1)[0][0]
        return None

    def _sizes(self) -> collections.Counter[Line]:
        gc.collect()
        sizes: collections.Counter[Line] = collections.Counter()
        for statistic in tracemalloc.take_snapshot().statistics("traceback"):
            frames = (it for it in reversed(statistic.traceback) if self._counts(it.filename))
            if frame := next(frames, None):
                sizes[frame.filename, frame.lineno] += statistic.size
        return sizes

    def _of_malloc(self, executions: int, rate: float) -> tuple[Line, bytes] | None:
        """Return the line that leaves the most `malloc` memory in use, and an input that runs
        it."""
        allocations: list[tuple[Line | None, int]] = []
        inputs: dict[Line | None, bytes] = {}
        last, done, data = malloc_bytes(), 0, b""

        def finished(line: Line | None) -> None:
            nonlocal last
            grown = malloc_bytes() - last
            if grown > 0:
                allocations.append((line, grown))
                inputs[line] = data
            elif grown < 0:
                _release(allocations, -grown)
            last = malloc_bytes()  # again, so that our own bookkeeping does not count

        for data in self._window(min(executions, MALLOC_EXECUTIONS)):
            self._trace_lines(data, finished)
            done += 1
        sizes: collections.Counter[Line | None] = collections.Counter()
        for line, size in allocations:
            sizes[line] += size
        for line, size in sizes.most_common(1):
            if line is not None and 4 * size >= done * rate:
                return line, inputs[line]
        return None

    def _of_handles(self, handles: Callable[[], set[int]]) -> tuple[Line, bytes] | None:
        """Return the line that created the most leaked descriptors or threads, and an input that
        runs it.
        """
        known = handles()
        origins: dict[int, tuple[Line, bytes]] = {}
        data = b""

        def finished(line: Line | None) -> None:
            nonlocal known
            now = handles()
            for name in known - now:
                origins.pop(name, None)
            if line is not None:
                origins.update(dict.fromkeys(now - known, (line, data)))
            known = now

        for data in self._window(sys.maxsize):
            self._trace_lines(data, finished)
            if len(origins) >= LEAKED:
                gc.collect()
                finished(None)
            if len(origins) >= LEAKED:
                break
        lines = collections.Counter(line for line, _ in origins.values())
        return max(origins.values(), key=lambda origin: lines[origin[0]], default=None)

    def _trace_lines(self, data: bytes, finished: Callable[[Line | None], None]) -> None:
        """Execute an input, and call `finished` with each line that has just run."""
        running: Line | None = None

        def event(frame: FrameType, kind: str, _argument: object) -> Any:
            nonlocal running
            if not self._counts(frame.f_code.co_filename):
                return None
            finished(running)
            calls = self._calls(frame.f_back if kind == "return" else frame)
            inner = next(calls, None)
            running = None if inner is None else (inner.f_code.co_filename, inner.f_lineno)
            return event

        with _tracing(event):
            self._execute(data)
        finished(None)

    def _calls_at(self, line: Line, data: bytes) -> tuple[Frame, ...]:
        """Execute an input, and return the call stack at a line.

        The stack is empty if the line does not run.
        """
        frames: list[Frame] = []

        def event(frame: FrameType, _kind: str, _argument: object) -> Any:
            if frames or frame.f_code.co_filename != line[0]:
                return None
            if frame.f_lineno == line[1]:
                frames.extend(map(_described, self._calls(frame)))
            return event

        with _tracing(event):
            self._execute(data)
        return tuple(reversed(frames))

    def _calls(self, frame: FrameType | None) -> Iterator[FrameType]:
        """Yield the calls of the code under test, innermost first."""
        while frame is not None:
            if self._counts(frame.f_code.co_filename):
                yield frame
            frame = frame.f_back


def _release(allocations: list[tuple[Line | None, int]], size: int) -> None:
    """Subtract freed bytes from a recent allocation of that size, or else from the latest
    allocations.
    """
    for back in range(1, min(len(allocations), 32) + 1):
        if abs(allocations[-back][1] - size) <= size // 16:
            del allocations[-back]
            return
    while size > 0 and allocations:
        line, allocated = allocations.pop()
        size -= allocated
        if size < 0:
            allocations.append((line, -size))


@contextlib.contextmanager
def _tracing(function: Callable[[FrameType, str, object], Any]) -> Iterator[None]:
    sys.settrace(function)
    try:
        yield
    finally:
        sys.settrace(None)


def _described(frame: FrameType) -> Frame:
    code = frame.f_code
    source = linecache.getline(code.co_filename, frame.f_lineno).strip()
    module = str(frame.f_globals.get("__name__", ""))
    return Frame(module, code.co_qualname, frame.f_lineno, code.co_filename, source, source)
