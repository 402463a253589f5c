"""Builds the demonstration of a failure in stages, each of which is worth keeping by itself."""

from __future__ import annotations

import contextlib
import dataclasses
import traceback
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.failures import failure
from fuzzfarm.harness.failures.check_errors import CheckError, own_error
from fuzzfarm.harness.failures.demonstration import Demonstration
from fuzzfarm.harness.failures.frames import OURS
from fuzzfarm.harness.workers.convincing_examples import assessed, in_words
from fuzzfarm.harness.workers.demonstrating import adapters, running, sources
from fuzzfarm.harness.workers.demonstrating.suspects import suspects
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.harness.workers.timing.time_limit import cpu_limit
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.kit import reduction
from fuzzfarm.targets.toolkit import notes, resource
from fuzzfarm.targets.toolkit.explanations import Explainer, Explanation, FailedCase, InputClass
from fuzzfarm.targets.toolkit.program.settings import in_record
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.scripts import Step
from fuzzfarm.targets.toolkit.source_lines import Part

MOST_S: Final = 4.0
"""The CPU seconds after which a stage is abandoned."""
_UNKNOWN: Final = Demonstration(input_class=InputClass.VALID, is_convincing=False)


def of(
    loaded: Loaded, spec: Spec, failed: FailedCase, *, explains: bool
) -> Iterator[Demonstration | None]:
    """Yield ever more complete demonstrations. The first has not run the subject again."""
    errors: list[CheckError] = []
    with reduction.suspended() if spec.keeps_input else contextlib.nullcontext():
        for found in _stages(loaded, spec, failed, errors, explains=explains):
            if errors:
                yield dataclasses.replace(found or _UNKNOWN, own_error=errors[0])
            else:
                yield found


def _stages(
    loaded: Loaded, spec: Spec, failed: FailedCase, errors: list[CheckError], *, explains: bool
) -> Iterator[Demonstration | None]:
    assert loaded.explainer is not None, "the caller has checked that"
    notes.record_with(None)  # further calls are no part of the failure
    explainer: Explainer = load(loaded.explainer)
    found = None
    with _optional(errors):
        found = assessed(explainer, failed)
    yield found
    if found is None or not explains:
        return
    described = loaded.subject.described
    if described is not None and in_record(described.settings) is not None:
        from fuzzfarm.harness.workers.demonstrating import program_calls

        for stage in program_calls.stages(found, explainer, failed, described.settings):
            with _optional(errors):
                found = stage()
            yield found
        return
    executed: dict[tuple[str, int], str] = {}
    with _optional(errors):
        assessment = found
        found = explained(assessment, explainer.explain(failed), failed, loaded.own, executed)
        if _shows_other_error(found, failed):
            executed.clear()
            with reduction.suspended():
                explanation = explainer.explain(failed)
            found = explained(assessment, explanation, failed, loaded.own, executed)
        if found.session and loaded.subject.of_target:
            set_up = map(Step, FunctionSettings.of_subject(loaded.subject).session_set_up)
            found = dataclasses.replace(found, session=(*set_up, *found.session))
        found = adapters.with_fair_lines(found, failed.error, loaded.subject)
    yield found
    if found.line is not None and found.line.part in (Part.SWITCH, Part.WAITS):
        return  # the line of a race is observed, and needs no guess
    is_returned = failed.violation is not None and not found.is_rejection
    # The many crashes of a shipped library get their suspects together, at the end of a run.
    if loaded.subject.of_target and (is_returned or spec.focus) and found.session:
        resource.every = resource.NEVER  # measurements are slow, and some replace the tracer
        with _optional(errors):
            suspect, changed = suspects(loaded, spec, failed, executed)
            found = dataclasses.replace(found, suspect=suspect, changed=changed)
            found = adapters.with_fair_lines(found, failed.error, loaded.subject)
        yield found


def _shows_other_error(found: Demonstration, failed: FailedCase) -> bool:
    """Return whether a reduction has led to an exception at a line that the failure lacks."""
    if found.line is None or not found.stack or isinstance(failed.error, RecursionError):
        return False
    frames = traceback.walk_tb(failed.error.__traceback__)
    lines = {(frame.f_globals.get("__name__"), line) for frame, line in frames}
    return (found.line.module, found.line.line) not in lines


@contextlib.contextmanager
def _optional(errors: list[CheckError]) -> Iterator[None]:
    """Abandon a stage that fails or takes too long, because the crash counts without it.

    `errors` receives the failure if it is our own.
    """
    try:
        with cpu_limit(MOST_S):
            yield
    except BaseException as error:  # the subject may raise anything
        traceback.print_exc()
        if found := own_error(error):
            errors.append(found)


def explained(
    assessment: Demonstration,
    explanation: Explanation | None,
    failed: FailedCase,
    own: Sequence[str],
    executed: dict[tuple[str, int], str] | None = None,
) -> Demonstration:
    """Return an assessed failure with its calls, its line and its test, as far as it has them.

    `executed` receives the lines that the calls execute.
    """
    if explanation is None:
        return assessment
    found = in_words(assessment, explanation, failed)
    script = explanation.script
    if script is None or sum(map(len, (*script.test, *script.definitions))) > sources.MOST_SOURCE:
        return found
    steps = sources.session_of(script)
    test = sources.test_of(script)
    if script.is_recorded:
        has_raised = script.line is not None and script.line.part is Part.RAISED
        session = running.Session(steps, script.line, has_raised, {})
    elif running.fails(test):
        session = running.session(steps, _modules(explanation.function, own))
    elif explanation.alternative is not None:
        return explained(assessment, explanation.alternative, failed, own, executed)
    else:  # these calls do not show the failure
        return found
    if executed is not None:
        executed.update(session.executed)
    return dataclasses.replace(
        _with_error(found, session, failed.error),
        session=tuple(session.steps),
        is_rejection=session.has_raised,
        line=session.line,
        test=test,
    )


def _with_error(
    found: Demonstration, session: running.Session, error: BaseException
) -> Demonstration:
    """Add the message and the stack with which a session repeats an exception."""
    name, _, message = session.steps[-1].outcome.partition(": ")
    if name != type(error).__name__ or isinstance(error, BaseExceptionGroup):
        return found
    if session.error is None:
        return dataclasses.replace(found, message=message)
    # The first two frames are those of the session.
    first = session.error.__traceback__
    below = first and first.tb_next and first.tb_next.tb_next
    again = failure.from_exception(session.error.with_traceback(below))
    return dataclasses.replace(found, message=again.message, stack=again.text)


def _modules(function: str, own: Sequence[str]) -> list[str]:
    """Return the modules whose lines count as the subject's."""
    package = function.partition(".")[0]
    if f"{package}." == OURS:
        return [*own]
    # A subject in C instruments the reference instead, which guides its search.
    return [package, *(name for name in own if not name.startswith(OURS))]
