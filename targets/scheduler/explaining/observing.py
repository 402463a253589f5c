"""Makes the calls of a story once more, for their real outcomes and the clocks that they read."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Iterator, Sequence
from typing import Any

from fuzzfarm.targets.frontends.pyfunction.as_subject import clock_use
from fuzzfarm.targets.frontends.pyfunction.as_subject.clock_use import ClockUse
from fuzzfarm.targets.frontends.pyfunction.as_subject.operations import Operation
from fuzzfarm.targets.frontends.pyfunction.as_subject.story_scripts import raising_line
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.toolkit import calls, source_lines
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.source_lines import SourceLine


@dataclasses.dataclass(slots=True)
class Outcome:
    """The effect of one operation."""

    calls: Sequence[Call] = ()
    runs: Sequence[str] = ()
    """The names of the jobs that a tick has run."""
    has_called: bool = False
    """Whether it has called their callbacks."""
    line: SourceLine | None = None


def observe(parts: OwnParts, story: Sequence[Operation]) -> tuple[list[Outcome], ClockUse]:
    """Run a story without waits and without the model. Return the outcome of each operation."""
    outcomes = []
    with clock_use.observing(parts.code) as (use, timeline_type), contextlib.ExitStack() as stack:
        subject: Any = None
        for name, (at_s, *rest) in story:
            if name in ("create", "next_time"):
                stack.close()
                timeline = timeline_type(begin_s=at_s, is_asynchronous=parts.is_asynchronous)
                stack.enter_context(timeline)
            timeline.wait(at_s - timeline.time())
            now = moment_of(at_s)
            with _watching(parts) as outcome:
                outcomes.append(outcome)
                if parts.next_time is not None:
                    parts.next_time(timeline)(rest[0], moment_of(at_s, rest[1]))
                elif name == "create" and parts.scheduler is not None:
                    subject = parts.scheduler(timeline)
                elif name == "add":
                    subject.add(rest[0], rest[1], now, rest[2])
                elif name == "run_due":
                    outcome.runs = subject.run_due(now)
                    outcome.has_called = subject.has_called
                else:
                    getattr(subject, name)(*rest, *[now] * (name in ("resume", "restart")))
    return outcomes, use


@contextlib.contextmanager
def _watching(parts: OwnParts) -> Iterator[Outcome]:
    outcome, modules = Outcome(), parts.code.modules
    with (
        calls.recording() as made,
        source_lines.watching(modules) as tracer,
        contextlib.suppress(Exception),  # the record of the call has the error
    ):
        yield outcome
    outcome.calls = [*made]
    outcome.line = (raising_line(made[-1].value, modules) if made else None) or tracer.found
