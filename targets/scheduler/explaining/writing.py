"""Writes a reduced story as calls to the user's scheduler or function."""

from __future__ import annotations

from collections.abc import Sequence

from fuzzfarm.targets.frontends.pyfunction.as_subject import story_scripts
from fuzzfarm.targets.frontends.pyfunction.as_subject.operations import Operation, can_replay
from fuzzfarm.targets.frontends.pyfunction.as_subject.story_scripts import Story
from fuzzfarm.targets.scheduler.checks import rules
from fuzzfarm.targets.scheduler.explaining.calls import IMPORTS, CallWriter
from fuzzfarm.targets.scheduler.explaining.endings import Ending
from fuzzfarm.targets.scheduler.explaining.next_times import NextTimeWriter
from fuzzfarm.targets.scheduler.explaining.observing import observe
from fuzzfarm.targets.scheduler.explaining.runs import RunsWriter
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.scripts import Script, Step


def written(
    parts: OwnParts, operations: Sequence[Operation], error: BaseException
) -> tuple[str, Script | None]:
    """Return the right outcome in words, and the script of a story that ends with `error`."""
    story = [operation for operation in operations if operation.name != "wait"]
    kind = RunsWriter if parts.next_time is None else NextTimeWriter
    # The sample adds the clocks that the story does not reach, but that it would after a fix.
    sample = kind.sample()
    outcomes, use = observe(parts, [*sample, *story[: None if can_replay(error) else -1]])
    sampled, outcomes = outcomes[: len(sample)], outcomes[len(sample) :]
    calls = CallWriter(parts, use, story[0].arguments[0])
    writer = kind(parts, calls, sampled)

    steps: list[Step] = []
    for index, operation in enumerate(story):
        steps += [*map(Step, calls.advance(operation.arguments[0])), *writer.preparation(operation)]
        if index < len(story) - 1:
            steps += writer.steps(operation, outcomes[index])

    imports = [*calls.spelling.imports, *IMPORTS]
    line = outcomes[-1].line if can_replay(error) else None
    if isinstance(error, Violation) and error.rule != rules.ACCEPTS.name:
        ending = writer.wrong_answer(story, outcomes[-1], error.facts)
    else:
        raised = outcomes[-1].calls[-1].value if isinstance(error, Violation) else error
        assert isinstance(raised, BaseException), "a rejection is an exception"
        script = story_scripts.surviving(writer.call(story[-1]), raised, may_reject=False)
        ending = Ending(story_scripts.instead_of(raised), script.session[-1], script.test)
        imports += script.imports
        line = story_scripts.raising_line(raised, parts.code.modules) or line
    if use.has_other_clock and not use.parameters:
        return ending.expected, None
    return ending.expected, Story(
        imports=imports,
        clock=calls.clock,
        variables=calls.variables,
        steps=[*steps, *ending.before],
        last=ending.last,
        check=ending.check,
        line=line,
        is_asynchronous=parts.is_asynchronous,
    ).script()
