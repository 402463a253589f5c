"""The summary at the end of a run: the crashes, the jobs, and the command to type next."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.events.events import RunFinished
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.output import (
    account_lines,
    contract_lines,
    findings,
    fitting,
    job_lines,
    job_rows,
    open_crashes,
)
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.support.exit_status import INTERRUPTED
from fuzzfarm.targets.discovery.own_code import command_form
from fuzzfarm.targets.discovery.patterns import names_in
from fuzzfarm.targets.discovery.project_code import with_settings
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.frontends import tested_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import front_ends

SCREEN_LINES: Final = 40
"""The length of a summary beyond which further crashes are shown briefly."""
MOST_SELECTIONS: Final = 3
NOTICEABLE_S: Final = 3.0
"""The time in addition to the budget from which the summary accounts for it."""


def summary(
    record: RunRecord, run: RunFinished, layout: findings.SummaryLayout, remarks: Sequence[str] = ()
) -> Iterator[str]:
    """Yield the lines of the summary. `remarks` are further lines about the jobs."""
    lines = [*contract_lines.worst_lines(record.contracts, is_verbose=layout.is_verbose)]
    lines += findings.blocked_attempts(record)
    lines += job_lines.verbose(record) if layout.is_verbose else job_lines.brief(record)
    promises = [*contract_lines.lines(record.contracts, is_verbose=layout.is_verbose)]
    lines += promises
    lines += job_lines.against_history(record)
    lines += job_lines.shortcomings(record, is_verbose=layout.is_verbose)
    # The first line of the run has named the missing packages, and they are no jobs to count.
    items = [it for it in record.items if layout.is_verbose or not it.get("lacks_requirement")]
    lines += account_lines.never_planned(items, record.omissions.reasons)
    lines += [*remarks, *_tested_code(record)]
    lines += preparation(record, is_verbose=layout.is_verbose)
    shown = record.omissions.reasons | {test.note for test in record.tests}
    lines += account_lines.lines(items, shown)
    lines += [*open_crashes.of_run(record, run), _last(record, run)]
    if command := _next_command(record, run):
        lines.append(f"next: {command}")
    lines = [*fitting.fitted(lines, layout.terminal)]
    # The table of promises is shown on request, and must not cost the crashes their details.
    room = job_rows.VISIBLE_LINES if record.rows else SCREEN_LINES + len(promises)
    most = sys.maxsize if layout.is_verbose else room - len(lines)
    yield from fitting.fitted(findings.crashes(record, run, layout, most), layout.terminal)
    yield from lines


def preparation(record: RunRecord, *, is_verbose: bool = False) -> Iterator[str]:
    """Yield the line about the time before the jobs started, if the user has had to wait."""
    if record.prepared_s is not None and (is_verbose or record.prepared_s >= NOTICEABLE_S):
        yield f"the preparation took {record.prepared_s:.1f} s, which the budget does not count"


def _tested_code(record: RunRecord) -> list[str]:
    """Return the lines that state whose code the jobs have tested, unless it is all the user's."""
    jobs = {
        record.full_names.get(job, job)
        for job, end in record.finished.items()
        if end.executions and job not in record.not_tested
    }
    names = sorted({re.sub(r"#\d+$", "", job) for job in jobs if "@" in job})
    if all(front_ends.of(name).is_internal for name in names):
        return []
    try:
        lines = tested_code.lines(select(names, discover(names=names_in(names))))
    except FarmError:  # the project has changed during the run
        return []
    return [line for line in lines if line != f"tested {tested_code.OWN}"]


def _next_command(record: RunRecord, run: RunFinished) -> str:
    """Return the command with which the user most likely goes on, or "" if none stands out."""
    if run.exit_code not in (0, 1, INTERRUPTED):
        return ""  # the lines above give the fix
    if first := findings.most_urgent(record, run):
        return f"triage show {first.crash}{findings.triage_options(first)}"
    if run.exit_code or not record.finished:
        return ""
    found = re.search(r" --home[ =](?:'[^']*'|\S+)", record.command)
    home = found[0] if found else ""
    if contract_lines.worth_saving(record.contracts):
        return f"fuzz run {command_form(record.selections, with_settings)} --save{home}"
    if record.references >= record.finished.keys():
        return f"fuzz list {min(record.references).partition(':')[0]}"
    guided = (record.full_names.get(job, job) for job, end in record.finished.items() if end.edges)
    if 0 < len(record.selections) <= MOST_SELECTIONS and any(map(_is_coverable, guided)):
        return f"fuzz coverage {command_form(record.selections, with_settings)}{home}"
    return f"reports build{home}"


def _is_coverable(job: str) -> bool:
    """Return whether `fuzz coverage` accepts a job."""
    try:
        found = select([re.sub(r"#\d+$", "", job)], discover(names=[job.partition(":")[0]]))
        return not all(engine_of(it.check).not_coverable(it) for it in found)
    except FarmError:
        return False


def _last(record: RunRecord, run: RunFinished) -> str:
    parts = [findings.crash_counts(run)]
    parts += [f"{len(run.flaky_crashes)} flaky"] if run.flaky_crashes else []
    parts += [f"{len(run.fixed_crashes)} fixed"] if run.fixed_crashes else []
    ending = f"stopped after {run.wall_s:.1f} s because {_reason(run)}"
    extra_s = run.wall_s - record.budget_s
    if run.stop_reason is StopReason.BUDGET and extra_s >= NOTICEABLE_S:
        ending = f"stopped after the budget of {record.budget_s:g} s, and {extra_s:.0f} s to finish"
    return f"{', '.join(parts)}; {ending}"


def _reason(run: RunFinished) -> str:
    match run.stop_reason:
        case StopReason.BUDGET:
            return "the time budget was used up"
        case StopReason.PLATEAU:
            return "each job had reached a plateau or its end"
        case StopReason.EXECUTIONS:
            return "the execution limit was reached"
        case StopReason.REPLAYED:
            return "the replay of the inputs was complete"
        case StopReason.INTERRUPTED:
            return "the run was interrupted"
        case StopReason.TIME_LIMIT:
            return "the gate reached its time limit"
        case StopReason.NOTHING_LEFT:
            return "nothing was left to run"
        case StopReason.CLUSTER_LOST:
            return "the cluster could not be used any further"
        case StopReason.DISK_FULL:
            return "the disk is full"
        case StopReason.SYSTEM_ERROR:
            return "a system error occurred"
        case StopReason.INTERNAL_ERROR:
            return f"fuzzfarm hit an internal error ({run.reason})"
