"""Reads the test case that Hypothesis has printed into the text of a stored failure."""

from __future__ import annotations

import dataclasses
import itertools
import re
from typing import Final

from fuzzfarm.harness.failures.case_report import CaseReport
from fuzzfarm.harness.failures.failure import Failure

HEADINGS: Final = ("Failing test case:", "Falsifying example:", "Trying example:", "Test case:")
_BLOB: Final = re.compile(r"(?m)^.*@reproduce_failure\(.*\n?")
_DRAW: Final = re.compile(r"(?m)^( *)Draw \d+(?: \((.*?)\))?: ")
_TRACEBACK: Final = "Traceback (most recent call last):"


def case_in(failure: Failure, test: str) -> CaseReport:
    """Return the test case with which a test has failed, with one line for each item."""
    case = failure.case or _from_text(failure, test)
    return dataclasses.replace(
        case,
        test=case.test or test,
        arguments=tuple(re.sub(r"\n\s*", " ", argument) for argument in case.arguments),
        steps=tuple(line for step in case.steps for line in step.split("\n")),
    )


def without_draw_numbers(failure: Failure) -> Failure:
    """Show each value of `st.data()` without the number that Hypothesis gives it.

    Those numbers only help the author of the test, and a built-in check is not the user's.
    """

    def plain(text: str) -> str:
        return _DRAW.sub(lambda draw: f"{draw[1]}{draw[2] or 'generated'}: ", text)

    case = failure.case
    if case is not None:
        case = dataclasses.replace(case, steps=tuple(map(plain, case.steps)))
    return dataclasses.replace(failure, text=plain(failure.text), case=case)


def divided(failure: Failure, test: str = "") -> tuple[list[str], str]:
    """Return the lines in which a replay has printed its test case, and the text after them."""
    head, _, rest = failure.text.partition("\n\n")
    if test and head.partition("\n")[0] == test:
        return _BLOB.sub("", head).splitlines()[1:], _BLOB.sub("", rest)
    if _TRACEBACK not in head and re.search(r"(?m)^state(\.| = )", head):
        return head.splitlines(), rest
    if head.startswith(HEADINGS):
        return head.splitlines(), rest
    return [], failure.text


def _from_text(failure: Failure, test: str) -> CaseReport:
    """Read the test case of a crash that an earlier version has stored only as text."""
    arguments: list[str] = []
    steps = []
    remaining = iter(divided(failure, test)[0])
    for line in remaining:
        if line.startswith(HEADINGS) and line.endswith("("):
            call = "\n".join(itertools.takewhile(lambda inner: inner != ")", remaining))
            for argument in re.split(r"\n(?=    \w+=)", call):
                arguments.append(argument.strip().removesuffix(","))
        elif not line.startswith(("@example(", *HEADINGS)):
            steps.append(line)
    return CaseReport(test, arguments=tuple(arguments), steps=tuple(steps))
