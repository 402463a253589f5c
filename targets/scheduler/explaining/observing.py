"""Makes the calls of a story once more, for their real outcomes and the clocks that they read."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
from collections.abc import Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.kit import clock_use
from fuzzfarm.targets.kit.clock_use import ClockUse
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.story_scripts import raising_line
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.scheduler.checks.due.steps import due_time
from fuzzfarm.targets.scheduler.checks.due.timelines import timeline_of
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.scheduler.subjects.code_scheduler import OwnScheduler
from fuzzfarm.targets.toolkit import calls, source_lines
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.source_lines import SourceLine

_ARGUMENTS: Final = {
    "add": ("name", "expression", "zone"),
    "add_invalid": ("name", "expression", "zone"),
    "add_interval": ("name", "interval"),
    "add_once": ("name", "delay_s", "zone"),
    "behave": ("name", "behavior"),
    "reopen": ("is_closed",),
    "run_due": ("ticks",),
}
"""The arguments of each operation after its time. Any other has at most a name."""


@dataclasses.dataclass(slots=True)
class Outcome:
    """The effect of one operation."""

    calls: Sequence[Call] = ()
    runs: Sequence[str] = ()
    """The names of the jobs that a tick has run."""
    ticks: int = 1
    """How often the tick was made, because an exception has ended it."""
    totals: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    """The number of calls of each job's callback so far."""
    has_failed_removal: bool = False
    """Whether a job has so far got an exception when it removed itself."""
    instance: object = None
    line: SourceLine | None = None


def values_of(operation: Operation) -> dict[str, Any]:
    """Return the values of an operation on a scheduler by their roles."""
    at_s, *rest = operation.arguments
    values: dict[str, Any] = {"now": moment_of(at_s), "zone": "UTC"}
    values |= zip(_ARGUMENTS.get(operation.name, ("name",)), rest, strict=False)
    if operation.name == "add_once":
        values["due"] = moment_of(due_time(at_s, values["delay_s"]), values["zone"])
    return values


def observe(parts: OwnParts, story: Sequence[Operation]) -> tuple[list[Outcome], ClockUse]:
    """Run a story without the model. Return the outcome of each operation.

    Each operation has its time as its first argument. `look` only lets time pass.
    """
    outcomes: list[Outcome] = []
    with clock_use.observing(parts.code) as (use, timeline_type):
        starts = ("create", "next_time", "next_invalid")
        begins = [index for index, operation in enumerate(story) if operation.name in starts]
        for begin, end in zip(begins, [*begins[1:], len(story)], strict=True):
            begin_s = story[begin].arguments[0]
            has_failures = any(operation.name == "behave" for operation in story)
            timeline = timeline_of(parts, begin_s, timeline_type, has_failures=has_failures)
            with contextlib.suppress(Exception), timeline:  # closing may be what fails
                outcomes += _outcomes(parts, story[begin:end], timeline)
    return outcomes, use


def _outcomes(parts: OwnParts, story: Sequence[Operation], timeline: Timeline) -> list[Outcome]:
    with _watching(parts) as first:
        if parts.next_time is not None:
            at_s, expression, zone = story[0].arguments
            parts.next_time(timeline)(expression, moment_of(at_s, zone))
        elif parts.shape is not None:
            scheduler = OwnScheduler(parts.shape, timeline)
            first.instance = scheduler.instance.value
    outcomes = [first]
    for operation in story[1:]:
        _wait_until(scheduler, timeline, operation.arguments[0])
        earlier = [run.name for run in scheduler.take_runs()]
        with _watching(parts) as outcome:
            _make(scheduler, operation, outcome)
        _wait_until(scheduler, timeline, timeline.time())
        called = [run.name for run in scheduler.take_runs()]
        outcome.runs = called or outcome.runs
        outcome.totals = outcomes[-1].totals + collections.Counter([*earlier, *called])
        outcome.has_failed_removal = scheduler.has_failed_removal
        outcomes.append(outcome)
    return outcomes


def _wait_until(scheduler: OwnScheduler, timeline: Timeline, at_s: float) -> None:
    while True:
        with contextlib.suppress(Exception):  # the failure of the story is known
            scheduler.wait(max(at_s - timeline.time(), 0))
        if timeline.time() > at_s - 1e-6:
            return


def _make(scheduler: OwnScheduler, operation: Operation, outcome: Outcome) -> None:
    values = values_of(operation)
    name = values.get("name", "")
    now = values["now"]
    match operation.name:
        case "add" | "add_invalid":
            scheduler.add(name, values["expression"], now, values["zone"])
        case "add_interval":
            scheduler.add_interval(name, values["interval"])
        case "add_once":
            scheduler.add_once(name, values["due"])
        case "remove" | "pause":
            getattr(scheduler, operation.name)(name)
        case "resume":
            scheduler.resume(name, now)
        case "behave":
            scheduler.set_behavior(name, values["behavior"])
        case "restart":
            scheduler.restart(now)
        case "reopen":
            scheduler.reopen(is_closed=values["is_closed"])
        case "close":
            scheduler.close()
        case "run_due":
            outcome.ticks = values.get("ticks", 1)
            for _ in range(outcome.ticks):
                with contextlib.suppress(Exception):  # the record of the call has the error
                    outcome.runs = [*outcome.runs, *scheduler.run_due(now)]


@contextlib.contextmanager
def _watching(parts: OwnParts) -> Iterator[Outcome]:
    outcome = Outcome()
    modules = parts.code.modules
    with (
        calls.recording() as made,
        source_lines.watching(modules) as tracer,
        contextlib.suppress(Exception),  # the record of the call has the error
    ):
        yield outcome
    outcome.calls = [*made]
    raised = raising_line(made[-1].value, modules) if made else None
    outcome.line = raised or tracer.found
