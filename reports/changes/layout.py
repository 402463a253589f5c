"""Puts the changes of a night into words, and lays them out as plain text or Markdown."""

from __future__ import annotations

import dataclasses
import shlex
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.output import fitting, trends
from fuzzfarm.harness.output.job_names import full_name
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.reports.changes.nights import Night
from fuzzfarm.reports.changes.records import BugChange, ChangeKind, JobTrend, NightChanges
from fuzzfarm.targets.discovery.own_code import named_in, short_form, with_short_names
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.triage.markup import code, inline
from fuzzfarm.triage.text import moment, safe

MOST_LINES: Final = 8
"""The number of changes of one kind that get a line each."""
MOST_NAMES: Final = 3
MOST_CHARACTERS: Final = 200
_NOUNS: Final = {
    ChangeKind.NEW: ("new crash", "new crashes"),
    ChangeKind.PRIVATE: ("new private crash", "new private crashes"),
    ChangeKind.RETURNED: ("regressed crash", "regressed crashes"),
    ChangeKind.POSSIBLE: ("new possible bug", "new possible bugs"),
    ChangeKind.FLAKY: ("new flaky crash", "new flaky crashes"),
    ChangeKind.FIXED: ("fixed crash", "fixed crashes"),
}
STOP_REASONS: Final[dict[str, str]] = {
    StopReason.BUDGET: "time budget used up",
    StopReason.EXECUTIONS: "execution limit reached",
    StopReason.REPLAYED: "all inputs replayed",
    StopReason.PLATEAU: "nothing new was found for a while",
    StopReason.NOTHING_LEFT: "no job could run any further",
}
"""The words for the reasons whose names do not explain themselves."""


@dataclasses.dataclass(frozen=True, slots=True)
class ChangeLine:
    """One change in words. Its texts are untrusted."""

    kind: ChangeKind
    text: str
    job: str = ""
    crash: str = ""
    remark: str = ""
    command: str = ""


def scope(night: Night) -> str:
    """Return the words for the runs that the changes cover."""
    runs = f"{len(night.runs):,} runs since" if len(night.runs) > 1 else "run of"
    return f"in the {runs} {moment(night.start_s)}"


def headline(changes: NightChanges) -> str:
    """Return one line that counts the changes, the open crashes and the new branches."""
    news = [text for kind in ChangeKind if (text := _count_of(changes, kind))]
    totals = [_crashes(changes.open_crashes, changes.open_bugs, "open crash", "open crashes")]
    if changes.private_crashes:
        totals.append(counted(changes.private_crashes, "private crash", "es"))
    if changes.new_edges is not None:
        has_first_runs = any(job.edges and job.new_edges is None for job in changes.trends)
        jobs = " in the jobs that had run before" if has_first_runs else ""
        totals.append(counted(changes.new_edges, "new branch", "es") + jobs)
    # A known crash can fail a run, and so can one that this report must not show.
    failed = sum(bool(run.finished and run.finished.exit_code) for run in changes.night.runs)
    if failed and not news:
        news = [f"No change to show, but {counted(failed, 'run')} failed"]
    return f"{', '.join(news) or 'Nothing changed'}; {', '.join(totals)}."


def _count_of(changes: NightChanges, kind: ChangeKind) -> str:
    """Return the number of changes of one kind with its noun, or "" if there is none."""
    if kind == ChangeKind.COLLAPSED and changes.collapsed:
        return f"{counted(len(changes.collapsed), 'job')} lost coverage or speed"
    if kind == ChangeKind.NOT_TESTED and changes.not_tested:
        noun = "job" if changes.lacks_only_jobs else "item"
        return f"{counted(len(changes.not_tested), noun)} not tested"
    groups = changes.of_kind(kind)
    if not groups:
        return ""
    count = sum(len(group.crashes) for group in groups)
    if kind == ChangeKind.JOINED:
        return f"{counted(count, 'new crash', 'es')} in {counted(len(groups), 'known group')}"
    return _crashes(count, len(groups), *_NOUNS[kind])


def _crashes(count: int, groups: int, singular: str, plural: str) -> str:
    """Return a number of crashes, and that of their groups if it differs."""
    text = f"{count:,} {singular if count == 1 else plural}"
    return text if count == groups else f"{text} in {counted(groups, 'group')}"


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
        remark = f"{counted(len(bug.crashes), 'new crash', 'es')} in the group of {bug.known}"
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
