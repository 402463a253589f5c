"""Describes a crash in the events of a run."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.engines.registry import reproducer_of
from fuzzfarm.harness.engines.reproducers import Failing, literal
from fuzzfarm.harness.events.events import CrashTold
from fuzzfarm.harness.events.finding import Finding
from fuzzfarm.harness.events.records import FailingCase
from fuzzfarm.harness.failures.printed_cases import case_in
from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.output import fitting
from fuzzfarm.harness.output.presentation import layout, presenting
from fuzzfarm.targets.toolkit import notes

MOST_CHARACTERS: Final = 70
"""The length of the preview of an input or of a line of code."""
MOST_LINES: Final = 12
"""The number of lines that the field `input` has from the end of a test case."""


def describe(crash: Crash, job: Job, suffix: str = "", command: str = "") -> CrashTold:
    """Return the event that describes a crash, with its smallest input so far.

    `suffix` is appended to commands. Outputs read `findings`; the other fields repeat parts of
    the first finding for programs that read JSON. `command` replaces the usual replay.
    """
    finding, *others = presenting.all_examples(crash, suffix)
    finding = dataclasses.replace(finding, command=(command or replay_command(crash, job)) + suffix)
    location = finding.location
    package = job.selected.subject.package
    failing = location if location and not location.is_check else None
    is_choices = job.usual_engine.inputs.is_choices
    check = crash.example.selection.partition("@")[0] if is_choices else ""
    return CrashTold(
        crash=crash.id,
        title=crash.title,
        place=str(failing or ""),
        code=fitting.cut(failing.code, MOST_CHARACTERS) if failing else "",
        whose=f"{package} {job.subject_version or ''}".strip() if package else "",
        input=_input(presenting.failing_of(crash), finding, is_choices=is_choices),
        size_bytes=len(crash.data),
        replay=finding.command,
        behind=tuple(fitting.cut(data, MOST_CHARACTERS) for data in finding.earlier),
        test=finding.reproducer.test or check,
        causes=finding.causes,
        kind=crash.kind,
        notes=_notes(crash, finding),
        details=(*layout.details(finding), *finding.suspects, *finding.remarks),
        checked_at=str(location) if location and location.is_check else "",
        cases=tuple(failing_cases(crash)),
        findings=(finding, *others),
    )


def redescribed(earlier: CrashTold, crash: Crash) -> CrashTold:
    """Return a run's description of a crash, with the findings of its present example."""
    finding, *others = presenting.all_examples(crash, "")
    findings = [dataclasses.replace(finding, command=earlier.replay), *others]
    if not earlier.behind:  # a public log withholds the inputs that ran before
        findings = [dataclasses.replace(each, earlier=()) for each in findings]
    return earlier._replace(
        title=crash.title,
        input=_input(presenting.failing_of(crash), finding, is_choices=bool(earlier.test)),
        size_bytes=len(crash.data),
        findings=tuple(findings),
    )


def _input(failing: Failing, finding: Finding, *, is_choices: bool) -> tuple[str, ...]:
    is_repeated = finding.kind == "leak" and not failing.failure.tool
    if is_repeated and (is_choices or failing.last_input != failing.data):
        return finding.remarks[:1]
    if not is_choices:
        ending = ", run repeatedly" if is_repeated else ""
        return (preview(failing.last_input, failing.target) + ending,)
    program, _, rest = failing.failure.text.partition("\n\n")
    lines = [line for line in program.splitlines() if rest and not line.startswith("# at ")]
    return tuple(line.rstrip()[: 2 * MOST_CHARACTERS] for line in lines[-MOST_LINES:])


def _notes(crash: Crash, finding: Finding) -> tuple[str, ...]:
    failure = crash.example.failure
    if not (failure.evidence or notes.split(failure.text)[0] or notes.exchanges(failure.text)):
        return ()
    if finding.reproducer.is_session:
        return presenting.all_shown(map(str, reproducer_of(presenting.failing_of(crash)).lines))
    return (*map(str, finding.reproducer.lines), *finding.history)


def failing_cases(crash: Crash) -> list[FailingCase]:
    """Return the JSON records of the examples of a suite's crash; none for other crashes."""
    examples = [presenting.failing_of(crash)]
    for sample in crash.other_samples:
        if sample.failure is not None:
            examples.append(Failing(crash.target, sample.data, sample.failure))
    records = []
    for failing in examples:
        finding = presenting.of_failure(failing)
        if test := finding.reproducer.test:
            case = case_in(failing.failure, test)
            record = FailingCase(
                test=test,
                promise=finding.reproducer.promise,
                arguments=presenting.all_shown(case.arguments),
                steps=presenting.all_shown(case.steps),
                observed=finding.observed,
                suspects=finding.suspects,
            )
            records.append(record)
    return records


def has_choices(crash: Crash) -> bool:
    """Return whether the input of a crash is a Hypothesis test case, whose bytes are unreadable."""
    return crash.example.failure.case is not None or _is_of_suite(crash)


def early_title(crash: Crash) -> str:
    """Return the title, without the message if that quotes values which are still to be shrunk."""
    case = crash.example.failure.case
    is_shrunk = case and case.cause and not case.cause.is_provisional
    if is_shrunk or crash.kind != "exception" or not _is_of_suite(crash):
        return crash.title
    return crash.title.partition(": ")[0]


def _is_of_suite(crash: Crash) -> bool:
    return bool(reproducer_of(presenting.failing_of(crash)).test)


def preview(data: bytes, target: str = "") -> str:
    """Return the beginning of an input, for a message of one line."""
    return fitting.cut(literal(data, target), MOST_CHARACTERS)


def replay_command(crash: Crash, job: Job) -> str:
    """Return the command that replays a crash with the access that this run has given its job."""
    if job.selected.subject.is_application and permissions.has_consent():
        return f"fuzz replay --yes {crash.id}"
    return crash.replay
