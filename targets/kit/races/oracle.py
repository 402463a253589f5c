"""The oracle for races: an outcome is wrong if no serial order of the same calls gives it.

The code is its own model, so that any policy for expiry or eviction is allowed.
"""

from __future__ import annotations

import dataclasses
import itertools
import math
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit import story_scripts
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.races import playing, threads
from fuzzfarm.targets.kit.races.plans import Contest, Plan
from fuzzfarm.targets.kit.races.playing import Outcomes, Played, Raised
from fuzzfarm.targets.kit.reduction import smallest
from fuzzfarm.targets.toolkit import caveats, custom_coverage, notes, remarks
from fuzzfarm.targets.toolkit.rules import Rule

_SOURCE: Final = "Lamport's sequential consistency"
SERIALIZABLE: Final = Rule(
    "serializable",
    "Concurrent calls have an outcome that they can also have one after the other.",
    _SOURCE,
    needs=("concurrent",),
)
NO_DEADLOCK: Final = Rule(
    "no-deadlock",
    "Concurrent calls end if each ends by itself.",
    "the subject's declaration",
    needs=("concurrent",),
)
SEARCH_POINTS: Final = 12
"""The places of the first switch that one test case tries, which share its serial orders."""
REPLAY_POINTS: Final = 300
"""The places that a replay tries after those. An edit moves the points, but is not yet a fix."""
SEARCH_TRIES: Final = 5
REPLAY_TRIES: Final = 200
"""The runs in plain threads, if switches cannot be chosen."""
UNSTEADY: Final = "the same calls give different results: make the code deterministic"
LONG_WAIT: Final = (
    "a call waits for more than a second with a timeout that virtual time cannot end, as in "
    "`Lock.acquire(timeout=...)`: shorten it for the test"
)
SHORT_PAUSE_S: Final = 0.5
"""The virtual seconds that a race may take without changing what expires or becomes due."""


@dataclasses.dataclass(frozen=True, slots=True)
class Race:
    """A run whose outcome no serial order has."""

    contest: Contest
    plan: Plan
    played: Played
    allowed: Sequence[Outcomes]

    @property
    def raised_by(self) -> int | None:
        """The position of a call that raises an exception which it raises in no serial order."""
        for position, outcome in enumerate(self.played.outcomes):
            if not isinstance(outcome, Raised):
                continue
            if all(outcome != order[position] for order in self.allowed):
                return position
        return None

    @property
    def interrupted(self) -> Operation | None:
        """The call within which the first switch is."""
        callers = (self.plan.first, self.plan.second)
        calls = (callers[pause.caller][pause.call] for pause in self.played.course.switches)
        return next(calls, None)

    @property
    def is_simple(self) -> bool:
        """Whether one caller is interrupted once, and the other then runs to its end.

        If that one has to wait for a lock instead, the outcome depends on who takes the lock next.
        A pasted script cannot decide that, and the line of the switch is not where the gap is.
        """
        return len(self.played.course.switches) <= 1 and not self.played.course.has_blocked

    @property
    def key(self) -> str:
        """The crash key, which names no line, and no call that has only revealed the race."""
        if stuck := self.played.course.stuck:
            functions = {pause.line.function for pause in stuck if pause.line}
            return f"concurrent: deadlock in {' and '.join(sorted(functions))}"
        if (position := self.raised_by) is not None:
            error = self.played.results[position]
            line = story_scripts.raising_line(error, self.contest.code.modules)
            function = line.function if line else "a call"
            return f"concurrent: {type(error).__name__} in {function}"
        call = self.interrupted
        operation = call.name if call else "a call"
        return f"concurrent: no serial order, within {operation}"


def evidence(outcomes: Sequence[object], allowed: Sequence[Sequence[object]]) -> tuple[int, ...]:
    """Return the fewest positions whose outcomes no serial order has together, or else none."""
    subsets = (
        subset
        for size in range(1, len(outcomes) + 1)
        for subset in itertools.combinations(range(len(outcomes)), size)
        if all(any(outcomes[at] != order[at] for at in subset) for order in allowed)
    )
    return next(subsets, ())


def race_in(contest: Contest, plan: Plan) -> Race | None:
    """Return the race that a plan shows with the fewest switches, or None."""
    SERIALIZABLE.count()
    NO_DEADLOCK.count()
    custom_coverage.reach("race", *(calls[-1].name for calls in (plan.first, plan.second)))
    race = next(_races(contest, plan, is_thorough=notes.is_recording()), None)
    if race is None and notes.is_recording():
        race = _in_libraries(contest, plan)
    if race is None or race.played.course.stuck:  # its threads may still hold a global lock
        return race
    # Code whose serial outcomes vary by chance cannot be its own model.
    if playing.serial_outcomes(contest, plan) != race.allowed:
        SERIALIZABLE.excuse("unsteady")
        remarks.untested(UNSTEADY)
        return None
    if race.is_simple:
        return race
    for other in _with_one_switch(contest, plan):
        if other.is_simple or other.played.course.stuck:
            return other
        race = min(race, other, key=_complexity)
    return race


def _in_libraries(contest: Contest, plan: Plan) -> Race | None:
    """Return a race within a library that the calls use, to which an edit may have moved it.

    If a pass is no evidence of a fix, record the reason.
    """
    if contest.is_asynchronous:  # a task is held wherever it is suspended
        return None
    if not threads.can_choose_switches():
        caveats.add(caveats.Kind.NO_SWITCHES, "threads can be switched only on Linux")
        return None
    places = playing.with_switches(contest, plan, (), in_libraries=True).course.library_points
    tried = [places[index] for index in _spread(len(places), REPLAY_POINTS, plan.gaps[0])]
    has_lock = False

    def runs() -> Iterator[Played]:
        nonlocal has_lock
        for point in tried:
            played = playing.with_switches(contest, plan, (point,), in_libraries=True)
            has_lock |= played.course.has_blocked
            yield played

    race = next(_judged(contest, plan, runs()), None) if tried else None
    if len(tried) < len(places) and not has_lock:
        reason = "its calls take no lock, and run too much code of libraries to try every switch"
        caveats.add(caveats.Kind.NO_SWITCHES, reason)
    return race


def _with_one_switch(contest: Contest, plan: Plan) -> Iterator[Race]:
    """Yield the races of the same calls in which one caller is interrupted, and only once."""
    single = dataclasses.replace(plan, gaps=plan.gaps[:1])
    swapped = dataclasses.replace(single, first=plan.second, second=plan.first)
    for is_thorough in (False, True):
        for candidate in (single, swapped):
            yield from _races(contest, candidate, is_thorough=is_thorough)
    # A caller's other call may hide the race, or have to come first.
    for candidate in (single, swapped):
        for shorter in candidate.shorter("second"):
            yield from _races(contest, shorter, is_thorough=True)


def reduced(race: Race) -> Race:
    """Return the same race with the fewest calls, and with a switch that is easy to show."""
    if race.played.course.stuck:
        return _narrowed(race)
    key = race.key
    needed = max(len(race.played.course.switches), 1)
    race = dataclasses.replace(
        race, plan=dataclasses.replace(race.plan, gaps=race.plan.gaps[:needed])
    )

    def same_races(plan: Plan) -> Iterator[Race]:
        return (found for found in _races(race.contest, plan, is_thorough=True) if found.key == key)

    races = {race.plan: race}

    def fails(plan: Plan) -> bool:
        if found := next(same_races(plan), None):
            races[plan] = found
        return found is not None

    race = races[smallest(race.plan, Plan.simpler, fails)]
    single = dataclasses.replace(race.plan, gaps=(0,))
    return min([race, *same_races(single)], key=_complexity)


def _complexity(race: Race) -> tuple[int, ...]:
    """Return the sort key of a race. The outermost frame shows best which steps belong together."""
    course = race.played.course
    if not course.switches:
        return (0,)
    spot = course.switches[0].spot
    depth = course.switches[0].depth
    is_within_line = spot is not None and spot.offset is not None
    return len(course.switches), course.has_blocked, spot is None, is_within_line, depth


def _narrowed(race: Race) -> Race:
    """Return a deadlock without the calls that have not begun. It is not run again."""
    last = {pause.caller: pause.call for pause in race.played.course.stuck}
    first, second = (
        calls[: last.get(caller, len(calls)) + 1]
        for caller, calls in enumerate((race.plan.first, race.plan.second))
    )
    plan = dataclasses.replace(race.plan, first=first, second=second, after=())
    return dataclasses.replace(race, plan=plan)


def _races(contest: Contest, plan: Plan, *, is_thorough: bool) -> Iterator[Race]:
    return _judged(contest, plan, _runs(contest, plan, is_thorough=is_thorough))


def _judged(contest: Contest, plan: Plan, runs: Iterator[Played]) -> Iterator[Race]:
    """Yield the runs that are races, up to the first one that does not end."""
    allowed = playing.serial_outcomes(contest, plan)
    for played in runs:
        course = played.course
        if course.is_abandoned:
            NO_DEADLOCK.excuse("timed-wait")
            remarks.untested(LONG_WAIT)
            return
        if course.stuck:
            yield Race(contest, plan, played, allowed)
            return
        if played.outcomes in allowed:
            continue
        # While a caller waits, keys may expire and jobs may become due.
        if course.passed_s > SHORT_PAUSE_S and played.outcomes in playing.serial_outcomes(
            contest, plan, course.passed_s
        ):
            continue
        yield Race(contest, plan, played, allowed)


def _runs(contest: Contest, plan: Plan, *, is_thorough: bool) -> Iterator[Played]:
    """Yield the runs of a plan. Those of a search come first, so that a replay finds the same."""
    points = 0
    if contest.is_asynchronous or threads.can_choose_switches():
        uninterrupted = playing.with_switches(contest, plan, ())
        yield uninterrupted
        points = uninterrupted.course.points
        if uninterrupted.course.other_points and not points:
            return  # the plan with these callers in the other order has switches that replay
    if not points and not contest.is_asynchronous:
        remarks.remark("cases in plain threads, whose races may not replay")
        for _ in range(REPLAY_TRIES if is_thorough else SEARCH_TRIES):
            yield playing.freely(contest, plan)
    offset, *later = plan.gaps
    schedules = [(first, *later) for first in _spread(points, SEARCH_POINTS, offset)]
    if is_thorough:
        for rest in dict.fromkeys(((), tuple(later))):
            schedules += ((first, *rest) for first in _spread(points, REPLAY_POINTS, offset))
    for gaps in dict.fromkeys(schedules):
        yield playing.with_switches(contest, plan, gaps)


def _spread(points: int, most: int, offset: int) -> range:
    """Return evenly spaced points, of which the offset chooses the first.

    >>> _spread(5, 12, 7), _spread(30, 12, 7)
    (range(0, 5), range(1, 30, 3))
    """
    step = max(math.ceil(points / most), 1)
    return range(offset % step, points, step)
