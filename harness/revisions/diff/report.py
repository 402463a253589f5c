"""The report of `fuzz diff`, as lines of text."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.events.events import DifferenceFound, DiffFinished, Envelope, RunFinished
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.output import account_lines
from fuzzfarm.harness.output.console import Console
from fuzzfarm.harness.output.job_lines import shortcomings
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.revisions.diff import examples
from fuzzfarm.harness.revisions.diff.removals import REMOVED
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.support.escaping import for_terminal

IN_FULL = 10
LISTED = 8
"""The numbers of new groups that are shown with examples, and of the names in a list."""
LONGEST_LINE: Final = 400
_MARKS: Final = {"intended": "intended: an edited test expects it", "accepted": "accepted"}


class DiffConsole:
    """The event sink of `fuzz diff`. Progress goes to stderr, and the report to stdout."""

    def __init__(self, *, is_complete: bool, options: str) -> None:
        """`options` is appended to the commands that the report suggests."""
        self._progress = Console(summarizes=False)
        self._record = RunRecord()
        self._is_complete = is_complete
        self._options = options
        self._found: list[DifferenceFound] = []
        self._extent: DiffFinished | None = None

    def receive(self, envelope: Envelope) -> None:
        """Show one event."""
        event = envelope.event
        self._record.note(envelope.job or "", event)
        if getattr(event, "jobs", True):  # a run without jobs has no progress
            self._progress.receive(envelope)
        if isinstance(event, DifferenceFound):
            self._found.append(event)
        elif isinstance(event, DiffFinished):
            self._extent = event
        elif isinstance(event, RunFinished):
            text = ["interrupted before any comparison"]
            if self._extent is not None:
                items = self._record.items
                text = [*lines(self._found, self._extent, items, is_complete=self._is_complete)]
            text[-1:-1] = [*shortcomings(self._record), *self._advice()]
            sys.stdout.write("".join(f"{line}\n" for line in text))
            sys.stdout.flush()

    def _advice(self) -> Iterator[str]:
        if first := next((group for group in self._found if group.status == "new"), None):
            name = f"{first.difference}{self._options}"
            yield f"`fuzz diff --accept {name}` accepts a difference"
            if any(map(examples.has_test, first.examples)):
                yield f"`fuzz diff --export {name}` prints it as a test"


def lines(
    found: Sequence[DifferenceFound],
    extent: DiffFinished,
    items: Sequence[Item],
    *,
    is_complete: bool = False,
) -> Iterator[str]:
    """Yield the report. Its last line is the verdict."""
    for number, group in enumerate(found):
        is_short = number >= IN_FULL or group.status == "accepted"
        if group.direction != REMOVED and (is_complete or not is_short):
            yield from map(for_terminal, _group(group))
        else:
            mark = "" if group.status == "new" else f" ({group.status})"
            yield for_terminal(
                f"{group.difference}  {group.title}{mark}  {group.location}".rstrip()
            )
    if len(found) > IN_FULL and not is_complete:
        yield from ("--all shows the examples of these, too", "")
    if extent.hunks or extent.compared:
        yield from map(for_terminal, _extent(extent, None if is_complete else LISTED))
    if extent.compared or not all(item["tested"] for item in items):
        yield from map(for_terminal, account_lines.lines(items))
    for item in items:  # the account leaves these to the summary of a run
        if item["kind"] == Owed.JOB and not (item["tested"] or item["job"] or item["exit_code"]):
            yield for_terminal(f"  not compared: {item['name']}: {item['detail']}")
    yield verdict(found, extent, items)


def _group(group: DifferenceFound) -> Iterator[str]:
    mark = f" ({_MARKS[group.status]})" if group.status in _MARKS else ""
    yield f"{group.difference}  {group.title}{mark}"
    if group.location:
        yield f"  changed: {group.location}"
    if group.intended_part:
        yield (
            f"  this code also has an intended change ({group.intended_part}), "
            "but no edited test expects these results"
        )
    if group.doubt:
        yield f"  unusual input: {group.doubt}"
    if group.crash:
        yield f"  stored as {group.crash}"
    imported: set[str] = set()
    for example in group.examples:
        yield ""
        for line in example["code"]:
            if line in imported:
                continue
            if line.startswith(("from ", "import ")):
                imported.add(line)
            ellipsis = "…" if len(line) > LONGEST_LINE else ""
            yield f"    {line[:LONGEST_LINE]}{ellipsis}"
        yield f"    # before: {example['before']}"
        yield f"    # after:  {example['after']}"
    yield ""


def _extent(extent: DiffFinished, most: int | None) -> Iterator[str]:
    def some(names: Sequence[str]) -> str:
        text = ", ".join(name.partition(":")[2] for name in names[:most])
        if most and len(names) > most:
            text += f" and {len(names) - most} more"
        return text

    yield f"compared {counted(extent.compared, 'program')} with {extent.base}"
    if extent.callables:
        yield f"  calls that execute changed code: {some(extent.callables)}"
    left_out = (
        (extent.reworded, "program", "with an error that was only reworded"),
        (extent.unstable, "difference", "that did not repeat"),
        (extent.invalid, "difference", "for arguments that the call does not take"),
        (extent.unconfirmed, "possible difference", "that there was no time to examine"),
        (extent.uncompared, "program", "that the base did not answer"),
    )
    for count, noun, reason in left_out:
        if count:
            yield f"  not listed: {counted(count, noun)} {reason}"
    if extent.unreached:
        yield "  no input was seen to execute these changes:"
        yield from (f"    {location}" for location in extent.unreached[: most and 2 * most])
        if most and len(extent.unreached) > 2 * most:
            yield f"    and {len(extent.unreached) - 2 * most} more, which --all lists"


def verdict(found: Sequence[DifferenceFound], extent: DiffFinished, items: Sequence[Item]) -> str:
    """Return the last line of the report."""
    parts = [*filter(None, [account_lines.broken_modules(items)])]
    new = [group for group in found if group.status == "new"]
    if new:
        crashes = sum(group.is_crash for group in new)
        among = f" ({crashes} with a new crash or hang)" if crashes else ""
        parts.append(counted(len(new), "difference") + among)
    elif not parts:
        if any(item["exit_code"] for item in items):
            cause = "a job was not tested" if extent.compared else "no program ran on both versions"
            return f"no verdict: {cause}"
        if not (extent.compared or found):
            if extent.hunks or not all(item["tested"] for item in items):
                return "nothing was compared, because no change was found in what the packages use"
            return f"no difference: the code and the data files are those of {extent.base}"
        if extent.unconfirmed:
            parts.append("inconclusive")
        else:
            parts.append("no difference left" if found else "no difference")
    for status in _MARKS:
        if count := sum(group.status == status for group in found):
            parts.append(f"{count} {status}")
    if extent.unconfirmed and not new:
        parts.append(f"{counted(extent.unconfirmed, 'possible difference')} not examined")
    text = ", ".join(parts)
    if extent.statements:
        text += f"; reached {extent.reached:,} of {counted(extent.statements, 'changed statement')}"
    if extent.unreached and extent.reached == extent.statements:
        text += "; some changes were not reached"
    return text
