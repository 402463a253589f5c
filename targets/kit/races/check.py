"""The check `concurrent` on the user's code, which reports a race as its calls and switches."""

from __future__ import annotations

import pathlib
from collections.abc import Iterator

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.races import oracle
from fuzzfarm.targets.kit.races.interleavings import Pause
from fuzzfarm.targets.kit.races.oracle import Race
from fuzzfarm.targets.kit.races.plans import REOPEN, WAIT, Contest, Plan
from fuzzfarm.targets.kit.races.playing import UNCOMPARED, Raised
from fuzzfarm.targets.toolkit import notes, stories
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Returns


def check(contest: Contest, plan: Plan) -> None:
    """Raise Violation for a deadlock, or for an outcome that no serial order of the calls has."""
    race = oracle.race_in(contest, plan)
    if race is None:
        return
    if notes.is_recording():  # reducing takes many runs, which only a report needs
        race = oracle.reduced(race)
    course = [*_course(race)]
    for operation in race.plan.before:
        stories.add("first", _spelled(race, operation))
    for line in course:
        stories.add("once", line)
    for position, operation in enumerate(race.plan.concurrent_and_after):
        if not race.played.course.stuck:
            outcome = shown_outcome(race.played.outcomes[position])
            stories.add("the end", f"{_spelled(race, operation)} {outcome}")
    owed = Returns(tuple(race.allowed), wording="the outcome of some serial order")
    violation = Violation(
        summary(race), "; ".join(course), key=race.key, check="concurrent", owed=owed, facts=race
    )
    if race.played.course.stuck:
        raise oracle.NO_DEADLOCK.broken(violation)
    raise oracle.SERIALIZABLE.broken(violation)


def summary(race: Race) -> str:
    """Return the wrong behaviour in a few words."""
    if race.played.course.stuck:
        return "two calls end in a deadlock"
    if (position := race.raised_by) is not None:
        return f"a race raises {type(race.played.results[position]).__name__}"
    return "a race gives a wrong outcome"


def shown_outcome(outcome: object) -> str:
    """Return an outcome as the end of a sentence."""
    if isinstance(outcome, Raised):
        return f"raises {outcome.name}"
    return "returns" if outcome is UNCOMPARED else f"gives {outcome!r}"


def _course(race: Race) -> Iterator[str]:
    """Yield the calls of each caller, and then each place at which one of them has stopped."""
    kind = "task" if race.contest.is_asynchronous else "thread"
    callers = (race.plan.first, race.plan.second)
    for number, calls in enumerate(callers, 1):
        yield f"{kind} {number} calls {', '.join(_spelled(race, call) for call in calls)}"
    for verb, pauses in (
        ("stops", race.played.course.switches),
        ("waits", race.played.course.stuck),
    ):
        for pause in pauses:
            yield f"{kind} {pause.caller + 1} {verb}{_place(pause)}"


def _spelled(race: Race, operation: Operation) -> str:
    if operation.name == WAIT:
        return f"wait {operation.arguments[0]:g} s"
    if operation.name == REOPEN:
        return "close and reopen"
    return race.contest.spelled(operation)


def _place(pause: Pause) -> str:
    line = pause.line
    if line is None:
        return ""
    return f" at {pathlib.PurePath(line.file).name}:{line.line}"
