"""Formats a run as Markdown: what changed, its crashes, its jobs and any missing data."""

from __future__ import annotations

import datetime
from collections.abc import Iterator, Mapping, Sequence

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.events import (
    CrashesGrouped,
    CrashFound,
    JobFinished,
    Progress,
    RunStarted,
)
from fuzzfarm.harness.events.finding import Finding
from fuzzfarm.harness.output import account_lines, outlook, trends
from fuzzfarm.harness.output.findings import age_of, crash_counts, more_members
from fuzzfarm.harness.output.job_names import full_name
from fuzzfarm.harness.output.presentation import layout, presenting
from fuzzfarm.harness.output.wording import counted, kind_name
from fuzzfarm.harness.planning.options import ENDLESS_S
from fuzzfarm.harness.revisions.diff import report as diff_report
from fuzzfarm.reports import promises
from fuzzfarm.reports.changes import layout as changes_layout
from fuzzfarm.reports.changes.nights import finished_lanes
from fuzzfarm.reports.changes.records import NightChanges
from fuzzfarm.reports.fold import LoggedJob, LoggedRun
from fuzzfarm.targets.discovery.own_code import short_form, with_short_names
from fuzzfarm.triage.markup import code, fence, group_items, inline

NOTICES_SHOWN = 20


def markdown(
    run: LoggedRun,
    stored: Mapping[str, Crash],
    home_option: str = "",
    groups: Sequence[CrashesGrouped] = (),
    changes: NightChanges | None = None,
) -> str:
    """Return the report.

    `stored` maps IDs to crashes. `home_option` is appended to replay commands. `groups` are
    the groups of the run's stored crashes, the most severe first. `changes` are those of its night.
    """
    lines = [f"# Run {inline(run.name)}", ""]
    if changes is not None:
        scope = f" {changes_layout.scope(changes.night)}" if len(changes.night.runs) > 1 else ""
        lines += [f"## What changed{scope}", "", changes_layout.markdown(changes, home_option)]
        lines += ["", "## This run", ""]
    return "\n".join([*lines, *_lines(run, stored, home_option, groups)]) + "\n"


def _lines(
    run: LoggedRun, stored: Mapping[str, Crash], home_option: str, groups: Sequence[CrashesGrouped]
) -> Iterator[str]:
    yield from _summary(run)
    if run.problems:
        yield ""
        yield "## Missing or damaged data"
        yield ""
        yield from (f"- {inline(problem)}" for problem in run.problems)
    yield from ("", "## Crashes", "", *_crashes(run, stored, home_option, groups))
    if run.promises:
        yield from ("", "## Promises", "", promises.EXPLANATION, *_promises(run))
    if run.comparisons:
        yield from ("", "## Compared with the base", "", fence("\n".join(run.comparisons)))
    if run.compared is not None:
        text = "\n".join(
            diff_report.lines(run.differences, run.compared, run.items, is_complete=True)
        )
        yield from ("", "## Differences", "", fence(text))
    elif account := [*account_lines.lines(run.items), *account_lines.unexecuted(run.items)]:
        yield from ("", "## What was tested", "", fence("\n".join(account)))
    yield ""
    yield "## Jobs"
    yield ""
    yield from _jobs(run)
    if saturated := [*_saturated(run, home_option)]:
        yield from ("", "## Saturated jobs", "", trends.SATURATION_ADVICE, "", *saturated)
    if run.notices:
        yield ""
        yield "## Notices"
        yield ""
        for text, count in list(run.notices.items())[:NOTICES_SHOWN]:
            yield f"- {inline(with_short_names(text))}" + (f" ({count} times)" if count > 1 else "")
        if len(run.notices) > NOTICES_SHOWN:
            yield f"- and {len(run.notices) - NOTICES_SHOWN} others"


def _promises(run: LoggedRun) -> Iterator[str]:
    for name, subject in run.promises.items():
        yield from ("", f"### {code(short_form(name))}", "")
        for label, text, remark in promises.rows(subject):
            yield f"- {label}: {code(text)}" + (f"; {inline(remark)}" if remark else "")


def _limits(started: RunStarted) -> Iterator[str]:
    if started.executions is not None:
        receivers = "shared among the jobs" if started.shares_executions else "for each job"
        yield f"{counted(started.executions, 'execution')} {receivers}"
    if started.budget_s != ENDLESS_S:
        yield f"time budget {started.budget_s:g} s"
    elif started.executions is None:
        yield "no time budget"


def _summary(run: LoggedRun) -> Iterator[str]:
    if run.started is not None:
        started = run.started
        selections = dict.fromkeys(map(short_form, started.selections))
        yield f"- Command: {code(started.command)}"
        yield (
            f"- Selected: {', '.join(map(code, selections))}; "
            f"{', '.join(_limits(started))}, {counted(started.parallel, 'worker')}, "
            f"seed {started.seed}"
        )
    if run.first_s is not None:
        yield f"- Started: {_moment(run.first_s)}"
    if run.finished is None:
        yield f"- Ended: **not finished**; the last event came after {run.wall_s:.1f} s"
        yield f"- Found: {counted(len(run.crashes), 'crash', 'es')} so far"
    else:
        done = run.finished
        how = inline(changes_layout.STOP_REASONS.get(done.reason, done.reason))
        yield f"- Ended: {how}, after {run.wall_s:.1f} s, exit code {done.exit_code}"
        yield f"- Found: {crash_counts(done)}, {len(done.flaky_crashes)} flaky"


def _jobs(run: LoggedRun) -> Iterator[str]:
    if not run.jobs:
        yield "The event log lists no jobs."
        return
    yield (
        "| job | version | share of time | active (s) | executions | per second | branches "
        "| coverage features | corpus | crashes | slowest input (s) "
        "| last new branch | chance of a new branch |"
    )
    yield "|---|---|" + "--:|" * 11
    total_s = sum(job.totals.active_s for job in run.jobs.values() if job.totals is not None)
    for job in run.jobs.values():
        yield "| " + " | ".join(_cells(job, total_s)) + " |"
    remarks = [remark for job in run.jobs.values() for remark in _remarks(job)]
    if remarks:
        yield ""
        yield from remarks


def _saturated(run: LoggedRun, home_option: str) -> Iterator[str]:
    for job, lanes in finished_lanes(run).items():
        if (trend := trends.of_lanes(lanes)) and (text := trends.saturation(trend)):
            if any(lane.edges for lane in lanes):
                text += f"; run {code(changes_layout.coverage_command(job, home_option))}"
            yield f"- {code(full_name(job))}: {text}"


def _cells(job: LoggedJob, total_s: float) -> list[str]:
    totals = job.totals
    first = [code(full_name(job.name), cell=True), inline(", ".join(job.versions)) or "–"]
    if totals is None:
        return [*first, *["–"] * 11]
    share = totals.share if isinstance(totals, JobFinished) else totals.active_s / (total_s or 1.0)
    per_s = totals.executions / totals.active_s if totals.active_s > 0 else 0.0
    return [
        *first,
        f"{share:.0%}",
        f"{totals.active_s:.1f}",
        f"{totals.executions:,}",
        f"{per_s:,.0f}",
        f"{totals.edges:,}",
        f"{totals.features:,}",
        f"{totals.corpus:,}",
        str(totals.crashes),
        f"{totals.slowest_s:.3f}",
        *_outlook(totals),
    ]


def _outlook(totals: JobFinished | Progress) -> tuple[str, str]:
    """Return the cells for the last new branch and for the chance of another one."""
    if not isinstance(totals, JobFinished):
        return "–", "–"
    return outlook.last_branch(totals) or "–", inline(outlook.chance(totals))


def _remarks(job: LoggedJob) -> Iterator[str]:
    name = code(full_name(job.name))
    if job.not_tested is not None:
        yield f"- {name} did not test its subject: {inline(job.not_tested)}"
    elif job.refused is not None:
        yield f"- {name} could not run: {inline(job.refused)}"
    elif job.starts == 0:
        yield f"- {name} was never started"
    elif job.totals is None:
        yield f"- {name} was started {job.starts}× but reported no progress"
    elif job.finished is None:
        yield f"- {name} did not finish: its numbers are the last that it reported"
    elif job.finished.silent_exemptions:
        names = ", ".join(map(inline, job.finished.silent_exemptions))
        yield f"- {name}: these known deviations never occurred: {names}"
    for cause, count in job.deaths.items():
        yield f"- {name}: a worker died from {inline(cause)}" + (f", {count}×" if count > 1 else "")


def _crashes(
    run: LoggedRun, stored: Mapping[str, Crash], home_option: str, groups: Sequence[CrashesGrouped]
) -> Iterator[str]:
    if not run.crashes:
        yield "The run found no crashes."
    missing = run.crashes.keys() - {crash for group in groups for crash in group.crashes}
    groups = [*groups, *(CrashesGrouped((crash,)) for crash in sorted(missing))]
    former: dict[str, list[str]] = {}
    for old, new in run.renamed.items():
        former.setdefault(new, []).append(old)
    ages = {crash: _age(found, run) for crash, found in run.crashes.items()}
    urgent = {crash for crash, age in ages.items() if age in ("new", "regressed")}
    likely = {crash for crash, found in run.crashes.items() if not found.doubt}

    def order(group: CrashesGrouped) -> tuple[bool, bool]:
        return likely.isdisjoint(group.crashes), urgent.isdisjoint(group.crashes)

    for group in sorted(groups, key=order):
        first, *others = (run.crashes[crash] for crash in group.crashes)
        now = stored.get(first.crash)
        members = filter(None, map(stored.get, group.crashes))
        findings = [one for crash in members for one in presenting.all_examples(crash, home_option)]
        finding = findings[0] if now else None
        yield from _crash(first, now, finding, run, former)
        yield f"  {code(finding.command if finding else f'fuzz replay {first.crash}{home_option}')}"
        if finding:
            report = [*layout.report(finding), *layout.further_lines(findings[1:])]
            yield from (f"  {line}" for line in fence("\n".join(report)).split("\n"))
        if others:
            yield f"  - {more_members([ages[other.crash] for other in others], ages[first.crash])}"
            yield from (f"  {item}" for item in group_items(group))


def _age(found: CrashFound, run: LoggedRun) -> str:
    return age_of(found, run.finished.old_crashes if run.finished else ())


def _crash(
    found: CrashFound,
    now: Crash | None,
    finding: Finding | None,
    run: LoggedRun,
    former: Mapping[str, list[str]],
) -> Iterator[str]:
    jobs = run.crash_jobs
    tried = f" ({inline(found.reproduced)})" if found.reproduced else ""
    is_encoded = finding.reproducer.is_encoded if finding else found.has_choices
    size = "" if is_encoded else f"{found.size_bytes} bytes, "
    yield f"- **{inline(finding.title if finding else found.title)}**  "
    yield (
        f"  {code(found.crash)}, {_age(found, run)}, {inline(found.state)}{tried}, "
        f"{inline(kind_name(found.kind))}, {size}"
        f"in {', '.join(code(full_name(it)) for it in jobs.get(found.crash, [])) or '–'}  "
    )
    if finding is None and found.doubt:
        yield f"  It is only a possible bug, because {inline(found.doubt)}.  "
    if found.crash in former:
        yield f"  This run reported it as {', '.join(map(code, former[found.crash]))}.  "
    if now is None:
        yield "  This crash is missing from the state directory, or is unreadable.  "
    elif now.example.size_bytes != found.size_bytes or now.state != found.state:
        size = size and f"{now.example.size_bytes} bytes, "
        yield (
            f"  Current state: {now.state}, {size}"
            f"{counted(now.count, 'occurrence')} in {counted(len(now.runs), 'run')}.  "
        )


def _moment(time_s: float) -> str:
    try:
        return f"{datetime.datetime.fromtimestamp(time_s, datetime.UTC):%Y-%m-%d %H:%M:%S} UTC"
    except (ValueError, OverflowError, OSError):  # an invalid timestamp must not prevent the report
        return f"at {time_s:g}"
