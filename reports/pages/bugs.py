"""Prepares a crash for the HTML report, which shows a table row and expandable details."""

from __future__ import annotations

import dataclasses
import functools
import pathlib
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.engines.reproducers import CONTINUED, Role
from fuzzfarm.harness.events.events import CrashesGrouped
from fuzzfarm.harness.events.finding import Certainty, Finding
from fuzzfarm.harness.failures.failure import Frame
from fuzzfarm.harness.failures.fingerprint import parts
from fuzzfarm.harness.failures.fingerprint_line import FingerprintParts
from fuzzfarm.harness.failures.frames import Sieve
from fuzzfarm.harness.failures.origin import origin, resolved
from fuzzfarm.harness.failures.printed_cases import divided
from fuzzfarm.harness.output import fitting
from fuzzfarm.harness.output.presentation import layout, locations, presenting
from fuzzfarm.targets.toolkit.kinds import Check
from fuzzfarm.targets.toolkit.wire import dialogs

URGENCY: Final = (
    "regressed",
    "confirmed",
    "minimized",
    "new",
    "filed",
    "flaky",
    "possible",
    "accepted",
    "allowed",
    "fixed",
)
"""The states that the page shows, from most to least urgent."""
_OPEN: Final = ("confirmed", "minimized", "new", "filed")
"""The states among which severity decides the order."""
MOST_STEPS: Final = 60
MOST_REPORTS: Final = 8
MOST_SCRIPT: Final = 8000
"""The most characters of a reproducer that is offered for copying."""
_ROW_LINES: Final = 12
"""The most lines of a session that its row shows before the last statement."""
_IMPORT: Final = re.compile(r"(from|import) ")
_ROW: Final = layout.LineLimits(steps=6, message=0, value=140, command=600)
_MARK: Final = re.compile(r"# at (\d[\d.]{0,15}) s: (.{1,20})")


@dataclasses.dataclass(frozen=True, slots=True)
class Moment:
    """One step of a cluster, with its time in seconds and the nodes involved."""

    step: str
    time: str
    nodes: list[str]


@dataclasses.dataclass(frozen=True, slots=True)
class Membership:
    """The place of a crash in its group, as the report shows it."""

    first: str
    """The ID of the crash whose row stands for the group."""
    group: CrashesGrouped
    others: tuple[tuple[str, str], ...] = ()
    """The IDs and titles of the other crashes. Only the first crash has them."""
    seen_s: tuple[float, float] = (0.0, 0.0)
    """The times of the first and the last failure. The first crash has those of its group."""
    news: str = ""
    """The kind of its change in the latest night, or "". The first crash has that of any member."""


class Bug:
    """A crash as the report shows it.

    `accepted` is the reason why the crash was accepted, if it was. `option` is appended to the
    commands that the report suggests.
    """

    def __init__(
        self, crash: Crash, accepted: str | None, option: str, check: Check | None = None
    ) -> None:
        self.crash = crash
        self.example = crash.example
        self.accepted = accepted
        self.option = option
        self.check = check
        self.finding, *self.further = presenting.all_examples(crash, option)
        self.state = crash.state if accepted is None or crash.state == "fixed" else "accepted"
        if self.finding.certainty == Certainty.POSSIBLE and self.state in (*_OPEN, "flaky"):
            self.state = "possible"
        self.rank = URGENCY.index(_OPEN[0] if self.state in _OPEN else self.state)
        self.is_open = self.state not in ("possible", "accepted", "allowed", "fixed")
        self.evidence = self.example.failure.evidence
        """The schedule, the operations and the logs of a real cluster."""

    @property
    def reports(self) -> list[list[str]]:
        """The lines of each example's report. After the first few, the examples share a list."""
        reports = [
            layout.report(self.finding, requirement=self.check.summary if self.check else "")
        ]
        reports += map(layout.report, self.further[:MOST_REPORTS])
        reports.append(layout.further_lines(self.further[MOST_REPORTS:]))
        return [lines for lines in reports if lines]

    @property
    def reproducer(self) -> list[str]:
        """The lines of the reproducer for the table."""
        if self.finding.reproducer.is_session:
            lines = _excerpt(self.finding)
            if self.finding.expected:
                lines.append(fitting.cut(f"expected: {self.finding.expected}", _ROW.value))
            return lines
        test = fitting.cut(self.finding.reproducer.test.split("::", 1)[-1], _ROW.value)
        return [*filter(None, [test, *layout.reproducer_lines(self.finding, _ROW)])]

    @property
    def script(self) -> list[str]:
        """The statements or commands that the user can copy, or none if they are too long."""
        text = layout.script(self.finding)
        return text.splitlines() if len(text) <= MOST_SCRIPT else []

    @property
    def is_exportable(self) -> bool:
        """Whether `triage export` can write a test for this kind of input."""
        if self.finding.reproducer.is_session and not self.finding.reproducer.is_conversation:
            return all(line.role is not Role.SOURCE for line in self.finding.reproducer.lines)
        return self.check is not None and not engine_of(self.check).not_exportable

    @property
    def title(self) -> tuple[str, str]:
        """The title in two parts: what failed, and the details of this occurrence."""
        whole = self.crash.title
        about = self.example.failure.about
        if self.crash.kind == "oracle" and not whole.startswith(about):
            return whole, ""  # the key does not show where this violation's wording ends
        at = whole.find(": ", len(about))
        return (whole, "") if at < 0 else (whole[:at], whole[at:])

    @property
    def parts(self) -> FingerprintParts:
        """The parts of the failure that, with the target and the package, determine the crash
        ID."""
        return parts(self.example.failure, self.example.own)

    @property
    def calls(self) -> list[Frame]:
        """The innermost stack frames in the subject's own code, from the original exception."""
        if self.finding.location is None or self.finding.location.is_check:
            return []
        failure = resolved(self.example.failure)
        sieve = Sieve(failure, self.example.own)
        return [*sieve.names(origin(failure, sieve).frames)[-4:]]

    @functools.cached_property
    def dialog(self) -> dialogs.Dialog:
        """The last messages of the input, if it is a message sequence for a server."""
        try:
            return dialogs.read(self.crash.data)[-MOST_STEPS:]
        except ValueError:
            return ()

    @functools.cached_property
    def timeline(self) -> list[Moment]:
        """The events of a real cluster, or the last steps of a test case that has marks."""
        if real := self.evidence and self.evidence.moments():
            return [Moment(it.text, f"{it.time_s:.3f}", [*it.nodes]) for it in real]
        found: list[Moment] = []
        marks: list[re.Match[str]] = []
        for line in divided(self.example.failure)[0]:
            if mark := _MARK.fullmatch(line):
                marks.append(mark)
            # Hypothesis prints a step after running it, so the step's marks come first.
            elif line.startswith("state."):
                found.append(
                    Moment(line[6:], marks[0][1] if marks else "", [it[2] for it in marks])
                )
                marks = []
        return found[-MOST_STEPS:] if any(moment.nodes for moment in found) else []

    @property
    def nodes(self) -> list[str]:
        """The names of the nodes that get a column in the timeline."""
        return sorted({node for moment in self.timeline for node in moment.nodes})[:10]


def _excerpt(finding: Finding) -> list[str]:
    """Return the last whole statements of a session that fit in a row, without the imports.

    The last statement alone is not enough, because it may only inspect the result of the call.
    """
    statements: list[list[str]] = []
    texts = layout.reproducer_lines(finding, _ROW)
    for line, text in zip(finding.reproducer.lines, texts, strict=False):
        if statements and (line.label == CONTINUED or line.role is Role.OUTCOME):
            statements[-1] += [text] if line.text else []
        elif not _IMPORT.match(line.text):
            statements.append([text])
    earlier: list[str] = []
    for statement in reversed(statements[:-1]):
        if len(earlier) + len(statement) > _ROW_LINES:
            return ["(open the row for the set-up)", *earlier, *statements[-1]]
        earlier[:0] = statement
    return [text for statement in statements for text in statement]


def seen_s(crashes: Sequence[Crash]) -> tuple[float, float]:
    """Return the times at which any of these crashes first and last failed, also in a replay."""
    times_s = [crash.last_s for crash in crashes]
    times_s += (
        trial.time_s for crash in crashes for trial in crash.trials.values() if trial.failed
    )
    return min(crash.first_s for crash in crashes), max(times_s)


def place(call: Frame) -> str:
    """Return a frame's location as `file:line`, without machine-specific parent folders."""
    return f"{locations.path_of(call, pathlib.Path.cwd())}:{call.line}"
