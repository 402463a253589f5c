"""A crash as a page shows it: a row, and all that its fold has. Pure."""

from __future__ import annotations

import dataclasses
import functools
import re
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.failure import Frame
from fuzzfarm.harness.failures.fingerprint import Parts, blamed, parts
from fuzzfarm.harness.failures.frames import Sieve
from fuzzfarm.harness.failures.origin import origin, resolved
from fuzzfarm.harness.runs.crash_description import preview
from fuzzfarm.targets.toolkit import input_sequences
from fuzzfarm.targets.toolkit.wire import dialogs

URGENCY: Final = (
    "regressed",
    "confirmed",
    "minimized",
    "new",
    "filed",
    "flaky",
    "accepted",
    "fixed",
)
"""States in the order in which people should look at them."""
MOST_STEPS: Final = 60
LITERAL_BYTES: Final = 600
"""Size of the longest input that is written into a test."""
_MARK: Final = re.compile(r"# at (\d[\d.]{0,15}) s: (.{1,20})")


@dataclasses.dataclass(frozen=True, slots=True)
class Moment:
    """A step of a cluster: its virtual time in seconds, and the nodes that it names."""

    step: str
    time: str
    nodes: list[str]


class Bug:
    """A crash. `accepted` says why it is tolerated; `option` ends its commands."""

    def __init__(self, crash: Crash, accepted: str | None, option: str) -> None:
        self.crash, self.example = crash, crash.example
        self.accepted, self.option = accepted, option
        self.state = crash.state if accepted is None or crash.state == "fixed" else "accepted"
        self.rank = URGENCY.index(self.state)
        self.call = blamed(self.example.failure, self.example.own)
        head, _, rest = self.example.failure.text.partition("\n\n")
        is_case = rest and head.startswith(("Failing test case", "Falsifying example", "state = "))
        self.program = head.splitlines() if is_case else []
        """Lines of what a test case of Hypothesis does."""

    @property
    def title(self) -> tuple[str, str]:
        """What failed, and the values that its message has."""
        whole, about = self.crash.title, self.example.failure.about
        at = whole.find(": ", len(about))
        return (whole, "") if at < 0 else (whole[:at], whole[at:])

    @property
    def input(self) -> str:
        """The smallest input in one line."""
        if steps := [line for line in self.program if line.startswith("state.")]:
            return " → ".join(
                line[6:].partition("(")[0] for line in steps[:12] if "teardown" not in line
            )
        if self.program:
            return " ".join(line.strip() for line in self.program[1:-1] or self.program)
        if self.dialog:
            return " → ".join(preview(message.data) for message in self.dialog[:3])
        return preview(input_sequences.split(self.crash.data)[-1])

    @property
    def literal(self) -> str:
        """The input as Python writes it; empty when it is long."""
        return repr(self.crash.data) if len(self.crash.data) <= LITERAL_BYTES else ""

    @property
    def parts(self) -> Parts:
        """What its id is made of, beside target and package."""
        return parts(self.example.failure, self.example.own)

    @property
    def calls(self) -> list[Frame]:
        """The innermost calls of the subject's own code, where the failure began."""
        failure = resolved(self.example.failure)
        sieve = Sieve(failure, self.example.own)
        return [*sieve.names(origin(failure, sieve).frames)[-4:]] if self.call else []

    @functools.cached_property
    def dialog(self) -> dialogs.Dialog:
        """The last messages, if its input is a dialog with a server."""
        try:
            return dialogs.read(self.crash.data)[-MOST_STEPS:]
        except ValueError:
            return ()

    @functools.cached_property
    def timeline(self) -> list[Moment]:
        """The last steps, if its program has the marks of `targets.toolkit.world.marks`."""
        found: list[Moment] = []
        marks: list[re.Match[str]] = []
        for line in self.program:
            if mark := _MARK.fullmatch(line):
                marks.append(mark)
            elif line.startswith("state."):  # Hypothesis tells a step once it has run
                found.append(
                    Moment(line[6:], marks[0][1] if marks else "", [it[2] for it in marks])
                )
                marks = []
        return found[-MOST_STEPS:] if any(moment.nodes for moment in found) else []

    @property
    def nodes(self) -> list[str]:
        """The lanes of its timeline."""
        return sorted({node for moment in self.timeline for node in moment.nodes})[:10]


def place(call: Frame) -> str:
    """File and line of a call, the same on every machine."""
    folders = call.file.replace("\\", "/").split("/")
    depth = call.module.count(".") + 1 + (folders[-1] == "__init__.py")
    return f"{'/'.join(folders[-depth:]) or call.module}:{call.line}"
