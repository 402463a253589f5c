"""Reduces the steps of a failure by replaying simpler ones against the model.

A replay of a scheduler takes only the time of the first step, and follows the waits, which may
refer to the next due time of a job.
"""

from __future__ import annotations

import calendar
import contextlib
import itertools
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, TypeVar

from fuzzfarm.targets.kit.operations import StepLog
from fuzzfarm.targets.kit.reduction import Reduction, replaced, shortest_story
from fuzzfarm.targets.scheduler.checks import expressions
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.checks.due.matches import Matches
from fuzzfarm.targets.scheduler.checks.due.next_times import NextTimes
from fuzzfarm.targets.scheduler.checks.due.steps import NAMES, Steps
from fuzzfarm.targets.scheduler.inputs import probes
from fuzzfarm.targets.scheduler.inputs.portable_expressions import has_date, schedule_of
from fuzzfarm.targets.scheduler.inputs.probes import PLAIN_START_S, Probe
from fuzzfarm.targets.scheduler.interface import ADDING, Behavior, Features, Parts
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.toolkit import same_failure

T = TypeVar("T")

MOST_REPLAYS: Final = 150
DUE_START_S: Final = calendar.timegm((2024, 1, 1, 12, 0, 0))
"""The plain start for a bug that needs a job to be added exactly at a due time."""
_PLAIN_DELAYS_S: Final = (1, 0, 61, 60, 121, 120, 601)
"""The seconds after a due time. A tick at the exact time is only kept if the bug needs it."""
_PLAIN_LENGTHS_S: Final = (60, 600, 3600, 86_400)
_EVERY_MINUTE: Final = "* * * * *"
HOURLY: Final = "30 * * * *"
"""The plain expression for a bug that needs minutes in which the job is not due."""
_AFTER_LEAP_DAY_S: Final = calendar.timegm((2024, 3, 1, 0, 0, 0))
Story = tuple[Action, ...]


def reduced(parts: Parts, story: Story, error: BaseException) -> tuple[Story, BaseException]:
    """Return the simplest story with the same failure, and the error with which it ends."""
    errors = {story: error}

    def replay(candidate: Story) -> Story | None:
        played, raised = _logged(lambda log: play(parts, candidate, log))
        if raised is None or not same_failure.is_same(raised, error):
            return None
        errors[played] = raised
        return played

    search = Reduction(story, replay, MOST_REPLAYS)
    # These often make most other steps needless.
    search.accepts_any([story[-1:], *map(tuple, _with_one_job(story))])
    shortest = shortest_story(search, lambda current: _variants(parts.features, current))
    return shortest, errors[shortest]


def reduced_probe(
    probe: Probe, parts: OwnParts, story: Story, error: BaseException
) -> tuple[Probe, Story, BaseException]:
    """Return the simplest probe with the same failure, with its story and its error."""
    failures = {probe: (story, error)}

    def replay(candidate: Probe) -> Probe | None:
        played, raised = _logged(lambda log: expressions.judge(candidate, parts, log))
        if raised is None or not same_failure.is_same(raised, error):
            return None
        failures[candidate] = (played, raised)
        return candidate

    simplest = Reduction(probe, replay, MOST_REPLAYS).run(probes.simpler)
    return simplest, *failures[simplest]


def _logged(run: Callable[[StepLog[Action]], None]) -> tuple[Story, Exception | None]:
    log = StepLog[Action]()
    log.is_kept = True
    raised = same_failure.error_of(run, log)
    return tuple(log.operations), raised


def play(parts: Parts, story: Story, log: StepLog[Action]) -> None:
    """Make the steps of a story, except for those that are not valid at their turn."""
    if parts.matches is not None:
        matches = Matches(parts, log)
        for step in story:
            matches.expression, matches.zone = step.expression, step.zone
            if step.is_valid:
                matches.check_at(step.at_s)
            else:
                matches.check_invalid_at(step.at_s)
    elif parts.scheduler is None:
        questions = NextTimes(parts, log)
        for step in story:
            questions.expression = step.expression
            questions.zone = step.zone
            if step.is_valid:
                questions.check(step.at_s)
            else:
                questions.check_invalid(step.at_s, step.expression)
    elif story and story[0].name == "create":
        state = Steps(parts, log)
        try:
            state.create(story[0].at_s)
            for step in filter(state.allows, story[1:]):
                state.make(step)
        finally:
            with contextlib.suppress(Exception):  # a story that needs closing ends with it
                state.cleanup.close()


def jobs_of(story: Sequence[Action]) -> list[str]:
    """Return the names of the jobs that a story changes."""
    return sorted({step.job for step in story if step.job})


def _with_one_job(story: Sequence[Action]) -> Iterator[list[Action]]:
    for job in jobs_of(story):
        yield [step for step in story if step.job in ("", job)]


def _with_plain_times(story: Sequence[Action]) -> Iterator[list[Action]]:
    """Yield the calls for a job with a plain expression. Its waits must change with it."""
    timings = ((_EVERY_MINUTE, 60), (HOURLY, 3600))
    for (expression, length_s), delay_s in itertools.product(timings, _PLAIN_DELAYS_S):
        plain = []
        for step in story:
            if step.name == "create":
                plain.append(step._replace(at_s=PLAIN_START_S))
            elif step.name == "wait":
                plain.append(step._replace(anchor=NAMES[0], seconds=delay_s))
            elif step.name == "add" and step.is_valid:
                plain.append(step._replace(expression=expression, zone="UTC"))
            elif step.name in ADDING and step.is_valid:
                plain.append(step._replace(seconds=length_s, zone="UTC"))
            else:
                plain.append(step)
        yield plain


def _is_plain(story: Story) -> bool:
    additions = (step for step in story if step.name in ADDING and step.is_valid)
    timings = {step.expression or step.seconds for step in additions}
    return timings <= {_EVERY_MINUTE, HOURLY, 60, 3600} and story[0].at_s == PLAIN_START_S


def _variants(features: Features, story: Story) -> Iterator[list[Action]]:
    for job in jobs_of(story):
        yield [step for step in story if step.job != job]
    for index, step in enumerate(story):
        if step.behavior is Behavior.REMOVES_ITSELF:
            yield replaced(story, index, Action("remove", job=step.job))
    if story[0].name == "create" and not _is_plain(story):
        for fewer in (*_with_one_job(story), story):
            yield from _with_plain_times(fewer)
    for index, step in enumerate(story):
        yield from (replaced(story, index, simpler) for simpler in _simpler_jobs(features, step))
    for index, step in enumerate(story):
        yield from (replaced(story, index, simpler) for simpler in _simpler_times(step))
    for new, old in itertools.combinations(NAMES, 2):
        if old in jobs_of(story) and new not in jobs_of(story):
            yield [_renamed(step, old, new) for step in story]


def _simpler_jobs(features: Features, step: Action) -> Iterator[Action]:
    if not step.is_valid:
        fields = step.expression.split(" ")
        for index in range(len(fields)):
            yield step._replace(expression=" ".join(replaced(fields, index, "*")))
        return
    yield step._replace(zone="UTC", is_closed=True)
    if step.expression:
        for expression in _simpler_expressions(step.expression):
            # The search of correct code may not end if an expression never matches.
            if has_date(schedule_of(expression, features)):
                yield step._replace(expression=expression)
    elif step.name in ADDING:
        for length_s in _before(step.seconds, _PLAIN_LENGTHS_S):
            yield step._replace(seconds=length_s)


def _simpler_times(step: Action) -> Iterator[Action]:
    if step.name == "wait":
        anchor = NAMES[0] if step.anchor == "now" else step.anchor
        plain = (step._replace(anchor=anchor, seconds=delay_s) for delay_s in _PLAIN_DELAYS_S)
        yield from _before(step, plain)
    elif step.name == "create" or step.is_question:
        rounded = (step.at_s // unit_s * unit_s for unit_s in (86_400, 3600, 60, 1))
        plain_s = (DUE_START_S,) if step.name == "matches" else (PLAIN_START_S, DUE_START_S)
        for at_s in _before(step.at_s, (*plain_s, _AFTER_LEAP_DAY_S, *rounded)):
            yield step._replace(at_s=at_s)


def _renamed(step: Action, old: str, new: str) -> Action:
    if step.job == old:
        return step._replace(job=new)
    return step._replace(anchor=new) if step.anchor == old else step


def _before(current: T, simpler: Iterable[T]) -> Iterator[T]:
    """Yield the values that are simpler than the current one, so that a reduction cannot cycle."""
    return itertools.takewhile(lambda value: value != current, simpler)


def _simpler_expressions(expression: str) -> Iterator[str]:
    fields = expression.split()
    yield _EVERY_MINUTE
    for index, text in enumerate(fields):
        terms = text.split(",")
        simpler = ["*"]
        if len(terms) > 1:
            simpler += [*terms, *(",".join(replaced(terms, at)) for at in range(len(terms)))]
        for at, term in enumerate(terms):
            span = term.partition("/")[0]
            simpler += (",".join(replaced(terms, at, part)) for part in (*span.split("-"), span))
        yield from (" ".join(replaced(fields, index, field)) for field in simpler if field != text)
