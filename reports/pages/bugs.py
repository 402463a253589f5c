"""Prepares a crash for the HTML report, which shows a table row and expandable details."""

from __future__ import annotations

import dataclasses
import functools
import re
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.events import CrashesGrouped
from fuzzfarm.harness.failures.failure import Frame
from fuzzfarm.harness.failures.fingerprint import blamed, parts
from fuzzfarm.harness.failures.fingerprint_line import Parts
from fuzzfarm.harness.failures.frames import Sieve
from fuzzfarm.harness.failures.origin import origin, resolved
from fuzzfarm.harness.output import failing_cases
from fuzzfarm.harness.output.crash_description import preview
from fuzzfarm.targets.toolkit import input_sequences, notes
from fuzzfarm.targets.toolkit.wire import dialogs

URGENCY: Final = (
    "regressed",
    "confirmed",
    "minimized",
    "new",
    "filed",
    "flaky",
    "accepted",
    "allowed",
    "fixed",
)
"""The crash states, from most to least urgent."""
_OPEN: Final = ("confirmed", "minimized", "new", "filed")
"""The states among which severity decides the order."""
MOST_STEPS: Final = 60
MOST_REPORTS: Final = 8
LITERAL_BYTES: Final = 600
"""Size in bytes of the largest input that the suggested test includes as a literal."""
_COMPARED: Final = re.compile(r"\n  (expected|actual): +(.*)")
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


class Bug:
    """A crash as the report shows it.

    `accepted` is the reason why the crash was accepted, if it was. `option` is appended to the
    commands that the report suggests.
    """

    def __init__(self, crash: Crash, accepted: str | None, option: str, summary: str = "") -> None:
        self.crash, self.example = crash, crash.example
        self.accepted, self.option = accepted, option
        self.summary = summary
        """The check's own description of what it tests, or empty if the check is unknown."""
        self.notes = notes.split(self.example.failure.text)[0]
        """The `label: value` lines in which the check recorded what it sent and received."""
        self.state = crash.state if accepted is None or crash.state == "fixed" else "accepted"
        self.rank = URGENCY.index(_OPEN[0] if self.state in _OPEN else self.state)
        self.call = blamed(self.example.failure, self.example.own)
        self.evidence = self.example.failure.evidence
        """The schedule, the operations and the logs of a real cluster."""
        head, _, rest = self.example.failure.text.partition("\n\n")
        is_case = rest and head.startswith(("Failing test case", "Falsifying example", "state = "))
        self.program = head.splitlines() if is_case else []
        """The lines of the failing Hypothesis test case, if the failure has one."""
        self.cases = failing_cases.of_crash(crash)
        """The examples of a suite's crash."""
        self.has_choices = failing_cases.has_choices(crash)

    @property
    def reports(self) -> list[str]:
        """The bug report of each example. After the first few, they share a list."""
        reports = [failing_cases.lines(case) for case in self.cases[:MOST_REPORTS]]
        reports.append(failing_cases.further_lines(self.cases[MOST_REPORTS:]))
        return ["\n".join(lines) for lines in reports if lines]

    @property
    def title(self) -> tuple[str, str]:
        """The title in two parts: what failed, and the details of this occurrence."""
        whole, about = self.crash.title, self.example.failure.about
        if self.crash.kind == "oracle" and not whole.startswith(about):
            return whole, ""  # the key does not show where this violation's wording ends
        at = whole.find(": ", len(about))
        return (whole, "") if at < 0 else (whole[:at], whole[at:])

    @property
    def message(self) -> str:
        """The failure's message without the values in `compared`."""
        message = self.example.failure.message
        return _COMPARED.sub("", message) if self.compared else message

    @property
    def compared(self) -> list[tuple[str, str]]:
        """The `expected` and `actual` values of a violation, each with its label."""
        failure = self.example.failure
        return _COMPARED.findall(failure.message) if failure.kind == "oracle" else []

    @property
    def input(self) -> str:
        """A one-line preview of the smallest input."""
        if self.cases:
            return failing_cases.one_line(self.cases[0]).split("::", 1)[-1]
        if steps := [line for line in self.program if line.startswith("state.")]:
            return " → ".join(
                line[6:].partition("(")[0] for line in steps[:12] if "teardown" not in line
            )
        if self.program:
            return " ".join(line.strip() for line in self.program[1:-1] or self.program)
        if self.evidence is not None:
            schedule = self.evidence.schedule
            return " → ".join(line.partition(" ")[2] for line in schedule[1:-1]) or "no faults"
        if self.dialog:
            return " → ".join(preview(message.data) for message in self.dialog[:3])
        if self.notes:  # the input only stands for what the subject received
            return self.notes[0]
        return preview(input_sequences.split(self.crash.data)[-1], self.crash.target)

    @property
    def literal(self) -> str:
        """The input as a Python literal, or an empty string if it is too long."""
        return repr(self.crash.data) if len(self.crash.data) <= LITERAL_BYTES else ""

    @property
    def parts(self) -> Parts:
        """The parts of the failure that, with the target and the package, determine the crash
        ID."""
        return parts(self.example.failure, self.example.own)

    @property
    def calls(self) -> list[Frame]:
        """The innermost stack frames in the subject's own code, from the original exception.

        Without such frames, as for most violations, it is the frame that raised the exception.
        """
        failure = resolved(self.example.failure)
        if not self.call:
            return [*failure.frames[-1:]]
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
        for line in self.program:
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


def place(call: Frame) -> str:
    """Return a frame's location as `file:line`, without machine-specific parent folders."""
    folders = call.file.replace("\\", "/").split("/")
    depth = call.module.count(".") + 1 + (folders[-1] == "__init__.py")
    return f"{'/'.join(folders[-depth:]) or call.module}:{call.line}"
