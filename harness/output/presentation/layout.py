"""Lays out a `Finding` as lines of text, in three sizes: a report, a summary and one line.

Values may lose their middle. A command or a statement is whole, or else left out with a note.
"""

from __future__ import annotations

import dataclasses
import re
import sys
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.reproducers import Line, Role
from fuzzfarm.harness.events.finding import Certainty, Finding, Location
from fuzzfarm.harness.output import fitting
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.targets.toolkit.oracles import around_difference
from fuzzfarm.targets.toolkit.source_lines import Part

MOST_LISTED: Final = 30
"""The number of further examples that get a line below a finding."""
MOST_CODE: Final = 70
"""The number of characters that a summary shows of the failing line."""
_VALUE: Final = re.compile(r""".*?: +(?:b?['"]|[\[({<…]|[\w.]+\(|\S*$)""")
"""The beginning of a line that shows a value after a label, rather than a sentence."""


class LineLimits(NamedTuple):
    """The most lines of a reproducer and of a message, and the most characters of a line."""

    steps: int
    message: int
    value: int
    command: int


UNLIMITED: Final = LineLimits(sys.maxsize, 40, 2000, sys.maxsize)
FULL: Final = LineLimits(60, 20, 450, 1900)
BRIEF: Final = LineLimits(16, 6, 190, 800)


def report(
    finding: Finding, limits: LineLimits = FULL, *, requirement: str = "", with_input: bool = True
) -> list[str]:
    """Return the explanation that follows a finding's title. Each part has a label.

    `requirement` is the check's own description of what it tests.
    """
    if finding.reproducer.is_session:
        finding = _contrasted(finding, limits.value - len("expected: "))
        session = reproducer_lines(finding, limits) if with_input else []
        rest = [*_expectation(finding), *_source_lines(finding), *finding.remarks]
        return [*session, *(_limited(line, limits) for line in rest)]
    test = finding.reproducer.test
    lines = []
    if finding.verdict and not (test and finding.kind == "exception"):
        lines.append(f"finding: {finding.verdict}")
    if test:
        lines.append(f"test: {test}")
    elif finding.reason or requirement:
        lines.append(f"the check requires: {finding.reason or requirement}")
    lines += _promise(finding)
    if with_input:
        lines += reproducer_lines(finding, limits)
    lines += observed(finding, limits)
    if location := finding.location:
        label = "checked at" if location.is_built_in else "where:"
        lines.append(f"{label} {location} in {location.function}")
        if location.code and not location.is_built_in:
            lines.append(f"  {location.code}")
    return [_limited(line, limits) for line in (*lines, *finding.suspects, *finding.remarks)]


def summary(finding: Finding, width: int | None) -> list[str]:
    """Return the lines for the end of a run, without the command.

    Values are cut to `width`. Without one, the summary is verbose.
    """
    limits = FULL if width is None else BRIEF
    if finding.reproducer.is_session:
        return [finding.title, *report(finding, limits)]
    location = finding.location
    lines = [*filter(None, (finding.reproducer.test, finding.title))]
    if location and not location.is_check:
        lines.append(where(finding, MOST_CODE))
    if finding.causes not in ((), (finding.title,)):
        lines += ["in its exception group:", *fitting.indented(finding.causes)]
    lines += _promise(finding)
    if width is None or finding.reproducer.test:
        values = [*reproducer_lines(finding, limits), *details(finding, limits)]
        lines += [_limited(line, limits) for line in values]
    else:
        # Two values must be compared before they are cut.
        uncut = limits._replace(value=FULL.value, message=12)
        lines += _narrowed([*reproducer_lines(finding, uncut), *details(finding, uncut)], width)
    lines += [*finding.history, *finding.suspects, *finding.remarks]
    if location and location.is_check and (width is None or not location.is_built_in):
        lines.append(f"checked at {location}")
    if finding.certainty != Certainty.FAILED or (width is None and finding.package):
        lines.append(finding.verdict)
    return lines


def _contrasted(finding: Finding, width: int) -> Finding:
    """Cut a long result and its expectation at the same place, which is where they differ."""
    *earlier, last = finding.reproducer.lines
    parts = around_difference(last.text, finding.expected, width)
    if parts is None or last.role is not Role.OUTCOME:
        return finding
    lines = (*earlier, dataclasses.replace(last, text=parts[0]))
    reproducer = dataclasses.replace(finding.reproducer, lines=lines)
    return dataclasses.replace(finding, reproducer=reproducer, expected=parts[1])


def _expectation(finding: Finding) -> Iterator[str]:
    if finding.expected:
        yield f"expected: {finding.expected}"
    if finding.reason:
        yield f"because: {finding.reason}"


def source_locations(finding: Finding) -> list[Location]:
    """Return the lines of the code under test that a finding shows. The last is the suspect."""
    usual = finding.location
    changed = finding.changed
    if usual is None or usual.is_check:
        locations = [changed]
    elif usual.part in ("", Part.RAISED):
        locations = [usual]
        if str(changed) != str(usual):
            locations.append(changed)
    else:  # a change is better evidence than a guess
        locations = [changed or usual]
    return [*filter(None, locations)]


def _source_lines(finding: Finding) -> Iterator[str]:
    """Yield the lines of the code under test, each after the evidence for it."""
    verb = "stuck" if finding.kind == "hang" else "raised"
    for location in source_locations(finding):
        line = f"{location.part or verb} at {location}"
        if location.code:
            line += f": {fitting.cut(location.code, BRIEF.value)}"
        yield line


def where(finding: Finding, most_code: int = FULL.value) -> str:
    """Return the location with its line of code, or "" if it is unknown or inside fuzzfarm."""
    location = finding.location
    if location is None or location.is_built_in:
        return ""
    if not location.code:
        return str(location)
    return f"{location}: {fitting.cut(location.code, most_code)}"


def one_line(finding: Finding, limits: LineLimits = BRIEF) -> str:
    """Return the reproducer as one line, or the next command if a call would have to be cut."""
    short = finding.reproducer.short
    if short.role.is_runnable:
        return fitting.Whole(short) if len(str(short)) <= limits.command else finding.command
    if not short.text:
        return short.label
    if finding.reproducer.test:  # the name stays whole, so that it can be passed to pytest
        return f"{short.label}: {fitting.without_middle(short.text, limits.value)}"
    if short.role == Role.STEP:  # the last step is the one that failed
        return fitting.without_middle(str(short), limits.value)
    return fitting.cut(str(short), limits.value)


def further_lines(findings: Sequence[Finding]) -> list[str]:
    """Return a line for each further failing test case. Among many, new tests go first."""
    findings = [finding for finding in findings if finding.reproducer.test]
    if len(findings) > MOST_LISTED:
        first = {finding.reproducer.test: finding for finding in reversed(findings)}
        findings = sorted(findings, key=lambda other: first[other.reproducer.test] is not other)
    listed = [f"also {one_line(finding)}" for finding in findings[:MOST_LISTED]]
    if len(findings) > MOST_LISTED:
        listed.append(f"and {counted(len(findings) - MOST_LISTED, 'more example')}")
    return listed


def reproducer_lines(finding: Finding, limits: LineLimits = FULL) -> list[str]:
    """Return the lines of the reproducer, and the inputs that must precede it."""
    lines = [_text(line, finding, limits) for line in finding.reproducer.lines]
    if not finding.reproducer.is_session:  # a session with a gap could not be pasted
        lines = _some(lines, limits.steps)
    if finding.earlier and finding.reproducer.test:
        lines.append(f"after {finding.earlier[0]}, in the same process")
    elif finding.earlier:
        lines.append("after these inputs, in the same process:")
        lines += fitting.indented([fitting.cut(data, MOST_CODE) for data in finding.earlier])
    return lines


def script(finding: Finding) -> str:
    """Return the statements or commands of the reproducer for pasting, or "" if it has none."""
    return "\n".join(line.text for line in finding.reproducer.lines if line.role.is_runnable)


def _text(line: Line, finding: Finding, limits: LineLimits) -> str:
    if not line.role.is_runnable:
        room = max(limits.value - len(line.label) - 2, fitting.LEAST_VALUE)
        shortened = dataclasses.replace(line, text=fitting.without_middle(line.text, room))
        return _limited(str(shortened), limits)
    if len(line.text) <= limits.command:
        return fitting.Whole(line)
    command = f"triage show {finding.crash}{finding.command.partition(finding.crash)[2]}"
    note = f"too long to show here; `{command}` prints its {len(line.text):,} characters"
    return fitting.Whole(dataclasses.replace(line, text=note, role=Role.VALUE))


def _promise(finding: Finding) -> list[str]:
    return [f"property: {finding.reproducer.promise}"] if finding.reproducer.promise else []


def observed(finding: Finding, limits: LineLimits = FULL) -> list[str]:
    """Return the error with its message."""
    if not finding.observed:
        return []
    first, *rest = finding.observed
    label = "violation" if finding.kind == "oracle" else "observed"
    return [f"{label}: {first}", *_some(fitting.indented(rest), limits.message)]


def details(finding: Finding, limits: LineLimits = FULL) -> list[str]:
    """Return the part of the message that the title does not show."""
    if finding.causes or finding.kind == "hang" or not finding.observed:
        return []
    first, *rest = finding.observed
    is_in_title = first.partition(": ")[2] in finding.title
    if finding.kind == "oracle":
        is_cut = (bool(finding.function) or "…" in finding.title) and first not in finding.title
        return _some([first, *rest] if is_cut else rest, limits.message)
    if finding.reproducer.test:
        return [] if is_in_title and not rest else observed(finding, limits)
    return observed(finding, limits)[:1] if "…" in finding.title and not is_in_title else []


def _narrowed(lines: Sequence[str], width: int) -> Iterator[str]:
    """Cut values that need more than two lines to one. Sentences and steps may take several."""
    for line, short in zip(lines, fitting.differing_parts(lines, width), strict=True):
        if line.startswith(" "):
            yield _limited(line, BRIEF)
        elif len(line) > 2 * width and _VALUE.match(line) and not isinstance(line, fitting.Whole):
            yield short
        else:
            yield _limited(line, FULL)


def _limited(line: str, limits: LineLimits) -> str:
    return line if isinstance(line, fitting.Whole) else fitting.without_middle(line, limits.value)


def _some(lines: list[str], most: int) -> list[str]:
    if len(lines) <= most + 1:
        return lines
    half = most // 2
    return [*lines[:half], f"  … {len(lines) - 2 * half} more lines", *lines[-half:]]
