"""Explains a crash for a report: what was sent, what was expected, what happened, and where."""

from __future__ import annotations

import dataclasses
import pathlib
from collections.abc import Iterator, Sequence

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.examples import with_sample
from fuzzfarm.harness.crashes.samples import Sample
from fuzzfarm.harness.events.records import FailingCase
from fuzzfarm.harness.failures import unnamed
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.output import failing_cases
from fuzzfarm.harness.output.tracebacks import from_tested_code
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.targets.support.moved import current_name
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.toolkit import injection, input_sequences, notes
from fuzzfarm.triage.crash_entry import Entry, path_of
from fuzzfarm.triage.text import literal, safe

MAX_LINES = 12
"""The most lines that a report shows of the notes, and of the failure's message."""
MAX_LINE = 450
"""The most characters of one line. A note or an expected value of a violation fits in full."""

_TRACEBACK = "Traceback (most recent call last):"
_EVENTS = {
    "exception": "the check failed with an exception",
    "death": "the process crashed or exited",
    "hang": "one input exceeded the time limit",
    "memory": "one input exceeded the memory limit",
    "leak": "resource use grows with the number of executions",
}


def verdict(crash: Crash) -> str:
    """Return what the crash means for the package. Only an exception or a crash proves a bug."""
    name = crash.package if crash.versions else ""
    if crash.grounds.evidence:
        return f"a likely bug, because {crash.grounds.evidence}"
    if crash.kind == "oracle" and crash.example.failure.evidence:
        return f"{crash.package} broke a promise that its settings list"
    if crash.kind == "oracle":
        subject = name or "the subject"
        return injection.attribution(crash.title, subject) or (
            f"a disagreement between {subject} and the check's oracle; either may be wrong"
        )
    event = _EVENTS.get(crash.kind, "the check failed")
    if crash.doubt:
        return f"a possible bug: {event}, but {crash.doubt}"
    if not name:
        return event
    return f"{'a bug of' if crash.kind in ('exception', 'death') else 'found in'} {name}: {event}"


def explanation(entry: Entry, root: pathlib.Path, *, with_input: bool = True) -> list[str]:
    """Return the lines that explain a crash, masked and with control characters escaped.

    Source paths are relative to `root` where possible. Without `with_input`, the lines that show
    what was sent are left out.
    """
    crash = entry.crash
    failure = crash.example.failure
    if cases := failing_cases.of_crash(crash):
        lines = _bug_report(entry, cases, root, with_input=with_input)
    else:
        lines = [
            f"finding: {verdict(crash)}",
            *([f"the check requires: {entry.promise}"] if entry.promise else []),
            *(sent(crash) if with_input else ()),
            *observed(failure),
            *_location(entry, root),
            *failing_cases.suspects(failure),
        ]
    lines += unnamed.notice(failure)
    # Masking comes first, because a secret that is cut or escaped would not be recognized.
    return [_cut(safe(line)) for line in published("\n".join(lines)).split("\n")]


def _bug_report(
    entry: Entry, cases: Sequence[FailingCase], root: pathlib.Path, *, with_input: bool
) -> list[str]:
    crash, case = entry.crash, cases[0].copy()
    if not with_input:
        case["arguments"] = case["steps"] = ()
    lines = [*failing_cases.lines(case), *_location(entry, root)]
    if crash.kind != "exception":
        lines.insert(0, f"finding: {verdict(crash)}")
    if earlier := len(input_sequences.split(crash.data)) - 1:
        lines.append(f"after {counted(earlier, 'other test case')}, in the same process")
    return [*lines, *failing_cases.further_lines(cases[1:])]


def further_examples(crash: Crash, root: pathlib.Path) -> Iterator[tuple[Sample, list[str]]]:
    """Yield the examples of a crash's other tests and causes, each with its explanation."""
    for sample in crash.other_samples:
        if sample.failure is not None:
            alone = dataclasses.replace(with_sample(crash, sample.data), samples=())
            yield sample, explanation(Entry(alone), root)


def stack(crash: Crash) -> str:
    """Return the printed traceback, or else a list of the known frames. It is never empty.

    Notes and a test case that precede the traceback are left out if `explanation` shows them all.
    """
    failure = crash.example.failure
    head, rest = _split(failure)
    is_shown = len(head) <= MAX_LINES and all(len(line) <= MAX_LINE for line in head)
    text = rest if is_shown and failure.evidence is None else failure.short_text
    if cases := failing_cases.of_crash(crash):
        text = failing_cases.traceback(failure, cases[0])
    if text.strip():
        return from_tested_code(text).strip("\n").rstrip()
    frames = [f"{frame.file}:{frame.line} in {frame.function}" for frame in failure.frames]
    return "\n".join(frames) or "(none: the process ended without printing a stack)"


def _split(failure: Failure) -> tuple[list[str], str]:
    """Return the notes or the Hypothesis test case that begin a failure's text, and the rest."""
    lines, rest = notes.split(failure.text)
    if lines or failure.kind == "death":  # before the stack of a death, there may be any log
        return lines, rest
    head, _, rest = failure.text.partition("\n\n")
    if head and _TRACEBACK not in head and rest.partition("\n")[0].endswith(_TRACEBACK):
        steps = [f"  {line}" for line in head.split("\n") if not line.startswith("# at ")]
        return ["test case:", *steps], rest
    return [], failure.text


def sent(crash: Crash) -> Sequence[str]:
    """Return the last notes or steps of the test case; without either, the input itself."""
    if evidence := crash.example.failure.evidence:
        return ["schedule:", *(f"  {line}" for line in evidence.schedule)]
    lines = _split(crash.example.failure)[0] or notes.of_failure(crash.example.failure.text)
    if not lines and (case := crash.example.failure.case):
        lines = ["test case:", *(f"  {line}" for line in (*case.arguments, *case.steps))]
    if len(lines) > MAX_LINES:
        return [f"… {len(lines) - MAX_LINES} earlier lines", *lines[-MAX_LINES:]]
    return lines or [f"input: {literal(crash.example.shown, crash.target)}"]


def observed(failure: Failure) -> Iterator[str]:
    """Yield the failure's message. A violation's ends with the expected and the actual value."""
    message = published(failure.message).strip()
    if failure.kind == "oracle":
        text = f"violation: {message or failure.about}"
    else:
        text = f"observed: {': '.join(filter(None, (failure.type, message))) or failure.kind}"
    first, *rest = text.split("\n")
    if len(rest) > MAX_LINES:
        rest = [*rest[: MAX_LINES - 2], f"  … {len(rest) - MAX_LINES} more lines", *rest[-2:]]
    yield first
    yield from (f"  {line.removeprefix('  ')}" for line in rest)


def _location(entry: Entry, root: pathlib.Path) -> Iterator[str]:
    # A line in the oracles of named functions or of clusters is the same for every finding.
    shared = (
        "fuzzfarm.targets.frontends.pyfunction.",
        "fuzzfarm.targets.frontends.cluster.replaying",
    )
    if (frame := entry.where) and not current_name(frame.module).startswith(shared):
        line = f":{frame.line}" if frame.line > 0 else ""
        yield f"where: {path_of(frame, root)}{line} in {frame.function}"
        if source := frame.source or frame.statement:
            yield f"  {source}"


def _cut(line: str) -> str:
    return line if len(line) <= MAX_LINE else f"{line[: MAX_LINE - 1]}…"
