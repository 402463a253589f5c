"""Reduces the operations of a failure by replaying simpler ones against the model.

Each operation but `wait` has its time as its first argument. A replay of a scheduler takes only the
first of those times, and follows the waits, which may refer to the next due time of a job.
"""

from __future__ import annotations

import calendar
import contextlib
import itertools
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final, TypeVar

from fuzzfarm.targets.kit.operations import (
    Operation,
    Reduction,
    replaced,
)
from fuzzfarm.targets.scheduler.checks.due.machines import machine
from fuzzfarm.targets.scheduler.checks.due.next_times import NextTimes
from fuzzfarm.targets.scheduler.checks.due.runs import Runs
from fuzzfarm.targets.scheduler.checks.due.steps import NAMES
from fuzzfarm.targets.scheduler.inputs.portable_expressions import has_date, schedule_of
from fuzzfarm.targets.scheduler.inputs.probes import PLAIN_START_S
from fuzzfarm.targets.scheduler.interface import ADDING, Behavior, Features, Parts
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
_ADDING: Final = (*ADDING, "add_invalid")
_STEPS: Final = {
    "add": "add_job",
    "remove": "remove_job",
    "behave": "set_behavior",
    "restart": "restart_now",
    "reopen": "reopen_now",
    "close": "close",
}
"""The method of the machine for an operation."""


def reduced(
    parts: Parts, operations: Sequence[Operation], error: BaseException
) -> tuple[list[Operation], BaseException]:
    """Return the simplest story with the same failure, and the error with which it ends."""
    kind = machine(parts)
    errors = {tuple(operations): error}

    def replay(candidate: Sequence[Operation]) -> list[Operation] | None:
        state = kind()
        assert isinstance(state, Runs | NextTimes)
        state.log.is_kept = True
        try:
            _play(state, candidate)
        except Exception as raised:  # it may be the failure, or another one
            if same_failure.is_same(raised, error):
                played = [*state.log.operations]
                errors[tuple(played)] = raised
                return played
        finally:
            with contextlib.suppress(Exception):  # a story that needs closing ends with it
                state.teardown()
        return None

    reduction = Reduction(operations, replay, lambda _: 1, MOST_REPLAYS)
    # These two often make most other steps needless.
    if not reduction.accepts(operations[-1:]):
        for of_one_job in _with_one_job(operations):
            if reduction.accepts(of_one_job):
                break
    story = reduction.run(lambda current: _variants(parts.features, current))
    return story, errors[tuple(story)]


def _play(state: Runs | NextTimes, story: Sequence[Operation]) -> None:
    """Make the calls of a story, except for those that are not valid at their turn."""
    if isinstance(state, NextTimes):
        for kind, (after_s, expression, zone) in story:
            state.expression = expression
            state.zone = zone
            if kind == "next_invalid":
                state.check_invalid(after_s, state.expression)
            else:
                state.check(after_s)
        return
    if not story or story[0].name != "create":
        return
    for operation in story:
        _make(state, operation)


def _make(state: Runs, operation: Operation) -> None:
    kind, (_, *rest) = operation
    name = job_of(operation)
    if kind in _ADDING:
        if name not in state.jobs:
            getattr(state, _STEPS.get(kind, kind))(*rest)
    elif kind in ("pause", "resume"):
        if name in state.present and state.jobs[name].is_paused == (kind == "resume"):
            state.toggle_job(name)
    elif kind == "wait":
        state.wait(operation.arguments)
    elif kind == "create":
        state.create(*operation.arguments)
    elif kind == "run_due":
        state.run_due()
    elif kind in _STEPS and (not name or name in state.present):
        getattr(state, _STEPS[kind])(*rest)


def job_of(operation: Operation) -> str:
    """Return the name of the job that an operation changes, or an empty string."""
    is_named = operation.name in (*_ADDING, "remove", "pause", "resume", "behave")
    return operation.arguments[1] if is_named else ""


def _with_one_job(story: Sequence[Operation]) -> Iterator[list[Operation]]:
    for name in sorted(set(filter(None, map(job_of, story)))):
        yield [operation for operation in story if job_of(operation) in ("", name)]


def _with_plain_times(story: Sequence[Operation]) -> Iterator[list[Operation]]:
    """Yield the calls for a job with a plain expression. Its waits must change with it."""
    timings = ((_EVERY_MINUTE, 60), (HOURLY, 3600))
    for (expression, length_s), delay_s in itertools.product(timings, _PLAIN_DELAYS_S):
        plain = []
        for name, arguments in story:
            replacements = {
                "create": (PLAIN_START_S,),
                "add": (*arguments[:2], expression, "UTC"),
                "add_interval": (*arguments[:2], length_s),
                "add_once": (*arguments[:2], length_s, "UTC"),
                "wait": (NAMES[0], delay_s),
            }
            plain.append(Operation(name, replacements.get(name, arguments)))
        yield plain


def _is_plain(story: Sequence[Operation]) -> bool:
    additions = (arguments for name, arguments in story if name in ADDING)
    timings = {timing for _at_s, _job, timing, *_ in additions}
    return timings <= {_EVERY_MINUTE, HOURLY, 60, 3600} and story[0].arguments == (PLAIN_START_S,)


def _variants(features: Features, story: list[Operation]) -> Iterator[list[Operation]]:
    if story[0].name == "create":
        yield from _with_fewer_abilities(story)
    if story[0].name == "create" and not _is_plain(story):
        for fewer in (*_with_one_job(story), story):
            yield from _with_plain_times(fewer)
    yield from _with_simpler_jobs(features, story)
    yield from _with_simpler_times(story)
    yield from _with_first_names(story)


def _with_fewer_abilities(story: list[Operation]) -> Iterator[list[Operation]]:
    for name in sorted(set(filter(None, map(job_of, story)))):
        yield [operation for operation in story if job_of(operation) != name]
    for index, (kind, arguments) in enumerate(story):
        if kind == "behave" and arguments[-1] is Behavior.REMOVES_ITSELF:
            yield replaced(story, index, Operation("remove", arguments[:2]))


def _with_simpler_jobs(features: Features, story: list[Operation]) -> Iterator[list[Operation]]:
    for index, (name, arguments) in enumerate(story):
        if name in ("add", "next_time"):
            *first, expression, zone = arguments
            yield replaced(story, index, Operation(name, (*first, expression, "UTC")))
            for simpler in _simpler_expressions(expression):
                if _has_days(simpler, features):
                    yield replaced(story, index, Operation(name, (*first, simpler, zone)))
        for simpler_arguments in _simpler_arguments(name, arguments):
            yield replaced(story, index, Operation(name, simpler_arguments))


def _simpler_arguments(name: str, arguments: tuple[Any, ...]) -> Iterator[tuple[Any, ...]]:
    if name == "reopen":
        yield arguments[0], True
    if name == "add_once":
        yield *arguments[:3], "UTC"
    if name in ("add_interval", "add_once"):
        at_s, job, length_s, *rest = arguments
        for plain_s in _before(length_s, _PLAIN_LENGTHS_S):
            yield at_s, job, plain_s, *rest
    if name in ("add_invalid", "next_invalid"):
        position = 2 if name == "add_invalid" else 1
        fields = arguments[position].split(" ")
        for index in range(len(fields)):
            yield tuple(replaced(arguments, position, " ".join(replaced(fields, index, "*"))))


def _with_simpler_times(story: list[Operation]) -> Iterator[list[Operation]]:
    for index, (name, arguments) in enumerate(story):
        if name == "wait":
            anchor = NAMES[0] if arguments[0] == "now" else arguments[0]
            for when in _before(arguments, [(anchor, delay_s) for delay_s in _PLAIN_DELAYS_S]):
                yield replaced(story, index, Operation(name, when))
        elif name in ("create", "next_time", "next_invalid"):
            at_s, *rest = arguments
            rounded = (at_s // unit_s * unit_s for unit_s in (86_400, 3600, 60, 1))
            starts_s = (PLAIN_START_S, DUE_START_S, _AFTER_LEAP_DAY_S, *rounded)
            for plain_s in _before(at_s, starts_s):
                yield replaced(story, index, Operation(name, (plain_s, *rest)))


def _with_first_names(story: list[Operation]) -> Iterator[list[Operation]]:
    used = set(map(job_of, story))
    for new, old in itertools.combinations(NAMES, 2):
        if old in used and new not in used:
            yield [
                Operation(name, tuple(new if value == old else value for value in arguments))
                for name, arguments in story
            ]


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


def _has_days(expression: str, features: Features) -> bool:
    """Return whether an expression ever matches. The search of correct code may not end if not."""
    return has_date(schedule_of(expression, features))
