"""The evidence of a cluster's failed trial, as data and as the lines that reports show."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple

SCHEDULE: Final = "Fault schedule:"
OPERATIONS: Final = "Operations that contradict each other:"
TIMELINE: Final = "Timeline:"
SHOWN_LOG_LINES: Final = 3
SHOWN_LOGS: Final = 6
SHOWN_EVENTS: Final = 20
SHOWN_COLUMNS: Final = 200


class Moment(NamedTuple):
    """An event in a cluster, or the operation of a client."""

    time_s: float
    text: str
    nodes: tuple[str, ...] = ()
    ended_s: float = 0.0
    """The time at which an operation ended."""


@dataclasses.dataclass(frozen=True, slots=True)
class Evidence:
    """The facts that explain a failed trial. An error carries them in its attribute `evidence`."""

    schedule: tuple[str, ...]
    operations: tuple[Moment, ...] = ()
    timeline: tuple[Moment, ...] = ()
    logs: tuple[tuple[str, str], ...] = ()
    """The name and the end of each log. A name contains that of the node."""

    def attach(self, error: BaseException) -> None:
        """Add the evidence to an error, and to the end of the error's traceback."""
        vars(error)["evidence"] = self
        error.add_note("\n".join(self.lines()))

    def sections(self) -> dict[str, list[str]]:
        """Return the lines below each heading. Empty sections are left out."""
        operations = [
            f"{it.time_s:7.3f} to {it.ended_s:7.3f} s  {it.text}" for it in self.operations
        ]
        events = [
            _event(it) + (f"  [{' '.join(it.nodes)}]" if it.nodes else "") for it in self.timeline
        ]
        parts = {SCHEDULE: [*self.schedule], OPERATIONS: operations, TIMELINE: events}
        parts |= {f"Log of {name}:": log.splitlines() for name, log in self.logs}
        return {heading: lines for heading, lines in parts.items() if lines}

    def lines(self) -> list[str]:
        """Return all sections, with indented lines below each heading."""
        return _lines(self.sections())

    def brief(self) -> list[str]:
        """Return the lines for the console, with only the end of the timeline and of each log."""
        shown = dataclasses.replace(self, logs=()).sections()
        shown[TIMELINE] = [_event(it) for it in self.timeline[-SHOWN_EVENTS:]]
        involved = {node for it in self.operations for node in it.nodes}
        logs = sorted(self.logs, key=lambda it: involved.isdisjoint(it[0].split()))
        for name, log in logs[:SHOWN_LOGS]:
            shown[f"End of the log of {name}:"] = log.splitlines()[-SHOWN_LOG_LINES:]
        return [_cut(line) for line in _lines(shown)]

    def moments(self) -> list[Moment]:
        """Return the events and the operations in the order of time."""
        return sorted((*self.timeline, *self.operations), key=lambda it: it.time_s)

    def with_texts(self, change: Callable[[str], str]) -> Evidence:
        """Return the evidence with a function applied to each text, for example to mask secrets."""
        return Evidence(
            tuple(map(change, self.schedule)),
            tuple(it._replace(text=change(it.text)) for it in self.operations),
            tuple(it._replace(text=change(it.text)) for it in self.timeline),
            tuple((change(name), change(log)) for name, log in self.logs),
        )

    def to_record(self) -> dict[str, Any]:
        """Convert the evidence to plain values for JSON."""
        return {
            "schedule": self.schedule,
            "operations": [it._asdict() for it in self.operations],
            "timeline": [it._asdict() for it in self.timeline],
            "logs": [[*log] for log in self.logs],
        }


def from_record(record: Mapping[str, Any]) -> Evidence:
    """Convert the result of `to_record` back. Raise KeyError, TypeError or ValueError."""
    return Evidence(
        tuple(map(str, record["schedule"])),
        tuple(map(_moment, record["operations"])),
        tuple(map(_moment, record["timeline"])),
        tuple((str(name), str(log)) for name, log in record["logs"]),
    )


def _moment(record: Mapping[str, Any]) -> Moment:
    nodes = tuple(map(str, record["nodes"]))
    return Moment(float(record["time_s"]), str(record["text"]), nodes, float(record["ended_s"]))


def _event(it: Moment) -> str:
    return f"{it.time_s:6.2f} s  {it.text}"


def _lines(parts: Mapping[str, Sequence[str]]) -> list[str]:
    sections = (
        (heading, *(f"  {it}" for it in lines)) for heading, lines in parts.items() if lines
    )
    return [line for section in sections for line in section]


def _cut(line: str) -> str:
    """Shorten a line, and replace the control characters that a node may have logged."""
    line = "".join(it if it.isprintable() else " " for it in re.sub(r"\x1b\[[\d;]*m", "", line))
    return line if len(line) <= SHOWN_COLUMNS else f"{line[: SHOWN_COLUMNS - 1]}…"
