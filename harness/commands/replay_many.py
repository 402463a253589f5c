"""`fuzz replay` for a folder or several files: one line for each failing file, and a count."""

from __future__ import annotations

import dataclasses
import json
import pathlib
from collections.abc import Iterator, Sequence
from typing import Any, Final

import click

from fuzzfarm.harness.corpora import existing_inputs
from fuzzfarm.harness.crashes import stored_cases
from fuzzfarm.harness.engines.reproducers import Failing
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.fingerprint import title
from fuzzfarm.harness.failures.masked import Scope, line_of, masked
from fuzzfarm.harness.failures.meaning import attached, meaning_of
from fuzzfarm.harness.jobs import input_files, replay_cases, replay_meaning
from fuzzfarm.harness.jobs.input_files import Input
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import ReplayOutcome
from fuzzfarm.harness.output.presentation import stacks
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.support.home import Home, write_atomic
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.caveats import Kind

PASSED: Final = "passed"
FAILED: Final = "failed"
NOT_RUN: Final = "not-run"
Record = dict[str, Any]


def replay(
    home: Home,
    work: Sequence[tuple[Job, Sequence[pathlib.Path]]],
    times: int,
    *,
    as_json: bool,
    is_verbose: bool,
) -> int:
    """Replay each job's files `times` times, print the results, and return the exit code."""
    results: list[Record] = []
    failures: dict[str, Record] = {}
    code = 0
    done = (
        (job, *it)
        for job, files in work
        for it in _outcomes(home, job, files, times, is_alone=times > 1)
    )
    for job, item, outcomes in done:
        failing = [it.failure for it in outcomes if it.failure is not None]
        refusal = next((it for it in outcomes if it.refused is not None and not failing), None)
        failure = _described(job, failing[0], item.data, is_verbose=is_verbose) if failing else None
        result = {
            "file": item.name,
            "job": job.name,
            "size_bytes": len(item.data),
            "result": FAILED if failure else NOT_RUN if refusal else PASSED,
            "failed": len(failing),
            "tries": sum(it.refused is None for it in outcomes),
            "fingerprint": failure and failure["fingerprint"],
            "reason": refusal and refusal.refused,
        }
        results.append(result)
        if item.warning:
            click.echo(f"{item.name}: {item.warning}", err=True)
        if refusal is not None:
            code = max(code, refusal.exit_code or FarmError.exit_code)
        if failure is not None:
            failure = failures.setdefault(failure["fingerprint"], failure)
            failure["files"].append(item.name)
        if not as_json:
            _print_result(result, failure)
    jobs = [job for job, _ in work]
    record = _record(jobs, results, list(failures.values()))
    click.echo(json.dumps(record, indent=2) if as_json else _count(jobs, record))
    return 1 if failures else code


def convert(home: Home, work: Sequence[tuple[Job, Sequence[pathlib.Path]]]) -> None:
    """Rewrite each file that has only a generator's decisions with the values that they give."""
    for job, files in work:
        for item, (outcome,) in _outcomes(home, job, files, 1, is_alone=True):
            if outcome.bare is not None:
                content = stored_cases.encoded(attached(item.data, outcome.bare))
                write_atomic(pathlib.Path(item.name), content)
                click.echo(f"{item.name}: converted", err=True)


def _outcomes(
    home: Home, job: Job, files: Sequence[pathlib.Path], times: int, *, is_alone: bool
) -> Iterator[tuple[Input, list[ReplayOutcome]]]:
    inputs = (item for item in map(input_files.read, files) for _ in range(times))
    outcomes: list[ReplayOutcome] = []
    kept = existing_inputs.kept_by_content(job, {})  # they may have failed only as a first call
    with replay_cases.replaying(home, dataclasses.replace(job, explains="first")) as replayer:
        for item, outcome in input_files.replayed(
            job, replayer, inputs, is_alone=lambda item: is_alone or item.data in kept
        ):
            if change := replay_meaning.change_in(outcome) or _why_not_run(item, outcome):
                outcomes.append(ReplayOutcome(refused=change, exit_code=MissingError.exit_code))
            else:
                outcomes.append(outcome)
            if len(outcomes) == times:
                yield item, outcomes
                outcomes = []


def _why_not_run(item: Input, outcome: ReplayOutcome) -> str:
    """Return why the stored values or calls of an input did not reach the code, or else ""."""
    reasons = (text for kind, text in outcome.caveats if kind is Kind.NOT_RUN)
    return next(reasons, "") if meaning_of(item.data) else ""


def _described(job: Job, failure: Failure, data: bytes, *, is_verbose: bool) -> Record:
    own = job.selected.subject.instrument
    shown = masked(failure, Scope(own=own), data)
    return {
        "title": title(shown, own),
        "kind": shown.kind,
        "fingerprint": line_of(shown, own),
        "trace": shown.text,
        "files": [],
        "short_trace": stacks.of_replay(
            Failing(job.selected.found.name, data, shown), own, is_verbose=is_verbose
        ),
    }


def _print_result(result: Record, failure: Record | None) -> None:
    """Print a line for a file that did not pass, after the stack trace if the failure is new."""
    if failure is None:
        if result["reason"]:
            click.echo(f"{result['file']}: not run: {result['reason']}")
        return
    first, *others = failure["files"]
    if not others:
        click.echo(f"\n{failure['short_trace'].rstrip()}")
    details = [f"as {first}"] if others else []
    if result["tries"] > 1:
        details.append(f"{result['failed']} of {result['tries']} replays")
    suffix = f" ({', '.join(details)})" if details else ""
    click.echo(f"{result['file']}: {failure['kind']}: {failure['title']}{suffix}")


def _record(jobs: Sequence[Job], results: list[Record], failures: list[Record]) -> Record:
    states = [it["result"] for it in results]
    return {
        "job": None if jobs[1:] else jobs[0].name,
        "version": jobs[0].subject_version,
        "total": len(results),
        "passed": states.count(PASSED),
        "failed": states.count(FAILED),
        "not_run": states.count(NOT_RUN),
        "inputs": results,
        "failures": [{key: it[key] for key in it if key != "short_trace"} for it in failures],
    }


def _count(jobs: Sequence[Job], record: Record) -> str:
    names = ", ".join(short_form(job.name) for job in jobs)
    line = f"{names}: {record['failed']:,} of {counted(record['total'], 'input')}"
    line += " failed"
    if record["failures"]:
        line = f"\n{line}, with {counted(len(record['failures']), 'distinct failure')}"
    return line + (f"; {record['not_run']:,} could not be run" if record["not_run"] else "")
