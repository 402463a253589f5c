"""Writes the evidence of a failed trial as text for its crash, and reads it back for reports."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from fuzzfarm.targets.frontends.cluster.outcomes import Operation, Verdict
    from fuzzfarm.targets.frontends.cluster.schedules import Schedule

SCHEDULE: Final = "Fault schedule:"
OPERATIONS: Final = "Operations that contradict each other:"
TIMELINE: Final = "Timeline:"
LOG: Final = "Log of "
SHOWN_LOG_LINES: Final = 3
SHOWN_LOGS: Final = 6
SHOWN_EVENTS: Final = 20
SHOWN_COLUMNS: Final = 200
MOST_EVENTS: Final = 60
_MOMENT: Final = re.compile(r" *(-?[\d.]+) s  (.*?)(?:  \[([^]]*)\])?")


def written(
    schedule: Schedule, verdict: Verdict, operations: Sequence[Operation], log_characters: int
) -> str:
    """Return the evidence as sections of indented lines. The logs share `log_characters`."""
    moments = [(it.time_s, it.text, it.nodes) for it in verdict.timeline[-MOST_EVENTS:]]
    parts = {
        SCHEDULE: str(schedule).splitlines(),
        OPERATIONS: [_operation(it) for it in sorted(operations, key=lambda it: it.began_s)],
        TIMELINE: [
            f"{time_s:6.2f} s  {' '.join(text.split())}" + (f"  [{' '.join(on)}]" if on else "")
            for time_s, text, on in moments
        ],
    }
    for name, log in verdict.logs.items():
        end = log[-(log_characters // len(verdict.logs)) :]
        lines = end.splitlines()[end != log :]  # the first line of a cut log is incomplete
        parts[f"{LOG}{name}:"] = [line for line in lines if line.strip()]
    return "\n".join(_lines(parts))


def _operation(it: Operation) -> str:
    value = "nothing" if it.value is None else repr(it.value)
    what = f"writes {it.key} = {value}" if it.kind == "write" else f"reads {it.key} -> {value}"
    outcome = {"ok": ": acknowledged" * (it.kind == "write"), "unknown": ": outcome unknown"}
    return (
        f"{it.began_s:7.3f} to {it.ended_s:7.3f} s  client {it.client} on {it.node} {what}"
        f"{outcome.get(it.outcome, ': rejected')}"
    )


def sections(text: str) -> dict[str, list[str]]:
    """Return the lines of each section by heading, which is empty for any other failure's text."""
    _, heading, rest = text.rpartition(f"\n{SCHEDULE}\n  seed ")
    parts: dict[str, list[str]] = {}
    lines: list[str] = []
    for line in (heading + rest).strip().split("\n") if heading else ():
        if line.startswith("  "):
            lines.append(line[2:])
        else:
            lines = parts.setdefault(line, [])
    return parts


def brief(text: str) -> list[str]:
    """Return the evidence in a failure's text for the console, with only the end of each log."""
    parts = sections(text)
    shown = {heading: lines for heading, lines in parts.items() if not heading.startswith(LOG)}
    events = [_MOMENT.fullmatch(line) for line in shown.get(TIMELINE, ())[-SHOWN_EVENTS:]]
    shown[TIMELINE] = [f"{it[1]:>6} s  {it[2]}" for it in events if it]
    involved = {*" ".join(parts.get(OPERATIONS, ())).split()}
    logs = sorted(
        (it for it in parts if it.startswith(LOG)),
        key=lambda it: involved.isdisjoint(_node(it).split()),
    )
    for heading in logs[:SHOWN_LOGS]:
        shown[f"End of the log of {_node(heading)}:"] = parts[heading][-SHOWN_LOG_LINES:]
    return [_cut(line) for line in _lines(shown)]


def shortened(text: str) -> str:
    """Return a failure's text with brief evidence, and without the farm's own traceback."""
    if not (lines := brief(text)):
        return text
    head = text.rpartition(f"\n{SCHEDULE}\n")[0]
    head = head.partition("toolkit.oracles.Violation: ")[2] or head
    return "\n".join((head, *lines))


def moments(text: str) -> list[tuple[float, str, list[str]]]:
    """Return the time, the description and the nodes of each event and operation, in order."""
    parts = sections(text)
    events = filter(None, map(_MOMENT.fullmatch, parts.get(TIMELINE, ())))
    found = [(float(it[1]), it[2], (it[3] or "").split()) for it in events]
    for line in parts.get(OPERATIONS, ()):
        if it := re.fullmatch(r" *([\d.]+) to +[\d.]+ s  (client \S+ on (\S+) .*)", line):
            found.append((float(it[1]), it[2], [it[3]]))
    return sorted(found, key=lambda moment: moment[0])


def _node(heading: str) -> str:
    return heading.removeprefix(LOG).rstrip(":")


def _lines(parts: dict[str, list[str]]) -> Iterator[str]:
    for heading, lines in parts.items():
        if lines:
            yield heading
            yield from (f"  {line}" for line in lines)


def _cut(line: str) -> str:
    """Shorten a line, and replace the control characters that a node may have logged."""
    line = "".join(it if it.isprintable() else " " for it in re.sub(r"\x1b\[[\d;]*m", "", line))
    return line if len(line) <= SHOWN_COLUMNS else f"{line[: SHOWN_COLUMNS - 1]}…"
