"""Builds the demonstration of a failure in stages, each of which is worth keeping by itself."""

from __future__ import annotations

import contextlib
import dataclasses
import re
import signal
import traceback
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.failures.demonstration import Demonstration
from fuzzfarm.harness.failures.frames import OURS
from fuzzfarm.harness.workers.demonstrating import running, sources
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.targets.toolkit import notes
from fuzzfarm.targets.toolkit.explanations import Explainer, Explanation, FailedCase
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.rules import Rule

MOST_S: Final = 4.0
"""The CPU seconds after which a stage is abandoned."""
MOST_SOURCE: Final = 16_000
"""The number of characters beyond which a script is no short form."""
_CHECK_NAME: Final = re.compile(r"^[a-z-]+: ")


class _AbandonedError(BaseException):
    """A stage took too long. It is no Exception, so that the subject does not catch it."""


def of(loaded: Loaded, failed: FailedCase, *, explains: bool) -> Iterator[Demonstration | None]:
    """Yield ever more complete demonstrations. The first has not run the subject again."""
    assert loaded.explainer is not None, "the caller has checked that"
    notes.record_with(None)  # further calls are no part of the failure
    explainer: Explainer = load(loaded.explainer)
    demonstration = None
    with _optional():
        demonstration = assessed(explainer, failed)
    yield demonstration
    if demonstration is None or not explains:
        return
    with _optional():
        demonstration = explained(demonstration, explainer.explain(failed), failed, loaded.own)
    yield demonstration


@contextlib.contextmanager
def _optional() -> Iterator[None]:
    """Abandon a stage that fails or takes too long, because the crash counts without it."""

    def abandon(_number: int, _frame: object) -> None:
        raise _AbandonedError

    signal.signal(signal.SIGVTALRM, abandon)
    signal.setitimer(signal.ITIMER_VIRTUAL, MOST_S, MOST_S)
    try:
        try:
            yield
        finally:
            signal.setitimer(signal.ITIMER_VIRTUAL, 0)
    except BaseException:  # the subject may raise anything
        traceback.print_exc()


def assessed(explainer: Explainer, failed: FailedCase) -> Demonstration | None:
    """Return the rule and the class of the input, or None if the target does not know them."""
    assessment = explainer.assess(failed)
    if assessment is None:
        return None
    found = Demonstration(
        input_class=assessment.input_class, is_convincing=assessment.is_convincing
    )
    rule = assessment.rule or (failed.violation and failed.violation.broken)
    if not isinstance(rule, Rule):
        return found
    reason = f"{rule.sentence.removesuffix('.')} ({rule.source})"
    return dataclasses.replace(found, rule=rule.name, severity=rule.severity, reason=reason)


def explained(
    assessment: Demonstration,
    explanation: Explanation | None,
    failed: FailedCase,
    own: Sequence[str],
) -> Demonstration:
    """Return an assessed failure with its calls, its line and its test, as far as it has them."""
    if explanation is None:
        return assessment
    summary = explanation.summary
    if not summary and failed.violation is not None:
        summary = _CHECK_NAME.sub("", failed.violation.summary)
    found = dataclasses.replace(
        assessment,
        function=explanation.function,
        summary=summary,
        expected=explanation.expected,
        needs=tuple(sorted(set(explanation.needs))),
    )
    script = explanation.script
    if script is None or sum(map(len, (*script.test, *script.definitions))) > MOST_SOURCE:
        return found
    session, line, test = sources.session_of(script), script.line, sources.test_of(script)
    if not script.is_recorded:
        if not running.fails(test, failed.error):  # then these calls do not show the failure
            return found
        session, line = running.session(session, _modules(explanation.function, own))
    return dataclasses.replace(found, session=tuple(session), line=line, test=test)


def _modules(function: str, own: Sequence[str]) -> list[str]:
    """Return the modules whose lines count as the subject's."""
    package = function.partition(".")[0]
    if f"{package}." == OURS:
        return [*own]
    # A subject in C instruments the reference instead, which guides its search.
    return [package, *(name for name in own if not name.startswith(OURS))]
