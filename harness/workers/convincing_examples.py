"""Assesses failures, so that a valid or harmful input is not replaced with a merely shorter one."""

from __future__ import annotations

import collections
import dataclasses
import re
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.failures.demonstration import COMMANDS, Demonstration
from fuzzfarm.targets.toolkit.explanations import Explainer, Explanation, FailedCase
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.rules import Rule

if TYPE_CHECKING:
    from fuzzfarm.harness.workers.loading import Loaded

ALWAYS_ASSESSED: Final = 200
"""The number of repeats of a failure after which only one in `STRIDE` is assessed."""
STRIDE: Final = 16
_CHECK_NAME: Final = re.compile(r"^[a-z-]+: ")
Assess = Callable[[BaseException, bytes], Demonstration | None]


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


def in_words(
    assessment: Demonstration, explanation: Explanation, failed: FailedCase
) -> Demonstration:
    """Return an assessed failure with all of its explanation but the script."""
    summary = explanation.summary
    if not summary and failed.violation is not None:
        summary = _CHECK_NAME.sub("", failed.violation.summary)
    if explanation.conversation:
        assessment = dataclasses.replace(
            assessment, session=explanation.conversation, language=COMMANDS
        )
    return dataclasses.replace(
        assessment,
        function=explanation.function,
        summary=summary,
        expected=explanation.expected,
        needs=tuple(sorted(set(explanation.needs))),
    )


def assessor(loaded: Loaded, check: str) -> Assess:
    """Return the function that assesses an error of a job's check, given its input."""

    def assess(error: BaseException, data: bytes) -> Demonstration | None:
        if loaded.explainer is None:
            return None
        try:
            return assessed(load(loaded.explainer), FailedCase(check, *loaded.opened(data), error))
        except Exception:  # the crash counts without it, and its replay prints the error
            return None

    return assess


class ConvincingExamples:
    """The assessment of the best reported input of each fingerprint."""

    def __init__(self, assess: Assess) -> None:
        self._assess = assess
        self._best: dict[str, Demonstration] = {}
        self._repeats = collections.Counter[str]()

    def note(
        self, fingerprint: str, error: BaseException, data: bytes
    ) -> tuple[Demonstration | None, bool]:
        """Assess an input that is reported, and return whether it is more convincing than all."""
        found = self._assess(error, data)
        best = self._best.get(fingerprint)
        if found is None or (best is not None and best.weakness <= found.weakness):
            return found, False
        self._best[fingerprint] = found
        return found, True

    def is_better(
        self, fingerprint: str, error: BaseException, data: bytes, *, is_smaller: bool
    ) -> bool:
        """Return whether an input is more convincing, or as convincing and smaller."""
        best = self._best.get(fingerprint)
        if best is None:
            return is_smaller
        if best.is_ideal and not is_smaller:
            return False
        self._repeats[fingerprint] += 1
        repeats = self._repeats[fingerprint]
        if repeats > ALWAYS_ASSESSED and repeats % STRIDE:
            return False
        found = self._assess(error, data)
        if found is None:
            return False
        return found.weakness < best.weakness or (found.weakness == best.weakness and is_smaller)
