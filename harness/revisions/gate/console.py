"""The console output of a gate. Stdout contains no timings, so that runs can be compared."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.events.events import (
    Compared,
    Envelope,
    JobFinished,
    JobRefused,
    Noticed,
    RunFinished,
    TargetChosen,
    WorkerDied,
)
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.output import (
    account_lines,
    contract_lines,
    fitting,
    job_lines,
    open_crashes,
)
from fuzzfarm.harness.output.findings import (
    SummaryLayout,
    blocked_attempts,
    crash_counts,
    crash_line,
    crashes,
    triage_options,
)
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.support.exit_status import INTERRUPTED
from fuzzfarm.targets.discovery.own_code import with_short_names
from fuzzfarm.targets.toolkit import mutator_errors

_ENDS: Final = {
    StopReason.INTERRUPTED: "no verdict: the gate was interrupted",
    StopReason.TIME_LIMIT: (
        "no verdict: the time limit was reached; look for a hang or a slow build, or raise "
        "--minutes"
    ),
    StopReason.DISK_FULL: "no verdict: the disk is full",
}


class GateConsole:
    """The gate's event sink. Decisions, crashes and the result go to stdout, the rest to stderr."""

    def __init__(self, *, is_verbose: bool = False) -> None:
        self._record = RunRecord()
        self._is_verbose = is_verbose

    def receive(self, envelope: Envelope) -> None:
        """Show one event."""
        job = envelope.job or ""
        self._record.note(job, envelope.event)
        job = self._record.name_of(job)
        match envelope.event:
            case Compared() as compared:
                print(_compared(compared), flush=True)
            case TargetChosen(target=target, runs=runs, why=why):
                choice = f"{target}: {'running' if runs else 'not fuzzed'}, because {why}"
                print(*fitting.fitted([choice], fitting.columns()), sep="\n", flush=True)
            case WorkerDied(cause=cause):
                _print_stderr(f"{job}: the worker ended ({cause}); restarted")
            case Noticed(message=message):
                _print_stderr(with_short_names(f"{job}: {message}" if job else message))
            case JobRefused(message=message) if job_lines.is_first_refusal(self._record, job):
                if not job_lines.waits_for_summary(job, message):
                    _print_stderr(f"{job}: cannot run: {with_short_names(message)}")
            case JobFinished(note=note) if mutator_errors.WARNING in note:
                _print_stderr(f"{job}: {note}")
            case RunFinished() as finished:
                self._end(finished)
            case _:
                pass

    def _end(self, run: RunFinished) -> None:
        record = self._record
        run = _without_possible_bugs(run)
        for found in filter(None, map(record.found.get, run.flaky_crashes)):
            _print_stderr(f"flaky, because it passes in every clean replay: {crash_line(found)}")
        judged = (*run.new_crashes, *run.known_crashes, *run.flaky_crashes, *run.possible_crashes)
        for found in (found for crash, found in record.found.items() if crash not in judged):
            _print_stderr(
                f"not compared with the base: {found.crash}: {found.title}  {found.replay}"
            )
        width = fitting.columns()
        layout = SummaryLayout(is_verbose=self._is_verbose, terminal=width)
        lines = [*crashes(record, run._replace(flaky_crashes=()), layout)]
        events = filter(None, map(record.found.get, run.possible_crashes))
        if possible := [found for found in events if not found.same_as]:
            listing = f"triage list{triage_options(possible[0])}"
            count = counted(len(possible), "possible bug")
            lines.append(f"{count} with unusual input did not count; see `{listing}`")
        for line in blocked_attempts(record):
            _print_stderr(line)
        if not self._is_verbose:
            lines += job_lines.shared_lines(record)
        for job, end in sorted(record.finished.items()):
            if self._is_verbose or job not in record.rows:
                lines.append(f"{job}: {counted(end.executions, 'execution')}")
        lines += contract_lines.lines(record.contracts, is_verbose=self._is_verbose)
        for contract in record.contracts:
            lines += contract_lines.comparison(contract)
        lines += job_lines.shortcomings(record, is_verbose=self._is_verbose)
        lines += account_lines.lines(record.items, record.omissions.reasons)
        for item in account_lines.omitted(record.items, record.omissions.reasons):
            lines.append(f"  not tested: {with_short_names(item['name'])}: {item['detail']}")
        lines += account_lines.unexecuted(record.items)
        lines += open_crashes.of_gate(record, run)
        for line in (*fitting.fitted(lines, width), _verdict(run, record.items)):
            print(line, flush=True)
        _print_stderr(f"{run.wall_s:.1f} s")


def _without_possible_bugs(run: RunFinished) -> RunFinished:
    """Return the result without the possible bugs, which the base has not shown to be new."""

    def likely(names: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(name for name in names if name not in run.possible_crashes)

    return run._replace(
        new_crashes=likely(run.new_crashes),
        known_crashes=likely(run.known_crashes),
        regressed_crashes=likely(run.regressed_crashes),
        old_crashes=likely(run.old_crashes),
    )


def _compared(compared: Compared) -> str:
    if compared.unknown:
        return f"all targets run, because {compared.unknown}"
    return f"compared with {compared.base}: {counted(len(compared.files), 'changed file')}"


def _verdict(run: RunFinished, items: Sequence[Item]) -> str:
    counts = crash_counts(run)
    if broken := account_lines.broken_modules(items):
        counts = f"{broken}; {counts}"
    if run.exit_code == 1:
        return f"failed: {counts}"
    if run.exit_code == 0:
        return f"passed: {counts}"
    if run.exit_code == INTERRUPTED:
        return _ENDS[StopReason.INTERRUPTED]
    return _ENDS.get(
        run.stop_reason,
        "no verdict: something was left out, could not run or did not test its subject",
    )


def _print_stderr(text: str) -> None:
    print(fitting.for_stderr(text), file=sys.stderr, flush=True)
