"""Writes a reduced story as calls to the user's scheduler or function."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence

from fuzzfarm.targets.kit import story_scripts
from fuzzfarm.targets.kit.operations import Operation, can_replay
from fuzzfarm.targets.kit.story_scripts import Story
from fuzzfarm.targets.scheduler.checks import rules
from fuzzfarm.targets.scheduler.explaining.calls import IMPORTS, CallWriter
from fuzzfarm.targets.scheduler.explaining.clocks import clock_for
from fuzzfarm.targets.scheduler.explaining.endings import Ending
from fuzzfarm.targets.scheduler.explaining.next_times import NextTimeWriter
from fuzzfarm.targets.scheduler.explaining.observing import observe
from fuzzfarm.targets.scheduler.explaining.runs import RunsWriter
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.scripts import Script, Step
from fuzzfarm.targets.toolkit.source_lines import SourceLine


class StoryWriter:
    """The writer of a list of operations, with the creation of the subject and its fake clock.

    The operations are those that `observing.observe` takes. It makes them once more, so that the
    steps have their real outcomes.
    """

    def __init__(self, parts: OwnParts, story: Sequence[Operation], *, hangs: bool = False) -> None:
        """With `hangs`, the last operation is not made."""
        self._parts = parts
        self._story = story
        kind = RunsWriter if parts.next_time is None else NextTimeWriter
        # The sample adds the clocks that the story does not reach, but that it would after a fix.
        sample = kind.sample(parts)
        repeatable = story[:-1] if hangs else story
        outcomes, self._use = observe(parts, [*sample, *repeatable])
        sampled = outcomes[: len(sample)]
        self.outcomes = outcomes[len(sample) :]
        self.clock = clock_for(parts, self._use, story[0].arguments[0])
        self.calls = CallWriter(parts, self.clock)
        self.subject = kind(parts, self.calls, sampled)

    def steps(self, count: int | None = None) -> list[Step]:
        """Return the first `count` operations, or all, and the preparations for the next one.

        Call this once, because it advances the clock.
        """
        steps = [*map(Step, self.clock.opening)]
        for index, operation in enumerate(self._story):
            waiting = self.clock.advance(operation.arguments[0])
            if index > 1 and not waiting and self._story[index - 1].name != "behave":
                waiting = self.clock.settling()
            steps += map(Step, waiting)
            steps += self.subject.preparation(operation)
            if index == count:
                break
            steps += self.subject.steps(operation, self.outcomes[index])
        return steps

    def script(
        self,
        steps: Sequence[Step],
        ending: Ending,
        *,
        imports: Sequence[str] = (),
        definitions: Sequence[str] = (),
        line: SourceLine | None = None,
    ) -> Script | None:
        """Return the script of some steps, or None if no short test can replace the clocks."""
        parts = self._parts
        if self._use.has_other_clock and not self._use.parameters:
            return None
        if parts.has_timers and parts.has_threads and parts.is_asynchronous:
            return None  # a script has a fake clock for an event loop or for threads, not for both
        return Story(
            imports=[*self.calls.spelling.imports, *IMPORTS, *imports],
            definitions=[*self.clock.definitions, *definitions],
            clock=self.clock.fake,
            variables=self.clock.variables,
            steps=[*steps, *ending.before],
            last=ending.last,
            check=ending.check,
            line=line,
            is_asynchronous=parts.is_asynchronous,
            has_virtual_loop=self.clock.has_virtual_loop,
            virtual_time=self.clock.virtual_time,
        ).script()


def written(
    parts: OwnParts, operations: Sequence[Operation], error: BaseException
) -> tuple[str, Script | None]:
    """Return the right outcome in words, and the script of a story that ends with `error`."""
    story = [operation for operation in operations if operation.name != "wait"]
    writer = StoryWriter(parts, story, hangs=not can_replay(error))
    is_accident = can_replay(error) and not isinstance(error, Violation)
    if is_accident and writer.outcomes[-1].has_failed_removal:
        ending = _in_removal(writer, error)
        line = story_scripts.raising_line(error, parts.code.modules)
        return ending.expected, writer.script([], ending, line=line)
    steps = writer.steps(len(story) - 1)
    line = writer.outcomes[-1].line if can_replay(error) else None
    if isinstance(error, Violation) and error.rule != rules.ACCEPTS.name:
        ending = writer.subject.wrong_answer(story, writer.outcomes[-1], error.facts)
        return ending.expected, writer.script(steps, ending, line=line)

    raised = error
    if isinstance(error, Violation):
        raised = getattr(error.__cause__, "error", error)  # the exception of the rejection
    line = story_scripts.raising_line(raised, parts.code.modules) or line
    expected = story_scripts.instead_of(raised)
    if story[-1].name == "look":
        if not parts.has_timers:  # no script can reach the task or thread that has failed
            return expected, None
        ending = _in_background(writer, steps, raised)
        return ending.expected, writer.script([], ending, imports=["import signal"], line=line)
    *earlier, call = writer.subject.call(story[-1]).splitlines()
    may_reject = story[-1].name in ("add_invalid", "next_invalid")
    if may_reject:
        expected = "a deliberate rejection, or no due time"
    script = story_scripts.surviving(call, raised, may_reject=may_reject)
    ending = Ending(expected, script.session[-1], script.test, [*map(Step, earlier)])
    return expected, writer.script(steps, ending, imports=script.imports, line=line)


def _in_removal(writer: StoryWriter, error: BaseException) -> Ending:
    """Return a whole story in which a job gets an exception when it removes itself."""
    assert isinstance(writer.subject, RunsWriter), "only a scheduler has jobs"
    writer.subject.collects_errors = True
    writer.clock.variables.append("errors = []")
    last = Step("errors", repr([error]))
    return Ending("no exception from the removal", last, ["assert not errors"], writer.steps())


def _in_background(writer: StoryWriter, steps: Sequence[Step], error: BaseException) -> Ending:
    """Return a whole story whose error no call has raised, but a timer, a task or a thread."""
    if not can_replay(error):
        script = scripts.raising(scripts.Setting(()), steps[-1].code, error, may_reject=False)
        return Ending("no endless loop", script.session[-1], script.test, steps[:-1])
    clock = writer.clock
    before = [*steps]
    clock.variables.append("errors = []")
    if clock.has_virtual_loop:
        handler = 'lambda _, context: errors.append(context.get("exception"))'
        before.insert(0, Step(f"loop.set_exception_handler({handler})"))
    else:
        hook = ("threading.excepthook", "lambda failure: errors.append(failure.exc_value)")
        clock.fake = dataclasses.replace(clock.fake, more=(*clock.fake.more, hook))
    last = Step("errors", repr([error]))
    return Ending("no exception in the background", last, ["assert not errors"], before)
