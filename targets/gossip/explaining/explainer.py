"""Assesses and explains the failures of the user's node. Other subjects keep their reports."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.gossip.checks import rules
from fuzzfarm.targets.gossip.checks.operation_table import Action
from fuzzfarm.targets.gossip.checks.wording import NoStranger, SameValues, SameViews
from fuzzfarm.targets.gossip.explaining import replaying
from fuzzfarm.targets.gossip.explaining.reducing import reduced
from fuzzfarm.targets.gossip.simulation import Simulation
from fuzzfarm.targets.gossip.subjects.code import OwnNodes
from fuzzfarm.targets.kit import story_scripts, writing
from fuzzfarm.targets.kit.operations import StepLog
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.toolkit import source_lines
from fuzzfarm.targets.toolkit.explanations import Assessment, Explainer, Explanation, FailedCase
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.outcomes import of_value
from fuzzfarm.targets.toolkit.owed import Answers, Holds, Owed, Source
from fuzzfarm.targets.toolkit.same_failure import can_repeat
from fuzzfarm.targets.toolkit.scripts import Script, Setting, Step, indented
from fuzzfarm.targets.toolkit.source_lines import SourceLine


class _Ending(NamedTuple):
    """The end of a story in words, in a session and in a test."""

    expected: str
    session: Sequence[Step]
    test: Sequence[str]
    line: SourceLine | None


def assess(failed: FailedCase) -> Assessment | None:
    """Return the assessment for the user's node, which gets only the messages of its own kind."""
    if not isinstance(failed.subject, OwnNodes):
        return None
    # The wait for agreement notices these two, but they break other rules.
    if isinstance(failed.owed, NoStranger):
        return Assessment(rule=rules.KEEPS_OUT)
    if isinstance(failed.owed, SameValues):
        return Assessment(rule=rules.REPLICATES)
    return Assessment()


def explain(failed: FailedCase) -> Explanation | None:
    """Return the few steps that the failure needs."""
    subject = failed.subject
    log = failed.attempt
    error = failed.error
    if not isinstance(subject, OwnNodes):
        return None
    function = Spelling(subject.code).function
    if not isinstance(log, StepLog):
        return Explanation(function=function)
    if not can_repeat(error):
        ending = _ending(subject, log.operations, error)
        script = _script(subject, log.operations, ending)
        return Explanation(function=function, expected=ending.expected, script=script)
    found = reduced(subject, log.operations, error)
    if found is None:
        return Explanation(function=function, needs=tuple(_needs(log.operations)))
    story, error = found
    ending = _ending(subject, story, error)
    summary = ""
    incident = replaying.incident_of(subject, story, error)
    if incident is not None and isinstance(error, Violation):
        summary = incident.summary
        ending = ending._replace(expected=f"{ending.expected}, but {incident}", line=incident.line)
    elif incident is not None and incident.sender:
        right = "a deliberate rejection" if story[-1].method == "damage" else "no exception"
        ending = ending._replace(expected=f"{right}, but {incident}")
    return Explanation(
        function=function,
        summary=summary,
        expected=ending.expected,
        needs=tuple(_needs(story)),
        script=_script(subject, story, ending),
    )


def _needs(story: Sequence[Action]) -> Iterator[str]:
    yield from filter(None, (step.row.phrase for step in story))
    if len({step.nodes for step in story if step.method == "write"}) > 1:
        yield "a second writer"


def _script(subject: OwnNodes, story: Sequence[Action], ending: _Ending) -> Script | None:
    first, *earlier, _last = story
    steps = [
        Step(replaying.source_of(step), "True" if step.row.is_checking else "") for step in earlier
    ]
    body = [*(step.code for step in steps), *ending.test]
    if len(body) > story_scripts.MOST_LINES:
        return None
    spelling = Spelling(subject.code)
    options = replaying.options_of(subject, first)
    creation = replaying.spelled("Simulation", [Source(spelling.qualname)], options)
    return Script(
        imports=[*spelling.imports, f"from {Simulation.__module__} import Simulation"],
        session=[Step(f"cluster = {creation}"), *steps, *ending.session],
        test=[f"with {creation} as cluster:", *indented(body)],
        is_recorded=True,
        line=ending.line,
    )


def _ending(subject: OwnNodes, story: Sequence[Action], error: BaseException) -> _Ending:
    """Return the last step. The simulation distinguishes a rejection from an accident."""
    call = replaying.source_of(story[-1])
    if isinstance(error, Violation) and story[-1].row.is_checking:
        expected, evidence, line = _evidence(subject, story, error.owed)
        test = writing.check(Setting(()), call, Holds(f"{call}, cluster.problem"))
        return _Ending(expected, [Step(call, "False"), evidence], test, line)
    expected = "no exception, as the call is valid" if isinstance(error, Exception) else "an answer"
    # After a violation, no time passes. That would hide an exception without a fix.
    test = [*writing.check(Setting(()), call, Answers(error)), "assert not cluster.problem"]
    line = story_scripts.raising_line(error, subject.code.modules)
    return _Ending(expected, [Step(call, writing.failure_of(error))], test, line)


def _evidence(
    subject: OwnNodes, story: Sequence[Action], owed: Owed | None
) -> tuple[str, Step, SourceLine | None]:
    """Return the right state in words, the wrong one, and the line that has returned it."""
    keys = {step.key for step in story if step.row.feature == "map"}
    with replaying.simulation_for(subject, story) as simulation:
        replaying.play(simulation, story)
        with source_lines.watching(subject.code.modules) as tracer:
            if isinstance(owed, SameValues) and len(keys) == 1 and all(keys):
                (key,) = keys
                step = Step(f"cluster.values({literal(key)})", of_value(simulation.values(key)))
                return f"the latest value of {key!r} on all nodes", step, tracer.found
            if isinstance(owed, SameViews):
                views = simulation.views()
                return _right_views(views), Step("cluster.views()", of_value(views)), tracer.found
        return "no problem", Step("cluster.problem", of_value(simulation.problem)), None


def _right_views(views: dict[str, list[str]]) -> str:
    if extra := sorted({name for view in views.values() for name in view} - views.keys()):
        return f"no view with {' or '.join(map(repr, extra))}"
    return f"the view {sorted(views)} on every node"


EXPLAINER: Final = Explainer(assess, explain)
