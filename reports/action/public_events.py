"""Derives the event log that a public repository may show from the complete one.

Each kind of event must be listed here to be shown with free text, so a new kind cannot leak a
private crash by default.
"""

from __future__ import annotations

import contextlib
import dataclasses
import pathlib
import re
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.events import events
from fuzzfarm.harness.events.events import Envelope, Event
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.toolkit.features import Holding

TITLE: Final = "private crash"
WITHHELD: Final = "withheld, because it may describe a private crash"
LIVE: Final = (
    events.RunStarted,
    events.Compared,
    events.TargetChosen,
    events.JobStarted,
    events.JobReady,
    events.Progress,
)
"""The events that do not depend on any single input, and so may be shown during the run."""
_CLUSTER_OPTION: Final = re.compile(r"(--distribute[ =])('[^']*'|[^\s']+)")


@dataclasses.dataclass(frozen=True, slots=True)
class PublicLog:
    """The events of a run that may be published."""

    entries: tuple[Envelope, ...]
    private: dict[str, str]
    """The job that found each private crash, by crash ID."""
    affected: frozenset[str]
    """The checks, as `TARGET:CHECK`, whose messages and new inputs must not be published."""

    def text(self) -> bytes:
        """Return the content of the event log file."""
        return "".join(f"{events.to_json(entry)}\n" for entry in self.entries).encode()


def read(path: pathlib.Path) -> list[Envelope]:
    """Return the events in a log, without the lines that cannot be parsed."""
    entries = []
    for line in path.read_text(encoding="utf-8", errors="replace").split("\n"):
        with contextlib.suppress(ValueError):
            entries.append(events.from_json(line))
    return entries


def check_of(job: str) -> str:
    """Return the `TARGET:CHECK` of a job's name or a selection."""
    return job.partition("@")[0]


def screen(entries: Sequence[Envelope], public: Collection[str]) -> PublicLog:
    """Return the log with only the ID and state of each crash whose ID is not in `public`."""
    private = {
        entry.event.crash: entry.job or ""
        for entry in entries
        if isinstance(entry.event, events.CrashFound) and entry.event.crash not in public
    }
    # A run that was killed has not classified its last failures.
    is_finished = any(isinstance(entry.event, events.RunFinished) for entry in entries)
    affected = frozenset(
        check_of(entry.job or "")
        for entry in entries
        if not is_finished
        or (isinstance(entry.event, events.CrashFound) and entry.event.crash in private)
    )

    def is_affected(job: str | None) -> bool:
        return check_of(job) in affected if job else bool(affected)

    return PublicLog(tuple(_screened(entries, public, is_affected)), private, affected)


def _screened(
    entries: Sequence[Envelope], public: Collection[str], is_affected: Callable[[str | None], bool]
) -> Iterator[Envelope]:
    near_private = {
        entry.event.crash
        for entry in entries
        if isinstance(entry.event, events.CrashFound) and is_affected(entry.job)
    }
    for entry in _without_hosts(entries):
        event: Event | None = entry.event
        if isinstance(event, events.CrashesGrouped):
            event = _public_part(event, public, near_private)
        elif isinstance(event, events.CrashFound) and event.crash not in public:
            event = event._replace(kind=events.PRIVATE, title=TITLE, size_bytes=0, evidence="")
            if event.doubt:  # it may name a function or quote a number
                event = event._replace(doubt="of a reason that is not published")
        elif isinstance(event, events.CrashTold) and event.crash not in public:
            event = None
        elif isinstance(event, events.ContractChecked):
            event = _without_counterexamples(event)
        elif is_affected(entry.job):
            event = _without_text(entry.event)
        if event is not None:
            yield entry._replace(event=event)


def _without_counterexamples(contract: events.ContractChecked) -> events.ContractChecked:
    """Return an event without its counterexamples, which may show a traversal or a leak."""
    results = [result.copy() for result in contract.features]
    for result in results:
        if result["verdict"] == Holding.DIFFERS:
            result["detail"] = "a local run shows the counterexample"
    if contract.other_results and contract.is_private:
        contract = contract._replace(other_results=("a local run shows the call",))
    return contract._replace(features=tuple(results))


def _public_part(
    group: events.CrashesGrouped, public: Collection[str], near_private: Collection[str]
) -> events.CrashesGrouped | None:
    """Return a group without its private members, or None if it has no others.

    The evidence is dropped if a private crash may have shaped it, even one outside the group.
    """
    members = tuple(crash for crash in group.crashes if crash in public)
    if members == group.crashes and not any(crash in near_private for crash in members):
        return group
    return events.CrashesGrouped(members) if members else None


def _without_hosts(entries: Sequence[Envelope]) -> Iterator[Envelope]:
    """Yield the entries without the names and addresses of a distributed run's machines."""
    is_distributed = False
    for entry in entries:
        match entry.event:
            case events.RunStarted(distributed=True, command=command) as started:
                is_distributed = True
                shown = _CLUSTER_OPTION.sub(r"\1ADDRESS", command)
                yield entry._replace(event=started._replace(command=shown))
            case events.NodeJoined() | events.NodeLeftOut() | events.NodeLost():
                pass
            case events.Noticed(message=message) if is_distributed:
                if entry.job is not None and not message.startswith("node "):
                    yield entry
            case _:
                yield entry


def _without_text(event: Event) -> Event | None:
    """Return an event without any text that an input may have shaped, or None to drop it."""
    match event:
        case events.CrashFound() | events.RunFinished():
            return event
        case events.CrashTold():
            findings = (dataclasses.replace(finding, earlier=()) for finding in event.findings)
            return event._replace(behind=(), findings=tuple(findings))
        case events.SuiteTestFinished(failures=failures, note=note):
            numbered = tuple(f"failure {at}" for at in range(1, len(failures) + 1))
            return event._replace(failures=numbered, note=note and f"its note is {WITHHELD}")
        case events.JobFinished():
            return event._replace(note="")
        case events.JobRefused():
            return event._replace(message=f"the reason is {WITHHELD}")
        case events.Accounted():
            return events.Accounted(tuple(_without_details(event.items)))
        case events.JobNotTested():
            return event._replace(cause=f"the reason is {WITHHELD}", fix="")
        case _:
            return event if isinstance(event, LIVE) else None


def _without_details(items: Sequence[Item]) -> Iterator[Item]:
    """Yield the items without their reasons. A line that never ran may point to a crash, too."""
    for item in items:
        if item["kind"] not in (Owed.STATEMENT, Owed.FINDING):
            yield {**item, "detail": f"the reason is {WITHHELD}"}
