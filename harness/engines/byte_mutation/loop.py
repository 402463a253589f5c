"""Executes the inputs that strategies make, and keeps those that reach new coverage.

Reading every counter after each execution would cost as much as a fast subject itself. Most batches
are therefore *screened*: they only notice a branch that no kept input takes. The others are
*counted*, and also notice a branch that is taken a new number of times.
"""

from __future__ import annotations

import dataclasses
import enum
import hashlib
import pathlib
import random
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.pool import FRESH, Entry, Pool
from fuzzfarm.harness.engines.byte_mutation.repeats import Repeats
from fuzzfarm.harness.engines.byte_mutation.scheduler import (
    NEW_BRANCH,
    NEW_COUNT,
    NEW_CRASH,
    Scheduler,
)
from fuzzfarm.harness.engines.byte_mutation.stored_inputs import StoredInputs
from fuzzfarm.harness.workers.instrumentation.coverage import (
    LEAST_COUNTED,
    Counters,
    branches_of,
    features_of,
)
from fuzzfarm.targets.support.effort import Account, clock
from fuzzfarm.targets.toolkit import mutator_errors
from fuzzfarm.targets.toolkit.binaries.companions import PRINTABLE
from fuzzfarm.targets.toolkit.generation.fields import Field

Mutation = Callable[[bytes, int], bytes]
"""A function that takes the content of a field and the largest size, and returns other content."""

BATCH_S: Final = 0.005
VISIT_S: Final = 0.001
"""The effort for the mutations of one parent in a row."""
FEWEST = 3
MOST = 256
"""The limits of the number of those mutations."""
GROWTH_BYTES: Final = 4096
"""The number of bytes that mutations may add to a parent."""
EXECUTION_S: Final = 2e-5
"""The counted work of an execution, before its branches and bytes."""
BRANCH_S = 2e-7
BYTE_S = 4e-8
QUIET_S = 0.3
QUIET_SHARE = 0.1
PATIENT_S = 20.0
"""The search has slowed down if the latest `QUIET_S`, and that share of all effort, brought no new
branch, and in any case after `PATIENT_S`.
"""


class ExecutionOutcome(enum.Enum):
    """The result of an execution that did not simply pass."""

    REJECTED = enum.auto()
    IGNORED = enum.auto()
    """The input was skipped, gave no verdict, or is too slow to be kept."""
    REPEAT = enum.auto()
    NEW_FAILURE = enum.auto()


Execute = Callable[[bytes], ExecutionOutcome | None]


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Subject:
    """The code under test, as the search sees it."""

    execute: Execute
    executions: Callable[[], int]
    counters: Counters
    split: Callable[[bytes, Callable[[bytes], object]], Sequence[Field]] = lambda *_: ()
    """A function that returns an input's fields. It may execute it with its second argument."""
    max_size: int
    """The size of the largest parent and mutation."""
    stored_size: int = 1 << 20
    """The size of the largest input that is written."""
    folder: pathlib.Path | None = None
    """The folder to which found inputs are written."""
    keeps_form: bool = False
    """Whether only the subject's own mutator may make inputs, and only from passing ones."""
    is_ascii: bool = False


class Search:
    """The state of the search, and the operations from which strategies are made."""

    def __init__(self, subject: Subject, seed: int, repeats: Repeats[ExecutionOutcome]) -> None:
        self.subject = subject
        self.rng = random.Random(seed)
        self.pool = Pool(self.rng)
        self.features = self.branches = 0
        """The coverage of the passing entries, as bit sets."""
        self.listeners: list[Callable[[Entry], None]] = []
        """The functions that are called with each entry when it has been described."""
        self.on_written: Callable[[bytes], None] = lambda _: None
        self.stored: StoredInputs | None = None
        self._inherited: dict[bytes, Entry] = {}
        """The entries for stored inputs that were added without an execution."""
        self.preparations: dict[str, Callable[[], None]] = {}
        """For some strategies, work that comes before a batch but does not count as its cost."""
        self.parent = Entry(b"", 0, 0)
        """The entry whose mutations are running."""
        self.latest = b""
        """A recent mutation."""
        self.sample = b""
        """The counters of the latest counted execution that passed."""
        self.found_at = 0
        """The number of the latest execution that was kept."""
        self._counters = subject.counters
        self._repeats = repeats
        self._execute = self._execute_new = subject.execute
        self._account = Account("")
        self._seen = 0
        """The branches of all entries, including those that do not pass."""
        self._finds = self._credit = self._searched_s = 0.0
        self._budget_s = BATCH_S
        self._began_s = self._branch_at_s = clock.now_s()
        self.execution_s = EXECUTION_S
        """The recent effort for one execution."""
        self._is_counting = True
        self._undescribed: list[Entry] = []

    @property
    def elapsed_s(self) -> float:
        """The effort since the search began."""
        return clock.now_s() - self._began_s

    @property
    def has_slowed_down(self) -> bool:
        """Whether new branches have become rare, so that long measurements delay little."""
        quiet_s = clock.now_s() - self._branch_at_s
        elapsed_s = self.elapsed_s
        return quiet_s > max(QUIET_S, QUIET_SHARE * elapsed_s) or elapsed_s > PATIENT_S

    def guard(self, guarded: Callable[[Execute], Execute]) -> None:
        """Wrap the execution of the inputs that the search makes, but not that of stored ones."""
        self._execute = self._execute_new = guarded(self.subject.execute)

    def step(self, scheduler: Scheduler) -> None:
        """Run one batch of the strategy whose turn it is."""
        if not self.pool.entries:
            self._add(Entry(b"\n", 0, 0, passes=False))
        began_s = clock.searching_s()
        self._searched_s = self._searched_s or began_s
        while self._undescribed and clock.searching_s() - began_s < BATCH_S:
            self._describe(self._undescribed.pop())
        turn = scheduler.next()
        before = self.subject.executions()
        if prepare := self.preparations.get(turn.strategy.name):
            prepare()
        self._account = turn.account
        self._finds = 0.0
        # Inputs with new hit counts are long and slow, so they wait until new branches are rare.
        most = 0.25 if self.has_slowed_down else LEAST_COUNTED
        self._credit += min(self._counters.counted_share(self.execution_s), most)
        self._is_counting = self._credit >= 1
        if self._is_counting:
            self._credit -= 1
        self._switch()
        self._execute = self._repeats.guarded(self._execute_new)
        began_s = clock.searching_s()
        # The first batches are short, so that even a very short run uses every strategy.
        self._budget_s = min(BATCH_S, self.execution_s + (began_s - self._searched_s) / 40)
        turn.strategy.step(self._budget_s)
        clock.add(EXECUTION_S)  # a batch without executions must not be free
        cost_s = max(clock.searching_s() - began_s, 0.0)
        executions = self.subject.executions() - before
        if executions >= FEWEST:  # a moving average, in which one slow input counts little
            self.execution_s += (min(cost_s / executions, BATCH_S) - self.execution_s) / 8
        turn.account.executions += executions
        scheduler.charge(turn, cost_s, self._finds)
        self._account, self._execute = Account(""), self._execute_new

    def _switch(self) -> None:
        if self._is_counting:
            self._counters.count_all(self.pool.common)
        else:
            self._is_counting = not self._counters.screen(self.branches)

    def resume(self) -> None:
        """Discard what executions outside the search have counted."""
        self._counters.take_news()
        self._switch()

    def pick(self) -> Entry:
        """Choose the next parent."""
        entry = self.parent = self.pool.pick()
        self._describe(entry)
        return entry

    def field_of(self, entry: Entry) -> Field:
        """Return a random field of an entry by its weight, or else the whole input."""
        fields = entry.fields
        if len(fields) == 1:
            return fields[0] if fields[0].weight else Field(entry.data)
        point = self.rng.random() * sum(field.weight for field in fields)
        for field in fields:
            if (point := point - field.weight) < 0:
                return field
        return Field(entry.data)

    def mutate(
        self, mutation: Mutation, depth: int, whole: float, budget_s: float, *, is_near: bool = True
    ) -> None:
        """Execute mutations of several parents, in chains of `depth`.

        `whole` is the fraction of parents that are mutated as a whole, instead of in one field. For
        `is_near`, see `visit`.
        """
        until_s = clock.searching_s() + budget_s
        while True:
            entry = self.pick()
            is_whole = self.rng.random() < whole
            field = Field(entry.data) if is_whole else self.field_of(entry)
            if self.visit(entry, field, mutation, depth, is_near=is_near) >= until_s:
                return

    def visit(
        self,
        entry: Entry,
        field: Field,
        mutation: Mutation,
        depth: int,
        limit: int = 0,
        *,
        is_near: bool = True,
    ) -> float:
        """Execute mutations of one field, of up to `limit` bytes, and return the effort so far.

        Only mutations that stay near the parent show its cost. A grammar often replaces it.
        """
        expected_s = entry.cost_s if is_near else max(entry.cost_s, self.execution_s)
        affordable = int(min(VISIT_S, self._budget_s) / (expected_s or VISIT_S))
        count = max(min(affordable, MOST), FEWEST)
        # The loop below runs for every execution, so it uses local variables.
        execute = self._execute
        put = self._putter(field)
        news = self._counters.news
        clear = self._counters.clear
        is_counting = self._is_counting
        max_size = self.subject.max_size
        start = content = data = field.data
        if not limit:
            limit = min(max_size, len(start) + GROWTH_BYTES)
        limit = max(limit, len(start))
        left = depth
        self.parent = entry
        began_s = clock.searching_s()
        for _ in range(count):
            try:
                content = mutation(content, limit)
            except MemoryError:  # the subject has used up the limit
                raise
            except Exception as error:  # any bug of ours must cost only this input
                mutator_errors.forgive(error)
            data = content if put is None else put(content)[:max_size]
            if is_counting:
                clear()
            outcome = execute(data)
            left -= 1
            # Most executions pass without a new branch, and need no further look.
            if (outcome or news or is_counting) and self._judge(data, outcome):
                left = 0
            if not left:  # the chain of mutations starts again from the parent
                content = start
                left = depth
        clock.add(count * (entry.work_s + len(data) * BYTE_S))
        ended_s = clock.searching_s()
        # The clock subtracts measurements, so rounding can make a short visit negative.
        cost_s = max(ended_s - began_s, 0.0) / count
        if is_near:
            entry.cost_s = cost_s if entry.children < 8 else 0.7 * entry.cost_s + 0.3 * cost_s
        entry.children += count
        self.latest = data
        self._repeats.sample(data)
        return ended_s

    def _putter(self, field: Field) -> Callable[[bytes], bytes] | None:
        if self.subject.is_ascii:
            return lambda content: field.put(content).translate(PRINTABLE)
        return None if field.put is bytes else field.put

    def attempt(self, data: bytes, *, counts: bool = False) -> ExecutionOutcome | None:
        """Execute one input, and keep it if it is new. With `counts`, the counters then have it."""
        if self.subject.is_ascii:
            data = data.translate(PRINTABLE)
        if counts and not self._is_counting:
            self._is_counting = True
            self._switch()
        if self._is_counting:
            self._counters.clear()
        clock.add(self.parent.work_s + len(data) * BYTE_S)
        outcome = self._execute(data)
        self._judge(data, outcome)
        return outcome

    def measure(
        self, data: bytes, *, is_stored: bool = False
    ) -> tuple[ExecutionOutcome | None, bytes]:
        """Execute an input without keeping it, and return its outcome and its counters.

        They may lack common branches, except for a stored input, whose verdict depends on all.
        """
        self._counters.count_all(0 if is_stored else self.pool.common)
        self._counters.clear()
        outcome = self.subject.execute(data)
        counters = self._counters.copy()
        self._counters.take_news()
        if not self._is_counting:
            self._switch()
        return outcome, counters

    def time(self, data: bytes) -> ExecutionOutcome | None:
        """Execute an input that asks the check for a measurement of time. It is never kept."""
        outcome = self.subject.execute(data)
        if outcome is ExecutionOutcome.NEW_FAILURE and not clock.is_counted:
            self._finds += NEW_CRASH
        if outcome is ExecutionOutcome.NEW_FAILURE:
            self._account.crashes += 1
        self.resume()
        return outcome

    def take(
        self, data: bytes, *, is_stored: bool = False
    ) -> tuple[ExecutionOutcome | None, bytes]:
        """Execute a seed or a stored input, keep it if it is new, and return as `measure` does."""
        began_s = clock.searching_s()
        outcome, counters = self.measure(data, is_stored=is_stored)
        entry = self._inherited.get(data)
        if entry is not None and outcome is None:
            entry.first = branches_of(counters) & ~self.branches
            self._absorb(entry, counters, clock.searching_s() - began_s)
        elif outcome is not ExecutionOutcome.IGNORED:
            # The empty input is never stored, so it must not make others look unnecessary.
            judged = ExecutionOutcome.REJECTED if not data and outcome is None else outcome
            entry = self._offer(data, features_of(counters), branches_of(counters), judged)
            if entry is not None:
                self._count(entry, counters, clock.searching_s() - began_s)
        return outcome, counters

    def inherit(self, data: bytes, owned: int) -> None:
        """Make a stored input a parent without executing it. It owns `owned` branches."""
        if len(data) <= self.subject.max_size:
            entry = self._inherited[data] = Entry(data, 0, 0, owned=owned, picks=FRESH)
            self.pool.add(entry)

    def _judge(self, data: bytes, outcome: ExecutionOutcome | None) -> bool:
        """Keep an input if it is new, and return whether its chain of mutations ends."""
        if outcome is ExecutionOutcome.REPEAT:
            self.parent.repeats += 1
        elif outcome is ExecutionOutcome.NEW_FAILURE:
            self._account.crashes += 1
            self._finds += NEW_CRASH
        branches = self._counters.take_news() if self._counters.news else 0
        if outcome is ExecutionOutcome.IGNORED or not data:
            return True
        features = branches
        counters = b""
        if self._is_counting and outcome is None:
            counters = self.sample = self._counters.copy()
            features = features_of(counters)
            if not (branches or features & ~self.features):
                return self._shorten(data, features)
            taken = branches_of(counters)
            features |= branches & ~taken
            branches |= taken
        is_stored = False
        if self.stored is not None and outcome is None:
            # A screened execution has no hit counts, so only its branches can be compared.
            unseen = (features & ~self.features) if counters else (branches & ~self.branches)
            is_stored = self.stored.see(unseen, has_counts=bool(counters))
        if is_stored and self._inherited:  # a parent has these features already
            self._cover(features if counters else 0, branches)
            return False
        entry = self._offer(data, features, branches, outcome)
        if entry is None:
            return outcome not in (None, ExecutionOutcome.REJECTED)
        self._finds += NEW_BRANCH if entry.first else NEW_COUNT
        if outcome is None and len(data) <= self.subject.stored_size and not is_stored:
            self._account.inputs += 1
            self._write(entry, data)
        if counters:
            self._count(entry, counters, self.parent.cost_s)
        return True

    def _cover(self, features: int, branches: int) -> None:
        """Count the coverage of a passing input as reached."""
        if self.stored is not None and self.stored.coverage.unseen:
            self.stored.coverage.see(self.stored.keyed(features & ~self.features))
        self.features |= features
        self.branches |= branches
        self._seen |= branches

    def _offer(
        self, data: bytes, features: int, branches: int, outcome: ExecutionOutcome | None
    ) -> Entry | None:
        """Add an input to the pool if it shows something new, and return its entry."""
        if outcome is None:
            entry = Entry(data, features & ~self.features, branches & ~self.branches)
            if not (entry.unique or entry.first):
                return None
            self._cover(features, branches)
            self.found_at = self.subject.executions()
        else:
            entry = Entry(data, 0, branches & ~self._seen, passes=False)
            is_usable = outcome is ExecutionOutcome.REJECTED or not self.subject.keeps_form
            if not (entry.first or outcome is ExecutionOutcome.NEW_FAILURE) or not is_usable:
                return None
        if entry.first:
            self._branch_at_s = clock.now_s()
        self._seen |= branches
        self._add(entry)
        return entry

    def adopt(self, data: bytes) -> None:
        """Keep a passing input that has made progress which coverage does not show."""
        self._finds += NEW_COUNT
        self._add(Entry(data, 0, 0))

    def _add(self, entry: Entry) -> None:
        # A larger input is only worth its coverage, as its mutations would be cut off.
        if len(entry.data) > self.subject.max_size:
            entry.data = entry.data[: self.subject.max_size]
            entry.passes = False
        self.pool.add(entry)
        self._undescribed.append(entry)

    def _shorten(self, data: bytes, features: int) -> bool:
        """Replace the parent with a shorter input that has its unique features."""
        parent = self.parent
        if not (0 < len(data) < len(parent.data) and parent.unique) or parent.unique & ~features:
            return False
        longer = parent.data
        parent.data = data
        parent.is_described = False
        # Whether the supervisor has already taken the longer one depends on the clock.
        if (folder := self.subject.folder) is not None and not clock.is_counted:
            was_written = parent.is_written
            self._write(parent, data)
            if self.stored is not None:
                self.stored.record(data, features)
            if was_written and (self.stored is None or self.stored.is_redundant(longer)):
                (folder / _name(longer)).unlink(missing_ok=True)
        return False

    def _write(self, entry: Entry, data: bytes) -> None:
        if self.subject.folder is not None:
            (self.subject.folder / _name(data)).write_bytes(data)
            entry.is_written = True
            self.on_written(data)

    def _describe(self, entry: Entry) -> None:
        """Find the branches and the fields of an entry, which may take an execution."""
        if entry.is_described:
            return
        entry.is_described = True
        is_new = not entry.children
        if entry.passes and not entry.branches and entry.data not in self._inherited:
            entry.fields = self.subject.split(entry.data, lambda _: self._measure_entry(entry))
            if not entry.branches:  # the fields are known without an execution
                self._measure_entry(entry)
        else:
            entry.fields = self.subject.split(entry.data, self.subject.execute)
        if self._counters.news:
            self.resume()
        for text in [field.data for field in entry.fields if field.weight] or [entry.data]:
            self.pool.add_text(text)
        if is_new:
            for listener in self.listeners:
                listener(entry)

    def _measure_entry(self, entry: Entry) -> None:
        began_s = clock.searching_s()
        outcome, counters = self.measure(entry.data)
        if outcome is None:
            self._absorb(entry, counters, clock.searching_s() - began_s)
        else:
            self._count(entry, counters, clock.searching_s() - began_s)

    def _absorb(self, entry: Entry, counters: bytes, took_s: float) -> None:
        """Record the first counted execution of a passing entry."""
        self._count(entry, counters, took_s)
        features = features_of(counters)
        entry.unique = (entry.unique & features) | (features & ~self.features)
        self._cover(features, entry.branches)

    def _count(self, entry: Entry, counters: bytes, took_s: float) -> None:
        if self.stored is not None and entry.is_written and entry.passes:
            self.stored.record(entry.data, features_of(counters))
        self.pool.describe(entry, counters)
        entry.work_s = sum(counters) * BRANCH_S
        entry.cost_s = EXECUTION_S + entry.work_s if clock.is_counted else took_s


def _name(data: bytes) -> str:
    return hashlib.sha1(data, usedforsecurity=False).hexdigest()
