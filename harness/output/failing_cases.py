"""Words the failure of a Hypothesis test as a bug report. Every output lays out these lines."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.records import FailingCase
from fuzzfarm.harness.failures.case_report import CaseReport, Cause
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.fingerprint_line import printable
from fuzzfarm.harness.failures.origin import causes
from fuzzfarm.harness.output import fitting
from fuzzfarm.harness.output.tracebacks import from_tested_code
from fuzzfarm.harness.output.wording import counted, short_path
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.toolkit import front_ends, input_sequences

MOST_SUSPECTS: Final = 3
MOST_LISTED: Final = 30
"""The number of further examples that get a line below a finding."""
_JOINED_COLUMNS: Final = 80
_BLOB: Final = re.compile(r"(?m)^.*@reproduce_failure\(.*\n?")
_HEADINGS: Final = ("Failing test case:", "Falsifying example:", "Trying example:", "Test case:")
_PYTEST_ADVICE: Final = re.compile(r"Use -v to get .*|, use '?-vv?'? to show")
"""The mentions of pytest's options, which mean something else for our commands."""
_TEARDOWN: Final = "state.teardown()"


class Limits(NamedTuple):
    """The most lines of steps and of a message, and the most characters of a line."""

    steps: int
    message: int
    columns: int


FULL: Final = Limits(60, 20, 450)
BRIEF: Final = Limits(14, 6, 190)


def of_crash(crash: Crash) -> list[FailingCase]:
    """Return the example of a suite's crash and then its further ones; none for other crashes."""
    first = of_failure(crash.example.failure, crash.target, crash.example.shown)
    if first is None:
        return []
    others = (
        of_failure(sample.failure, crash.target, sample.data)
        for sample in crash.other_samples
        if sample.failure is not None
    )
    return [first, *filter(None, others)]


def of_failure(failure: Failure, target: str, data: bytes) -> FailingCase | None:
    """Return the failure in the user's terms, or None if its input is not one for a suite."""
    test = front_ends.named(target).owning_test(input_sequences.split(data)[-1])
    if not test:
        return None
    case = failure.case or _from_text(failure.text, test)
    return FailingCase(
        test=_shown([case.test or test])[0],
        promise=_shown([case.promise])[0],
        arguments=_shown(case.arguments),
        steps=_shown([line for step in case.steps for line in step.split("\n")]),
        observed=_shown(_observed(failure)),
        suspects=suspects(failure),
    )


def lines(case: FailingCase, limits: Limits = FULL) -> list[str]:
    """Return the report: the test, its promise, its values, the failure and the suspected lines."""
    report = [f"test: {case['test']}"]
    if case["promise"]:
        report.append(f"property: {case['promise']}")
    joined = ", ".join(case["arguments"])
    if len(joined) > _JOINED_COLUMNS:
        report += ["arguments:", *_indented(case["arguments"], FULL.steps)]
    elif joined:
        report.append(f"arguments: {joined}")
    if case["steps"]:
        report += ["steps:", *_indented(case["steps"], limits.steps)]
    if case["observed"]:
        first, *explanation = case["observed"]
        report += [f"observed: {first}", *_indented(explanation, limits.message)]
    return [fitting.without_middle(line, limits.columns) for line in (*report, *case["suspects"])]


def one_line(case: FailingCase) -> str:
    """Return the test with its arguments and steps."""
    steps = [step.strip().removeprefix("state.") for step in case["steps"] if step != _TEARDOWN]
    values = "; ".join(filter(None, [", ".join(case["arguments"]), *steps]))
    if not values:
        return case["test"]
    return f"{case['test']}: {fitting.without_middle(values, BRIEF.columns)}"


def further_lines(cases: Sequence[FailingCase]) -> list[str]:
    """Return a line for each further example of a finding. Among many, new tests go first."""
    if len(cases) > MOST_LISTED:
        first = {case["test"]: case for case in reversed(cases)}
        cases = sorted(cases, key=lambda case: first[case["test"]] is not case)
    listed = [f"also {one_line(case)}" for case in cases[:MOST_LISTED]]
    if len(cases) > MOST_LISTED:
        listed.append(f"and {counted(len(cases) - MOST_LISTED, 'more example')}")
    return listed


def traceback(failure: Failure, case: FailingCase) -> str:
    """Return the failure's text without the test case that precedes it."""
    return from_tested_code(_BLOB.sub("", _divided(failure.text, case["test"])[1])).strip("\n")


def text(failure: Failure, target: str, data: bytes, *, is_verbose: bool) -> str:
    """Return the output for the replay of any input. The report of a test follows its stack."""
    case = of_failure(failure, target, data)
    stack = from_tested_code(failure.short_text).rstrip()
    if case is None:
        return stack
    return "\n".join([stack if is_verbose else traceback(failure, case), "", *lines(case)])


def has_choices(crash: Crash) -> bool:
    """Return whether the input of a crash is a Hypothesis test case, whose bytes are unreadable."""
    return crash.example.failure.case is not None or bool(of_crash(crash))


def early_title(crash: Crash) -> str:
    """Return the title, without the message if that quotes values which are still to be shrunk."""
    case = crash.example.failure.case
    is_shrunk = case and case.cause and not case.cause.is_provisional
    if is_shrunk or crash.kind != "exception" or not of_crash(crash):
        return crash.title
    return crash.title.partition(": ")[0]


def suspects(failure: Failure) -> tuple[str, ...]:
    """Return the suspected lines of the library, below headings that give their evidence."""
    if failure.case is None or failure.case.cause is None:
        return ()
    cause, listed = failure.case.cause, []
    for passing, group in itertools.groupby(cause.lines[:MOST_SUSPECTS], lambda line: line.passing):
        listed.append(_evidence(passing, cause))
        listed += (f"  {short_path(line.file)}:{line.line}: {line.code}" for line in group)
    return _shown(listed)


def _evidence(passing: int, cause: Cause) -> str:
    if not cause.passing:
        return "executed (no passing test case to compare with):"
    label = "executed"
    if not passing and cause.is_tested:
        label = "suspected"
    elif 2 * passing <= cause.passing:
        label = "possibly involved"
    compared = counted(cause.passing, "passing test case")
    return f"{label} (reached this way by {passing:,} of {compared}):"


def _observed(failure: Failure) -> list[str]:
    """Return the type and the message, which has pytest's explanation of an assertion."""
    errors = [
        ": ".join(filter(None, (error.type or error.kind, error.message.strip())))
        for error in (failure, *causes(failure))
    ]
    message = _PYTEST_ADVICE.sub("", published("\n".join(dict.fromkeys(errors))))
    return [line.removeprefix("  ").rstrip() for line in message.split("\n") if line.strip()]


def _divided(whole: str, test: str) -> tuple[list[str], str]:
    """Return the lines in which a replay has printed its test case, and the text after them."""
    if not whole.startswith(f"{test}\n"):
        return [], whole
    head, _, rest = whole.partition("\n\n")
    return _BLOB.sub("", head).splitlines()[1:], rest


def _from_text(whole: str, test: str) -> CaseReport:
    """Read the test case of a crash that an earlier version has stored only as text."""
    arguments: list[str] = []
    steps = []
    remaining = iter(_divided(whole, test)[0])
    for line in remaining:
        if line.startswith(_HEADINGS) and line.endswith("("):
            call = "\n".join(itertools.takewhile(lambda inner: inner != ")", remaining))
            for argument in re.split(r"\n(?=    \w+=)", call):
                arguments.append(re.sub(r"\n\s*", " ", argument).strip().removesuffix(","))
        elif not line.startswith(("@example(", *_HEADINGS)):
            steps.append(line)
    return CaseReport(test, arguments=tuple(arguments), steps=tuple(steps))


def _shown(texts: Sequence[str]) -> tuple[str, ...]:
    # Masking comes first, because a secret that is cut or escaped would not be recognized.
    masked = (re.sub(r"\n\s*", " ", published(value)) for value in texts)
    return tuple(printable(value, also="") for value in masked)


def _indented(values: Sequence[str], most: int) -> Iterator[str]:
    if len(values) > most + 1:
        half = most // 2
        values = [*values[:half], f"… {len(values) - 2 * half} more lines", *values[-half:]]
    return (f"  {value}" for value in values)
