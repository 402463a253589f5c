"""Makes the calls of a story once more, for their real outcomes and the clocks that they read."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit import clock_use
from fuzzfarm.targets.kit.clock_use import ClockUse
from fuzzfarm.targets.kit.story_scripts import raising_line
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.checks.operation_table import TABLE
from fuzzfarm.targets.scheduler.interface import ADDING
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.scheduler.subjects.code_samples import SAMPLE, SAMPLE_S, sample_job
from fuzzfarm.targets.scheduler.subjects.code_scheduler import OwnScheduler
from fuzzfarm.targets.toolkit import calls, source_lines
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.source_lines import SourceLine

_MOST_LOOKS: Final = 5
"""The number of waits in the sample of a scheduler with timers, which has run a job by then."""


@dataclasses.dataclass(slots=True)
class Outcome:
    """The effect of one step."""

    calls: Sequence[Call] = ()
    runs: Sequence[str] = ()
    """The names of the jobs that a tick has run."""
    totals: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    """The number of calls of each job's callback since the last `recount`."""
    has_failed_removal: bool = False
    """Whether a job has so far got an exception when it removed itself."""
    instance: object = None
    line: SourceLine | None = None


def sample_of(parts: OwnParts) -> list[Action]:
    """Return a story that shows the type of an answer, or how no run and a run are reported."""
    if parts.shape is None:
        (question,) = parts.names
        return [Action(question, SAMPLE_S, expression=SAMPLE)]
    kind = next(operation for operation in ADDING if operation in parts.names)
    name = "run_due" if "run_due" in parts.names else "look"
    delays_s = (0, *TABLE[kind].ticks_s[: _MOST_LOOKS if parts.has_timers else None])
    ticks = (Action(name, SAMPLE_S + delay_s) for delay_s in delays_s)
    return [Action("create", SAMPLE_S), sample_job(kind), *ticks]


def observe(parts: OwnParts, story: Sequence[Action]) -> tuple[list[Outcome], ClockUse]:
    """Run a story that has no waits without the model. Return the outcome of each step."""
    outcomes: list[Outcome] = []
    with clock_use.observing(parts.code) as (use, timeline_type):
        begins = [at for at, step in enumerate(story) if step.name == "create" or step.is_question]
        has_failures = any(step.behavior for step in story)
        for begin, end in zip(begins, [*begins[1:], len(story)], strict=True):
            timeline = parts.timeline(story[begin].at_s, timeline_type, has_failures=has_failures)
            with contextlib.suppress(Exception), timeline:  # closing may be what fails
                outcomes += _outcomes(parts, story[begin:end], timeline)
    return outcomes, use


def _outcomes(parts: OwnParts, story: Sequence[Action], timeline: Timeline) -> list[Outcome]:
    with _watching(parts) as first:
        if parts.next_time is not None:
            parts.next_time(timeline)(story[0].expression, story[0].values["now"])
        elif parts.matches is not None:
            parts.matches(timeline, story[0].expression, story[0].values["now"])
        elif parts.shape is not None:
            scheduler = OwnScheduler(parts.shape, timeline)
            first.instance = scheduler.instance.value
    outcomes = [first]
    for step in story[1:]:
        _wait_until(scheduler, timeline, step.at_s)
        earlier = [run.name for run in scheduler.take_runs()]
        with _watching(parts) as outcome:
            for _ in range(step.ticks):
                with contextlib.suppress(Exception):  # the record of the call has the error
                    outcome.runs = [*outcome.runs, *scheduler.make(step)]
        _wait_until(scheduler, timeline, timeline.time())
        called = [run.name for run in scheduler.take_runs()]
        outcome.runs = called or outcome.runs
        outcome.totals = outcomes[-1].totals + collections.Counter([*earlier, *called])
        if step.name == "recount":
            del outcome.totals[step.job]
        outcome.has_failed_removal = scheduler.has_failed_removal
        outcomes.append(outcome)
    return outcomes


def _wait_until(scheduler: OwnScheduler, timeline: Timeline, at_s: float) -> None:
    while True:
        with contextlib.suppress(Exception):  # the failure of the story is known
            scheduler.wait(max(at_s - timeline.time(), 0))
        if timeline.time() > at_s - 1e-6:
            return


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
