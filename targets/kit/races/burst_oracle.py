"""Repeats a burst, and finds the rounds that are not linearizable.

As for Python code, the program is its own model: its serial orders show what each call may return.
"""

from __future__ import annotations

import collections
import dataclasses
import functools
import operator
import time
from collections.abc import Hashable, Mapping
from typing import Final, NamedTuple

from detangle import lin

from fuzzfarm.targets.kit.races.bursts import Batches, Burst, History
from fuzzfarm.targets.kit.races.oracle import UNSTEADY
from fuzzfarm.targets.toolkit.program import bubbles, errors, wire
from fuzzfarm.targets.toolkit.program.calling import Program
from fuzzfarm.targets.toolkit.program.outcomes import Cause, ProgramCrash
from fuzzfarm.targets.toolkit.program.together import Answer
from fuzzfarm.targets.toolkit.program.wire import ErrorReport, Request

SERIAL_CRASH: Final = "the calls crash even without threads: fix what the other checks report"
SLOW_CALLS: Final = "the calls wait for more than half a second: shorten that for the test"
IN_BUBBLE: Final = f"a call that waits for time while another runs {bubbles.OBSTACLE}"
FEWEST_OVERLAPS: Final = 0.2
PATIENCE: Final = 2
"""A burst that lacks this share of its overlaps, as on a busy machine, gets so much more time."""
CONTROL_FACTOR: Final = 5
FEWEST_CONTROLS: Final = 128
CONTROL_S: Final = 2.0
"""The serial rounds that must not vary: this many times those of one failure, within that time."""


class Effort(NamedTuple):
    """The bounds of one search for a race."""

    rounds: int
    overlaps: int
    """The rounds, and those among them with overlapping calls, after which a burst has passed."""
    seconds: float
    failures: int = 1
    sample: int = 0
    further_s: float = 0.0
    """The failures, all rounds, and the time after the first failure, for its frequency."""


SEARCH: Final = Effort(rounds=64, overlaps=16, seconds=1.0)
BLAME: Final = Effort(rounds=256, overlaps=64, seconds=0.5)
REPLAY: Final = Effort(
    rounds=3000, overlaps=1000, seconds=5.0, failures=10, sample=300, further_s=2.0
)


class NoVerdict(Exception):
    """The program cannot be its own model. The message is a reason for `remarks.untested`."""


class SerialOrders(lin.Model):
    """The model whose state is the positions of the calls so far."""

    name = "the program's serial orders"

    def __init__(self, burst: Burst, histories: Mapping[tuple[int, ...], History]) -> None:
        self.burst = burst
        self.histories = histories
        """The history of each order of the racing calls."""
        self._results: dict[tuple[int, ...], Hashable] = {}
        for order, history in histories.items():
            outcomes = self.outcomes(history)
            whole = (*order, *range(len(order), len(outcomes)))
            for count, position in enumerate(whole, 1):
                self._results[whole[:count]] = outcomes[position]

    def init(self) -> tuple[int, ...]:
        """Return the state before the racing calls."""
        return ()

    def step(self, state: tuple[int, ...], op: lin.Operation) -> tuple[bool, tuple[int, ...]]:
        """Return whether a call has had the same outcome after the same calls in one thread."""
        after = (*state, op.index)
        return after in self._results and self._results[after] == op.output, after

    def allows(self, history: History) -> bool:
        """Return whether a round is linearizable."""
        spans = [(answer.began, answer.ended) for answer in history.racing]
        end = max(ended for _, ended in spans)
        spans += ((end + 2 * at + 1, end + 2 * at + 2) for at in range(len(history.after)))
        outcomes = self.outcomes(history)
        operations = [
            lin.Operation(at, at, "call", None, began, 0.0, outcomes[at], lin.OK, ended)
            for at, (began, ended) in enumerate(spans)
        ]
        return lin.check(operations, self).ok

    def is_prepared(self, history: History) -> bool:
        """Return whether the calls before the race have ended as usual, as their files may not."""
        usual = next(iter(self.histories.values()))
        outcomes = (map(self._outcome, self.burst.before, each.before) for each in (history, usual))
        return all(map(operator.eq, *outcomes))

    def outcomes(self, history: History) -> tuple[Hashable, ...]:
        """Return the part that counts of each racing call's answer, and of each later one's."""
        requests = (*self.burst.racing, *self.burst.after)
        return tuple(map(self._outcome, requests, (*history.racing, *history.after)))

    def _outcome(self, request: Request, answer: Answer) -> Hashable:
        operation = self.burst.remote.interface.operation(request.operation)
        if not answer.line.startswith(b"ok "):  # a message may quote a path or a random ID
            report = wire.reply_in(answer.line).value
            return "error", errors.name_of(report) if isinstance(report, ErrorReport) else ""
        if operation.is_poll:  # it reports times, which a call that waits may move
            return len(answer.line.split())
        return answer.line if operation.method in self.burst.compared else None


@dataclasses.dataclass(slots=True)
class Tally:
    """The result of repeating one burst."""

    model: SerialOrders
    rounds: int = 0
    overlaps: int = 0
    wrong: collections.Counter[History] = dataclasses.field(default_factory=collections.Counter)
    crash: ProgramCrash | None = None
    """The accidental error of a round, or the end of the last batch, whose rounds are counted."""
    size: int = 1
    """The size of the largest batch that has failed."""

    @property
    def failures(self) -> int:
        """The number of rounds that have failed."""
        return self.wrong.total() or int(self.crash is not None)

    def lacks_overlaps(self, effort: Effort) -> bool:
        """Return whether the calls have overlapped so rarely that a pass shows little."""
        return self.overlaps < FEWEST_OVERLAPS * effort.overlaps

    def is_complete(self, effort: Effort) -> bool:
        """Return whether the rounds so far show a pass, or the frequency of a failure."""
        if self.failures:
            return self.failures >= effort.failures and self.rounds >= effort.sample
        return self.rounds >= effort.rounds and self.overlaps >= effort.overlaps


def tally_of(burst: Burst, effort: Effort) -> Tally:
    """Repeat a burst, and count the failures that it has only with threads. Raise NoVerdict."""
    batches = _batches_of(burst.remote.program)
    model = _model_of(burst)
    tally = _repeated(model, batches, effort, batches.most)
    if tally.size > 1 and tally.crash is not None and tally.crash.cause.is_limit:
        if tally.crash.cause is Cause.MEMORY or bubbles.stalls_caller(tally.crash):
            batches.most = 1
        # Many objects or many short waits also exceed a limit, so only a single one can show a
        # deadlock. That is slower, and deserves the effort of a replay.
        batches.size = 1
        tally = _repeated(model, batches, REPLAY if batches.most > 1 else effort, 1)
    if tally.crash is not None and bubbles.stalls_caller(tally.crash):
        raise NoVerdict(IN_BUBBLE)
    if not tally.failures or _is_steady(tally, batches):
        return tally
    if tally.size == 1:
        raise NoVerdict(UNSTEADY)
    batches.most = 1
    return tally_of(burst, effort)


@functools.cache
def _batches_of(_program: Program) -> Batches:
    return Batches()


@functools.lru_cache(maxsize=4096)
def _model_of(burst: Burst) -> SerialOrders:
    histories = {}
    for order in burst.orders():
        try:
            played = _batches_of(burst.remote.program).play(burst, 1, order)
        except ProgramCrash:
            raise NoVerdict(SERIAL_CRASH) from None
        if not played:
            raise NoVerdict(SLOW_CALLS)
        (histories[order],) = played
        if _accident_in(burst, histories[order]):
            raise NoVerdict(SERIAL_CRASH)
    return SerialOrders(burst, histories)


def _accident_in(burst: Burst, history: History) -> ProgramCrash | None:
    """Return the crash for the first error in a round that is no rejection."""
    requests = (*burst.before, *burst.racing, *burst.after)
    try:
        for request, answer in zip(requests, history.answers, strict=True):
            burst.remote.program.reply_to(request, answer)
    except ProgramCrash as crash:
        return crash
    return None


def _repeated(model: SerialOrders, batches: Batches, effort: Effort, most: int) -> Tally:
    tally = Tally(model)
    is_allowed = functools.cache(model.allows)
    end_s = time.monotonic() + effort.seconds
    while not tally.is_complete(effort):
        is_patient = tally.lacks_overlaps(effort) and not tally.failures
        if time.monotonic() > end_s + (PATIENCE * effort.seconds if is_patient else 0):
            break
        size = min(batches.size, most)
        try:
            played = batches.play(model.burst, size)
        except ProgramCrash as crash:
            return dataclasses.replace(tally, rounds=tally.rounds + size, crash=crash, size=size)
        for history, count in played.items():
            if not model.is_prepared(history):
                continue
            tally.rounds += count
            tally.overlaps += count if history.has_overlap else 0
            if is_allowed(history):
                continue
            tally.crash = tally.crash or _accident_in(model.burst, history)
            if not tally.failures:
                end_s = time.monotonic() + effort.further_s
            tally.wrong[history] += count
            tally.size = max(tally.size, size)
    return tally


def _is_steady(tally: Tally, batches: Batches) -> bool:
    """Return whether the same batches without threads always have the outcomes of the model."""
    model = tally.model
    needed = max(FEWEST_CONTROLS, CONTROL_FACTOR * tally.rounds // tally.failures)
    end_s = time.monotonic() + CONTROL_S
    for _ in range(0, needed, tally.size):
        for order, usual in model.histories.items():
            try:
                played = batches.play(model.burst, tally.size, order)
            except ProgramCrash:
                return False
            if any(model.outcomes(history) != model.outcomes(usual) for history in played):
                return False
        if time.monotonic() > end_s:
            break
    return True
