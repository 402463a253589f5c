"""Puts the changes of a night into words, and lays them out as plain text or Markdown."""

from __future__ import annotations

import dataclasses
import shlex
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.output import fitting, trends
from fuzzfarm.harness.output.job_names import full_name
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.reports.changes.records import BugChange, ChangeKind, JobTrend, NightChanges
from fuzzfarm.targets.discovery.own_code import named_in, short_form, with_short_names
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.triage.markup import code, inline
from fuzzfarm.triage.text import safe

MOST_LINES: Final = 8
"""The number of changes of one kind that get a line each."""
MOST_NAMES: Final = 3
MOST_CHARACTERS: Final = 200
_NOUNS: Final = {
    ChangeKind.NEW: ("new bug", "new bugs"),
    ChangeKind.PRIVATE: ("new private crash", "new private crashes"),
    ChangeKind.RETURNED: ("bug returned", "bugs returned"),
    ChangeKind.COLLAPSED: ("job collapsed", "jobs collapsed"),
    ChangeKind.NOT_TESTED: ("job not tested", "jobs not tested"),
    ChangeKind.JOINED: ("known bug with a new crash", "known bugs with new crashes"),
    ChangeKind.POSSIBLE: ("new possible bug", "new possible bugs"),
    ChangeKind.FLAKY: ("new flaky failure", "new flaky failures"),
    ChangeKind.FIXED: ("bug fixed", "bugs fixed"),
}


@dataclasses.dataclass(frozen=True, slots=True)
class ChangeLine:
    """One change in words. Its texts are untrusted."""

    kind: ChangeKind
    text: str
    job: str = ""
    crash: str = ""
    remark: str = ""
    command: str = ""


def headline(changes: NightChanges) -> str:
    """Return one line that counts the changes, the open bugs and the new branches."""
    counts = {kind: len(changes.of_kind(kind)) for kind in ChangeKind}
    counts |= {
        ChangeKind.COLLAPSED: len(changes.collapsed),
        ChangeKind.NOT_TESTED: len(changes.not_tested),
    }
    news = [_count_of(changes, kind, count) for kind, count in counts.items() if count]
    totals = [counted(changes.open_bugs, "open bug")]
    if changes.private_crashes:
        totals.append(counted(changes.private_crashes, "private crash", "es"))
    if changes.new_edges is not None:
        totals.append(counted(changes.new_edges, "new branch", "es"))
    # A known crash can fail a run, and so can one that this report must not show.
    failed = sum(bool(run.finished and run.finished.exit_code) for run in changes.night.runs)
    if failed and not news:
        news = [f"No change to show, but {counted(failed, 'run')} failed"]
    return f"{', '.join(news) or 'Nothing changed'}; {', '.join(totals)}."


def _count_of(changes: NightChanges, kind: ChangeKind, count: int) -> str:
    """Return a number of changes with the noun for what it counts."""
    if kind == ChangeKind.NOT_TESTED and not changes.lacks_only_jobs:
        return f"{counted(count, 'item')} not tested"
    singular, plural = _NOUNS[kind]
    return f"{count:,} {plural if count > 1 else singular}"


def lines(changes: NightChanges, home_option: str = "") -> Iterator[ChangeLine]:
    """Yield the most urgent changes of each kind. `home_option` is appended to commands."""
    every = [*map(_of_bug, changes.bugs), *_not_tested(changes)]
    every += (of_collapse(job, home_option) for job in changes.collapsed)
    for kind in ChangeKind:
        alike = [line for line in every if line.kind == kind]
        yield from alike[:MOST_LINES]
        if len(alike) > MOST_LINES:
            yield ChangeLine(kind, f"and {len(alike) - MOST_LINES:,} more")


def of_collapse(job: JobTrend, home_option: str = "") -> ChangeLine:
    """Return the line of a job that has collapsed."""
    return ChangeLine(
        ChangeKind.COLLAPSED,
        trends.collapse(job.trend, job.edges),
        full_name(job.job),
        remark=trends.collapse_advice(job.trend),
        command=coverage_command(job.job, home_option) if job.trend["lost_coverage"] else "",
    )


def coverage_command(job: str, home_option: str) -> str:
    """Return the command that lists the conditions which block a job's search.

    Unlike `command_form`, it does not examine the project, which a report may not have.
    """
    short = short_form(job)
    words = short.split(" ") if named_in(job)[1] else [short]
    selection = short if shlex.join(words) == short else shlex.quote(job)
    return f"fuzz coverage {selection}{home_option}"


def _of_bug(bug: BugChange) -> ChangeLine:
    remark = ""
    if bug.kind == ChangeKind.JOINED:
        remark = f"{counted(len(bug.crashes), 'new crash', 'es')} of the known bug {bug.known}"
    elif len(bug.crashes) > 1:
        remark = f"a group of {len(bug.crashes):,} crashes"
    return ChangeLine(bug.kind, _cut(bug.title), full_name(bug.job), bug.crashes[0], remark)


def _not_tested(changes: NightChanges) -> Iterator[ChangeLine]:
    by_reason: dict[str, list[str]] = {}
    for name, reason in changes.not_tested.items():
        by_reason.setdefault(reason, []).append(name)
    for reason, names in by_reason.items():
        more = f" and {len(names) - MOST_NAMES:,} more" if len(names) > MOST_NAMES else ""
        jobs = ", ".join(names[:MOST_NAMES]) + more
        yield ChangeLine(ChangeKind.NOT_TESTED, _cut(with_short_names(reason)), jobs)


def _cut(untrusted: str) -> str:
    # Masking comes first, because a secret that is cut would not be recognized.
    return fitting.cut(published(untrusted), MOST_CHARACTERS)


def sentence(line: ChangeLine) -> str:
    """Return a line as plain text."""
    subject = " in ".join(filter(None, (line.crash, line.job)))
    advice = ": ".join(filter(None, (line.remark, line.command)))
    fact = ": ".join(filter(None, (line.kind, subject, line.text)))
    return safe("; ".join(filter(None, (fact, advice))))


def text(changes: NightChanges, home_option: str = "") -> str:
    """Return the changes as plain text."""
    details = (f"  {sentence(line)}" for line in lines(changes, home_option))
    return "\n".join([headline(changes), *details])


def markdown(changes: NightChanges, home_option: str = "") -> str:
    """Return the changes as Markdown."""
    items = []
    for line in lines(changes, home_option):
        subject = " in ".join(map(code, filter(None, (line.crash, line.job))))
        # Inside code, GitHub makes no link of a number or a name in a subject's message.
        is_quoted = line.job and line.kind not in (ChangeKind.COLLAPSED, ChangeKind.PRIVATE)
        fact = ": ".join(filter(None, (subject, (code if is_quoted else inline)(line.text))))
        remark = f"; {inline(line.remark)}" if line.remark else ""
        command = f": {code(line.command)}" if line.command else ""
        items.append(f"- **{line.kind.capitalize()}:** {fact}{remark}{command}")
    return "\n".join([f"**{headline(changes)}**", "", *items]).rstrip()
