"""Plays a plan on a new instance, in one serial order or concurrently, and records the outcome."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import functools
import inspect
import itertools
import threading
from collections.abc import Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.races import threads
from fuzzfarm.targets.kit.races.interleavings import Interleaving
from fuzzfarm.targets.kit.races.plans import (
    REOPEN,
    WAIT,
    Contest,
    Contested,
    Plan,
)
from fuzzfarm.targets.kit.races.scopes import Scope
from fuzzfarm.targets.kit.races.tasks import STUCK_S, Tasks
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.toolkit.program.outcomes import InputError, recording
from fuzzfarm.targets.toolkit.program.wire import Request
from fuzzfarm.targets.toolkit.results import RejectionError

UNCOMPARED: Final = ...
"""The outcome of a call that has returned something that may differ from run to run."""
_PLAIN: Final = (type(None), bool, int, float, str, bytes)


@dataclasses.dataclass(frozen=True, slots=True)
class Raised:
    """The outcome of a call that has raised an exception of this class."""

    name: str
    kind: type = dataclasses.field(compare=False)
    """The class, which a factory may define anew for each instance."""


Outcomes = tuple[object, ...]
"""The outcome of each call of the first caller, of the second, and of each call after them."""


@dataclasses.dataclass(slots=True)
class Played:
    """The result of playing a plan once."""

    outcomes: Outcomes = ()
    results: dict[int, object] = dataclasses.field(default_factory=dict)
    """The result or the exception of each call, by its position in `outcomes`."""
    earlier: list[object] = dataclasses.field(default_factory=list)
    """The result or the exception of each call before the race."""
    course: Interleaving = dataclasses.field(default_factory=Interleaving)


def serial_outcomes(contest: Contest, plan: Plan, pause_s: float = 0.0) -> list[Outcomes]:
    """Return the outcomes of all orders that keep each caller's calls in their order.

    With `pause_s`, each order is played with that much time before or after each of its calls.
    """
    count = len(plan.first) + len(plan.second)
    orders = itertools.combinations(range(count), len(plan.first))
    found = []
    for places, pause_at in itertools.product(orders, range(count + 1) if pause_s else [None]):
        with _begun(contest, plan) as game:
            first = iter(game.first)
            second = iter(game.second)
            for place in range(count):
                if place == pause_at:
                    game.pause(pause_s)
                game.call_in_turn(next(first if place in places else second))
            if pause_at == count:
                game.pause(pause_s)
            found.append(game.finish().outcomes)
    return [*dict.fromkeys(found)]


def with_switches(
    contest: Contest, plan: Plan, gaps: Sequence[int], *, in_libraries: bool = False
) -> Played:
    """Play the plan with chosen switches."""
    is_own = contest.code.is_own
    threads_before = set(threading.enumerate())
    with _begun(contest, plan) as game:
        timeline = game.timeline
        if contest.is_asynchronous:
            calls = game.callers(game.call_in_task)
            game.played.course = timeline.run(lambda: Tasks(is_own, gaps, timeline).run(calls))
        else:
            has_workers = not threads_before.issuperset(threading.enumerate())
            scope = Scope(is_own, has_libraries=in_libraries)
            run = threads.Threads(scope, gaps, timeline, has_workers=has_workers).run
            game.played.course = run(game.callers(game.call))
        if game.played.course.has_ended:
            return game.finish()
        game.contested.instance.is_open = False  # closing it would wait for the same locks
        return game.played


def freely(contest: Contest, plan: Plan) -> Played:
    """Play the plan in plain threads, or in plain tasks that begin together."""
    with _begun(contest, plan) as game:
        if not contest.is_asynchronous:
            threads.run_freely(game.callers(game.call))
            return game.finish()

        async def work(positions: range) -> None:
            for position in positions:
                await game.call_in_task(position)

        async def gathered() -> None:
            await asyncio.wait_for(asyncio.gather(work(game.first), work(game.second)), STUCK_S)

        try:
            game.timeline.run(gathered)
        except TimeoutError:
            game.contested.instance.is_open = False  # closing it would wait for the same locks
            return game.played
        return game.finish()


def requests_of(contest: Contest, plan: Plan) -> list[tuple[Request, ...]]:
    """Return the requests that a program gets before a race, from each caller, and afterwards."""
    ends = []
    with recording() as made, contest.timeline() as timeline:
        game = _Game(contest, timeline, contest.open(timeline), (), range(0), range(0))
        for operations in (plan.before, plan.first, plan.second, plan.after):
            for operation in operations:
                with contextlib.suppress(InputError, RejectionError):
                    game.perform(operation)
            ends.append(len(made))
    ends[-1] = len(made)  # the timeline has closed the object
    requests = tuple(exchange.request for exchange in made)
    return [requests[start:end] for start, end in itertools.pairwise((0, *ends))]


@dataclasses.dataclass(slots=True)
class _Game:
    """One instance, and the calls that it has received so far."""

    contest: Contest
    timeline: Timeline
    contested: Contested
    operations: Sequence[Operation]
    first: range
    second: range
    played: Played = dataclasses.field(default_factory=Played)
    failed: set[int] = dataclasses.field(default_factory=set)

    def callers(self, call: Any) -> tuple[list[Any], list[Any]]:
        first, second = (
            [functools.partial(call, position) for position in positions]
            for positions in (self.first, self.second)
        )
        return first, second

    def perform(self, operation: Operation) -> object:
        """Make a call while no other one is running."""
        if operation.name == WAIT:
            self.contested.wait(*operation.arguments)
            return None
        if operation.name == REOPEN:
            self.contested.instance.reopen()
            return None
        call = self.contested.bound(operation)
        return self.contest.code.call(call, time=self.timeline, may_reject=False)

    def call_in_turn(self, position: int) -> None:
        with self._recording(position):
            self.played.results[position] = self.perform(self.operations[position])

    def call(self, position: int) -> None:
        with self._recording(position), self.timeline.visiting():
            self.played.results[position] = self._begin(position)

    async def call_in_task(self, position: int) -> None:
        with self._recording(position):
            result = self._begin(position)
            self.played.results[position] = await result if inspect.isawaitable(result) else result

    def _begin(self, position: int) -> Any:
        call = self.contested.bound(self.operations[position])
        return self.contest.code.call(call, may_reject=False)

    @contextlib.contextmanager
    def _recording(self, position: int) -> Iterator[None]:
        try:
            yield
        except Exception as error:  # it is a bug only if no serial order raises it too
            self.played.results[position] = error
            self.failed.add(position)

    def pause(self, seconds: float) -> None:
        """Let time pass at once, and then run the timers that are overdue."""
        if seconds:
            self.timeline.skip(seconds)
        with contextlib.suppress(Exception):  # a task or a timer that fails has no caller
            self.contested.wait(0)

    def finish(self) -> Played:
        self.pause(0)
        for position in range(self.second.stop, len(self.operations)):
            self.call_in_turn(position)
        self.played.outcomes = tuple(map(self._outcome, range(len(self.operations))))
        return self.played

    def _outcome(self, position: int) -> object:
        result = self.played.results.get(position)
        operation = self.operations[position]
        if position in self.failed:
            return Raised(type(result).__name__, type(result))
        # Other objects may compare by identity, and each run has its own instance.
        is_compared = operation.name in self.contest.compared and type(result) in _PLAIN
        return result if is_compared else UNCOMPARED


@contextlib.contextmanager
def _begun(contest: Contest, plan: Plan) -> Iterator[_Game]:
    """Yield a new instance that has received the first calls of a plan."""
    operations = plan.concurrent_and_after
    first = range(len(plan.first))
    second = range(first.stop, first.stop + len(plan.second))
    with contest.timeline() as timeline:
        game = _Game(contest, timeline, contest.open(timeline), operations, first, second)
        for operation in plan.before:
            try:
                game.played.earlier.append(game.perform(operation))
            except Exception as error:  # the state machine judges single calls
                game.played.earlier.append(error)
        yield game
