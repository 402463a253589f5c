"""A `CandidateJudge` that runs candidates in parallel child processes.

Candidates are handed out in small batches. The answer is always the first match in the order of the
candidates, so it does not depend on the number or speed of the processes.
"""

from __future__ import annotations

import collections
import dataclasses
import itertools
import json
import mmap
import pathlib
import select
import struct
import time
from collections.abc import Callable, Iterator

from fuzzfarm.harness.engines.interface import EngineProgram
from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.jobs.worker import Worker
from fuzzfarm.harness.workers.protocol.batches import (
    CANCELLED,
    HEADER,
    LEAVE,
    TRY,
    TRY_APART,
    WANT,
    WantedFailure,
)
from fuzzfarm.harness.workers.protocol.messages import (
    InternalError,
    Message,
    Other,
    Ready,
    Refused,
    Tried,
)
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.triage.minimize.problem import LOOKAHEAD, LOOKAHEAD_BYTES
from fuzzfarm.triage.minimize.search import TimeIsUp

FIRST_BATCH = 4
"""The size of the first batch of a search. Each further batch may be twice as large."""
BATCH_S = 0.004
"""The target duration of a batch, in seconds."""
MAX_BATCH = 512
MAX_BATCH_BYTES = 1 << 20
MAX_OTHERS = 20
"""The most other crashes that are remembered, each with its smallest input."""
MORE_AFTER_S = 0.3
"""The seconds of minimization after which it is worth starting more processes."""
MAX_DEATHS = 3
"""The most unexpected exits of child processes that are tolerated.

Crashing candidates do not count.
"""


@dataclasses.dataclass(frozen=True, slots=True)
class ExecutionMode:
    """An execution mode: the wanted failure, and whether each candidate runs in a fresh process."""

    want: WantedFailure
    apart: bool


@dataclasses.dataclass(slots=True)
class _Batch:
    number: int
    cases: list[bytes]
    until: bool
    size_bytes: int
    sent_s: float = 0.0
    done: bool = False
    found: int | None = None


class _Row:
    """The candidates of one `find` call, split into batches whose results are used in order."""

    def __init__(self, cases: Iterator[bytes], until: bool, numbers: Iterator[int]) -> None:
        self._cases = cases
        self._until = until
        self._numbers = numbers
        self._waiting: collections.deque[_Batch] = collections.deque()
        self._orphans: list[_Batch] = []
        self._answered = 0
        self._size = FIRST_BATCH
        self._at_end = False

    @property
    def over(self) -> bool:
        """Whether all candidates have been handed out and answered."""
        return self._at_end and not self._waiting

    def take(self, rate: float) -> _Batch | None:
        """Return the next batch for a child that runs `rate` candidates a second, or None for
        now."""
        if self._orphans:
            return self._orphans.pop(0)
        ahead = sum(len(batch.cases) for batch in self._waiting)
        ahead_bytes = sum(batch.size_bytes for batch in self._waiting)
        if self._at_end or ahead > LOOKAHEAD // 2 or ahead_bytes > LOOKAHEAD_BYTES // 2:
            return None
        size = max(1, min(self._size, int(rate * BATCH_S), MAX_BATCH))
        self._size *= 2
        cases: list[bytes] = []
        size_bytes = 0
        for case in itertools.islice(self._cases, size):
            cases.append(case)
            size_bytes += len(case)
            if size_bytes > MAX_BATCH_BYTES:
                break
        else:
            self._at_end = len(cases) < size
        if not cases:
            return None
        batch = _Batch(next(self._numbers), cases, self._until, size_bytes)
        self._waiting.append(batch)
        return batch

    def give_back(self, batch: _Batch) -> None:
        """Queue a batch again because its child process died."""
        if batch in self._waiting:
            self._orphans.append(batch)

    def found(self) -> int | None:
        """Return the index of the first match, once all candidates before it are answered."""
        while self._waiting and self._waiting[0].done:
            batch = self._waiting.popleft()
            if batch.found is not None:
                return self._answered + batch.found
            self._answered += len(batch.cases)
        return None


class _Child:
    """One child process and the batch that it is running."""

    def __init__(self, program: EngineProgram, spec: Spec) -> None:
        folder = pathlib.Path(spec.folder)
        folder.mkdir(parents=True, exist_ok=True)
        path = folder / CANCELLED
        path.write_bytes(bytes(8))
        with path.open("r+b") as file:
            self._map = mmap.mmap(file.fileno(), 8)
        self.worker = Worker(program, spec, requests=True)
        self.ready = False
        self.batch: _Batch | None = None
        self._way: ExecutionMode | None = None

    def give(self, batch: _Batch, way: ExecutionMode) -> None:
        """Send a batch to the child, which must be idle."""
        orders: list[bytes] = []
        if way != self._way:
            text = json.dumps(dataclasses.asdict(way.want)).encode()
            orders += [HEADER.pack(LEAVE, 0, 0, 0, 0)] if self._way is not None else []
            orders += [HEADER.pack(WANT, 0, 0, len(text), 0), text]
            self._way = way
        lengths = struct.pack(f"<{len(batch.cases)}I", *map(len, batch.cases))
        size = len(lengths) + batch.size_bytes
        order = TRY_APART if way.apart else TRY
        orders.append(HEADER.pack(order, batch.until, len(batch.cases), size, batch.number))
        batch.sent_s = time.monotonic()
        self.batch = batch
        self.worker.request_bytes(b"".join((*orders, lengths, *batch.cases)))

    def cancel_below(self, number: int) -> None:
        """Let the child abandon any batch with a lower number."""
        struct.pack_into("<Q", self._map, 0, number)

    def close(self) -> None:
        """Stop the child process."""
        self.worker.close()
        self._map.close()


class CandidatePool:
    """A judge whose child processes run the candidates of one job. Close it after use."""

    def __init__(
        self,
        make_program: Callable[[], EngineProgram],
        spec: Spec,
        parallel: int,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._make_program, self._spec = make_program, spec
        self._parallel = parallel
        self._clock = clock
        self._children: list[_Child] = []
        self._numbers = itertools.count(1)
        self._deaths = 0
        self._began_s: float | None = None
        self._rate = 1000.0
        self.way = ExecutionMode(WantedFailure(), apart=True)
        self.until_s = float("inf")
        """The time on the clock at which `find` gives up."""
        self.executions = 0
        """The number of candidates that were run."""
        self.others: dict[str, bytes] = {}
        """The smallest input for each other fingerprint that a candidate has shown."""

    def start(self) -> None:
        """Start a child process now, so that it is ready when it is needed."""
        spec = dataclasses.replace(
            self._spec, folder=f"{self._spec.folder}/{len(self._children)}-{self._deaths}"
        )
        self._children.append(_Child(self._make_program(), spec))

    def find(self, cases: Iterator[bytes], wanted: bool) -> int | None:
        """Return the index of the first case whose verdict is `wanted`, or None."""
        row = _Row(cases, wanted, self._numbers)
        while True:
            self._give(row)
            found = row.found()
            if found is not None:
                self._cancel()
                return found
            if row.over:
                return None
            self._receive(row)

    def close(self) -> None:
        """Stop all child processes."""
        for child in self._children:
            child.close()
        self._children.clear()

    def _give(self, row: _Row) -> None:
        """Send a batch to each idle child, and start another child if the work takes long."""
        now_s = self._clock()
        missing = not self._children or (
            self._began_s is not None
            and len(self._children) < self._parallel
            and now_s - self._began_s > MORE_AFTER_S
        )
        if missing:
            self.start()
        for child in self._children:
            if not child.ready or child.batch is not None:
                continue
            batch = row.take(self._rate)
            if batch is None:
                return
            if self._began_s is None:
                self._began_s = now_s
            child.give(batch, self.way)

    def _receive(self, row: _Row) -> None:
        """Wait for a message from a child, and handle all messages and exits."""
        left_s = self.until_s - self._clock()
        if left_s <= 0:
            self._cancel()
            raise TimeIsUp
        fds = [child.worker.fds[0] for child in self._children]
        select.select(fds, [], [], min(left_s, 0.2))
        for child in list(self._children):
            code = child.worker.ended()
            for message in child.worker.messages():
                self._take(child, message)
            if code is not None:
                self._handle_exit(child, code, row)

    def _take(self, child: _Child, message: Message) -> None:
        match message:
            case Ready():
                child.ready = True
            case Refused(message=text, exit_code=code):
                raise (MissingError if code == MissingError.exit_code else FarmError)(text)
            case InternalError(text=text):
                raise RuntimeError(f"internal error in the minimizing process:\n{text}")
            case Other(batch=number, candidate=index, fingerprint=fingerprint):
                if child.batch is not None and child.batch.number == number:
                    self._remember_other(fingerprint, child.batch.cases[index])
            case Tried(batch=number, tried=count, found=found):
                batch = child.batch
                if batch is not None and batch.number == number:
                    self._finish(child, batch, count, found)

    def _finish(self, child: _Child, batch: _Batch, count: int, found: int | None) -> None:
        child.batch = None
        batch.done, batch.found = True, found
        self.executions += count
        if count >= FIRST_BATCH:
            seconds = max(time.monotonic() - batch.sent_s, 1e-6)
            self._rate = 0.5 * self._rate + 0.5 * min(count / seconds, 1e6)

    def _remember_other(self, fingerprint: str, data: bytes) -> None:
        known = self.others.get(fingerprint)
        if known is None and len(self.others) >= MAX_OTHERS:
            return
        if known is None or (len(data), data) < (len(known), known):
            self.others[fingerprint] = data

    def _handle_exit(self, child: _Child, code: int, row: _Row) -> None:
        """Handle a child's unexpected exit: queue its batch again, or raise after too many
        exits."""
        self._deaths += 1
        log = child.worker.folder / "log.txt"
        output = log.read_text(encoding="utf-8", errors="replace")[-500:].strip()
        self._children.remove(child)
        child.close()
        if self._deaths > MAX_DEATHS:
            raise FarmError(
                f"the minimizing process exited unexpectedly ({cause_of(code)}): {output}"
            )
        if child.batch is not None:
            row.give_back(child.batch)

    def _cancel(self) -> None:
        number = next(self._numbers)
        for child in self._children:
            child.cancel_below(number)
