"""Shows Hypothesis test cases as their values, and generated HTTP requests as `curl` commands."""

from __future__ import annotations

import dataclasses
import itertools
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.engines.reproducers import Failing, Line, Reproducer, Role, noted, section
from fuzzfarm.harness.failures.case_report import CaseReport
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.targets.toolkit import front_ends, notes

_JOINED_COLUMNS: Final = 80
_BLOB: Final = re.compile(r"(?m)^.*@reproduce_failure\(.*\n?")
_HEADINGS: Final = ("Failing test case:", "Falsifying example:", "Trying example:", "Test case:")
_TRACEBACK: Final = "Traceback (most recent call last):"
_TEARDOWN: Final = "state.teardown()"


def of_suite(failing: Failing) -> Reproducer | None:
    """Return the test of a suite with its arguments and steps."""
    case = case_of(failing)
    if case is None:
        return None
    joined = ", ".join(case.arguments)
    lines = section("arguments", case.arguments)
    if joined and len(joined) <= _JOINED_COLUMNS:
        lines = (Line("arguments", joined, Role.STEP),)
    lines += section("steps", case.steps)
    short = Line(case.test, _joined([joined, *case.steps]), Role.STEP)
    return Reproducer(lines, short, case.test, case.promise, is_encoded=True)


def case_of(failing: Failing) -> CaseReport | None:
    """Return the test case with one line for each item, or None if it is not one of a suite."""
    test = front_ends.named(failing.target).owning_test(failing.last_input)
    if not test:
        return None
    case = failing.failure.case or _from_text(failing.failure, test)
    return dataclasses.replace(
        case,
        test=case.test or test,
        arguments=tuple(re.sub(r"\n\s*", " ", argument) for argument in case.arguments),
        steps=tuple(line for step in case.steps for line in step.split("\n")),
    )


def of_check(failing: Failing) -> Reproducer | None:
    """Return the test case of a target's property or state machine."""
    if front_ends.named(failing.target).collects_tests:
        return None
    case, printed = failing.failure.case, divided(failing.failure)[0]
    values = [*case.arguments, *case.steps] if case else []
    if case is None and not printed:
        return None
    steps = _without_marks(printed or values)
    short = Line("test case", _joined(_without_marks(values or printed)), Role.STEP)
    return Reproducer(section("test case", steps), short, is_encoded=True)


def of_requests(failing: Failing) -> Reproducer | None:
    """Return the HTTP exchanges that have led to a failure."""
    lines = []
    for label, text in notes.exchanges(failing.failure.text):
        lines.append(Line(label, text, Role.SHELL if label in notes.SENT else Role.VALUE))
    commands = [line for line in lines if line.role == Role.SHELL]
    if not commands:
        return None
    short = commands[-1]
    if len(commands) > 1:  # it would not reproduce the failure by itself
        short = dataclasses.replace(short, label=f"last of {len(commands)} requests")
    return Reproducer((*lines, *noted(failing.failure)), short, is_encoded=True)


def divided(failure: Failure, test: str = "") -> tuple[list[str], str]:
    """Return the lines in which a replay has printed its test case, and the text after them."""
    head, _, rest = failure.text.partition("\n\n")
    if test and head.partition("\n")[0] == test:
        return _BLOB.sub("", head).splitlines()[1:], _BLOB.sub("", rest)
    if _TRACEBACK not in head and re.search(r"(?m)^state(\.| = )", head):
        return head.splitlines(), rest
    if head.startswith(_HEADINGS):
        return head.splitlines(), rest
    return [], failure.text


def _without_marks(lines: Sequence[str]) -> list[str]:
    """Remove the marks of virtual time, and a heading that stands alone."""
    steps = (line for line in lines if not line.startswith("# at "))
    return [step for step in steps if step.removesuffix(" <state machine>") not in _HEADINGS]


def _joined(steps: Sequence[str]) -> str:
    kept = (step.strip().removeprefix("state.") for step in steps if step != _TEARDOWN)
    return "; ".join(filter(None, kept))


def _from_text(failure: Failure, test: str) -> CaseReport:
    """Read the test case of a crash that an earlier version has stored only as text."""
    arguments: list[str] = []
    steps = []
    remaining = iter(divided(failure, test)[0])
    for line in remaining:
        if line.startswith(_HEADINGS) and line.endswith("("):
            call = "\n".join(itertools.takewhile(lambda inner: inner != ")", remaining))
            for argument in re.split(r"\n(?=    \w+=)", call):
                arguments.append(argument.strip().removesuffix(","))
        elif not line.startswith(("@example(", *_HEADINGS)):
            steps.append(line)
    return CaseReport(test, arguments=tuple(arguments), steps=tuple(steps))
