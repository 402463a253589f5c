"""The record that presents a finding. Every output only lays it out."""

from __future__ import annotations

import dataclasses
import enum

from fuzzfarm.harness.engines.reproducers import Reproducer


class Certainty(enum.StrEnum):
    """The degree to which a failure shows a bug."""

    FAILED = "failed"
    """A check that somebody wrote has failed, or the code has crashed."""
    LIKELY = "likely"
    """fuzzfarm has guessed what is right, and has evidence for its guess."""
    DISPUTED = "disputed"
    """A released package disagrees with an oracle, and either may be wrong."""
    POSSIBLE = "possible"


@dataclasses.dataclass(frozen=True, slots=True)
class Location:
    """A source line, with a path that is the same on every machine."""

    file: str
    line: int
    """The line number, or 0 if it is unknown."""
    module: str = ""
    function: str = ""
    code: str = ""
    is_check: bool = False
    """Whether it is in the check that saw the failure, because no code under test has raised it."""
    is_built_in: bool = False
    """Whether that check is part of fuzzfarm."""
    part: str = ""
    """The evidence for the line of a wrong answer, which is a value of `source_lines.Part`."""

    def __str__(self) -> str:
        return f"{self.file}:{self.line}" if self.line > 0 else self.file


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """One example of a crash. Its texts are masked and printable, and each has one line."""

    crash: str = ""
    kind: str
    title: str
    observed: tuple[str, ...] = ()
    """The error with its whole message. That of a violation ends with the compared values."""
    causes: tuple[str, ...] = ()
    """The titles of the errors in an exception group."""
    function: str = ""
    """The dotted name of the code that a built-in target has called."""
    headline: str = ""
    """A short form of the title for a list: the code, the symptom and the condition."""
    condition: str = ""
    """The end of the headline that states what the input needs, such as `, given a null`."""
    expected: str = ""
    """The right outcome of the reproducer's last call."""
    reason: str = ""
    """The broken rule, with its source."""

    location: Location | None = None
    changed: Location | None = None
    """A line of the gate's change that the calls of a built-in target execute."""
    suspects: tuple[str, ...] = ()
    """The suspected lines of a library, indented below the evidence for them."""
    fuzzed: str = ""
    """The selection that has failed, as users write it."""
    package: str = ""
    """The name and the latest failing version of the package, if it has versions."""

    reproducer: Reproducer
    earlier: tuple[str, ...] = ()
    """The inputs that must run before the reproducer, in the same process."""
    history: tuple[str, ...] = ()
    """The operations, the timeline and the ends of the logs of a cluster."""

    certainty: Certainty = Certainty.FAILED
    verdict: str = ""
    """The sentence that explains the certainty."""
    remarks: tuple[str, ...] = ()
    """The cautions for the reader, such as that one ID may stand for several bugs."""

    command: str = ""
    """The next command: the replay of the crash, or `triage show` for a further example."""
