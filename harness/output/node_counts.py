"""The nodes of a distributed run, as the console and the reports describe them."""

from __future__ import annotations

from typing import Final

from fuzzfarm.harness.events.events import NodeJoined, NodeLeftOut, NodeLost
from fuzzfarm.harness.output.wording import counted

JOINS_SHOWN: Final = 10
"""The number of nodes whose arrival is printed. Further ones are only counted."""
NAMES_SHOWN: Final = 3


def line_of(event: NodeJoined | NodeLeftOut | NodeLost) -> str:
    """Return the line that describes an event."""
    if isinstance(event, NodeJoined):
        cores, jobs = counted(event.cores, "core"), counted(event.jobs, "job")
        return f"node {event.node} joined with {cores}, and can run {jobs}"
    what = "was lost" if isinstance(event, NodeLost) else "is left out"
    return f"node {event.node} {what}: {event.reason}"


class NodeCounts:
    """The nodes that have joined a run, were lost or were left out, by name."""

    def __init__(self) -> None:
        self._cores: dict[str, int] = {}
        self._absent: set[str] = set()
        self._lost: set[str] = set()
        self._left_out: set[str] = set()

    @property
    def has_begun(self) -> bool:
        """Whether any node has joined."""
        return bool(self._cores)

    def note(self, event: NodeJoined | NodeLeftOut | NodeLost) -> str:
        """Record an event, and return the line to print for it, which may be empty."""
        if isinstance(event, NodeJoined):
            is_shown = len(self._cores) < JOINS_SHOWN or event.node in self._absent
            self._cores[event.node] = event.cores
            self._absent.discard(event.node)
            self._left_out.discard(event.node)
            return line_of(event) if is_shown else ""
        self._absent.add(event.node)
        (self._lost if isinstance(event, NodeLost) else self._left_out).add(event.node)
        return line_of(event)

    def working(self) -> str:
        """Return the number of nodes that are working, as text."""
        absent = sum(name in self._cores for name in tuple(self._absent))  # another thread draws
        return counted(len(self._cores) - absent, "node")

    def summary(self) -> str:
        """Return the line of the run's summary."""
        cores = counted(sum(self._cores.values()), "core")
        parts = [f"{counted(len(self._cores), 'node')} with {cores} took part"]
        back = self._lost - self._absent
        groups = {"lost": self._lost - back, "lost and back": back, "left out": self._left_out}
        for what, names in groups.items():
            shown = ", ".join(sorted(names)[:NAMES_SHOWN])
            more = f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else ""
            parts += [f"{what}: {shown}{more}"] if names else []
        return "; ".join(parts)
