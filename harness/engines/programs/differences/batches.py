"""Sends the executed programs to the base in batches, so that neither process waits for each."""

from __future__ import annotations

import collections
import math
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.oracles.other_version import Ended, OtherVersion
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import (
    SLOW_FACTOR,
    SLOW_S,
    STOPPED,
    UNFIT,
    ProgramOutcome,
)
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.support.errors import FarmError, MissingError

BATCH, MOST_WAITING = 200, 300
"""The most programs in one request, and the backlog above which the search waits for the base."""
LEAST_S, FIRST_S = 0.05, 1.0
"""The CPU time that the base gets for any program, and for its first call of a callable."""
WAITING_S: Final = 20.0
"""The wall-clock time for a request, in addition to the limits of its programs."""


class Executed(NamedTuple):
    """A program with its outcome in this worker."""

    data: bytes
    name: str
    """The callable of its last step."""
    outcome: ProgramOutcome
    points: frozenset[int] | None = None
    """The changed lines that it has run, if it was traced."""
    is_expected: bool = False


class Batches:
    """The connection to the base. `receive` gets each program with the base's outcome."""

    def __init__(
        self,
        base: OtherVersion,
        receive: Callable[[Executed, ProgramOutcome], None],
        aliases: Mapping[str, str],
    ) -> None:
        """`aliases` has other names for the callables that the base lacks."""
        self._base, self._receive, self._aliases = base, receive, aliases
        self._waiting: collections.deque[Executed] = collections.deque()
        self._sent: list[Executed] = []
        self._called: set[str] = set()
        self._slow: collections.Counter[str] = collections.Counter()
        self._lost = 0

    def uncompared(self) -> int:
        """Return the number of queued programs for which the base has given no outcome so far."""
        return len(self._waiting) + len(self._sent) + self._lost

    def add(self, executed: Executed) -> None:
        """Queue a program. Of the slow calls of one callable, fewer and fewer are compared."""
        if executed.outcome.cpu_s > SLOW_S and not executed.is_expected:
            self._slow[executed.name] += 1
            if math.isqrt(count := self._slow[executed.name]) ** 2 != count:
                return
        self._enqueue(executed, is_urgent=executed.is_expected)

    def _enqueue(self, executed: Executed, *, is_urgent: bool) -> None:
        if is_urgent:
            self._waiting.appendleft(executed)
        else:
            self._waiting.append(executed)

    def add_points(self, executed: Executed, points: frozenset[int]) -> None:
        """Attach changed lines to the latest program, which then goes first if it has any."""
        if self._waiting and self._waiting[-1] is executed:
            self._waiting.pop()
        elif not points:
            return
        self._enqueue(executed._replace(points=points), is_urgent=bool(points))

    def exchange(self) -> None:
        """Take the answer to the previous batch and send the next, unless that means to idle."""
        is_behind = len(self._waiting) > MOST_WAITING or clock.is_counted
        if self._waiting and (is_behind or not self._sent or self._base.has_answered()):
            self.settle()
            self._sent = [self._waiting.popleft() for _ in range(min(len(self._waiting), BATCH))]
            self._ask(self._sent)

    def flush(self) -> None:
        """Wait until the base has answered for every program."""
        while self._waiting or self._sent:
            self.settle()
            self.exchange()

    def settle(self) -> None:
        """Wait for the answer to the batch that was sent."""
        if sent := self._sent:
            # A batch in which the base has crashed is lost, unless its programs matter.
            answers, self._sent = self._answer(), []
            for index, executed in enumerate(sent):
                if answers is not None:
                    self._receive(executed, answers[index])
                elif executed.points:
                    self._receive(executed, self.outcome(executed))
                else:
                    self._lost += 1

    def outcome(self, executed: Executed) -> ProgramOutcome:
        """Return the base's outcome of one program at once."""
        self.settle()
        self._ask([executed])
        return (self._answer() or [ProgramOutcome(UNFIT)])[0]

    def _ask(self, batch: list[Executed]) -> None:
        programs = [(executed.data, self._limit_s(executed)) for executed in batch]
        limit_s = WAITING_S + sum(each_s for _, each_s in programs)
        self._base.ask((programs, self._aliases, False), limit_s)

    def _limit_s(self, executed: Executed) -> float:
        cpu_s = executed.outcome.cpu_s
        if executed.outcome.status == STOPPED:  # it matters only if the base is much faster
            return max(cpu_s / SLOW_FACTOR, 1e-3)
        is_first = executed.name not in self._called
        self._called.add(executed.name)
        return max(FIRST_S if is_first else LEAST_S, 3 * cpu_s)

    def _answer(self) -> list[ProgramOutcome] | None:
        try:
            answer = self._base.answer()
        except FarmError as error:
            raise MissingError(f"the base cannot run: {error}") from None
        return None if isinstance(answer, Ended) else [ProgramOutcome(*fields) for fields in answer]
