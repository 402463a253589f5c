"""The part of a summary about the jobs: one line for each, or all of their statistics."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from fuzzfarm.harness.events.events import JobFinished, SuiteTestFinished
from fuzzfarm.harness.events.records import RejectionCount
from fuzzfarm.harness.output import outlook, packages, rejections
from fuzzfarm.harness.output.omissions import Omissions
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.suite_counts import with_xfail_notes
from fuzzfarm.harness.output.wording import counted, slowest


def brief(record: RunRecord) -> Iterator[str]:
    """Yield one line for each job, and then what the jobs have to remark or did not run."""
    remarks: list[str] = []
    for check, lanes in _checks(record).items():
        ends = [record.finished[job] for job in lanes]
        if not _is_scenarios(record, ends[0]):
            yield f"{check}: {', '.join(_totals(record, lanes))}"
        notes: dict[str, str] = {}
        for job, end in zip(lanes, ends, strict=True):
            notes = dict.fromkeys(end.note.splitlines(), job) | notes
        remarks += [f"{job}: {line}" for job in lanes for line in notes if notes[line] == job]
        remarks += [f"{check}: {line.strip()}" for line in packages.left_out(ends)]
    # The results of scenarios are what their suite is run for.
    has_scenarios = any(_is_scenarios(record, end) for end in record.finished.values())
    yield from _tests(record.tests, is_complete=has_scenarios)
    yield from remarks


def _totals(record: RunRecord, lanes: list[str]) -> Iterator[str]:
    ends = [record.finished[job] for job in lanes]
    executions, active_s = sum(it.executions for it in ends), max(it.active_s for it in ends)
    yield f"{counted(executions, ends[0].unit)} in {active_s:.1f} s"
    if ends[0].unit != "execution":
        return
    if reached := packages.reached(ends):
        yield reached
    elif edges := max(it.edges for it in ends):
        yield counted(edges, "branch", "es")
    if rejected := sum(it["count"] for end in ends for it in end.rejections):
        yield f"{min(rejected / max(executions, 1), 1):.0%} rejected"
    if deaths := sum(record.deaths.get(job, 0) for job in lanes):
        yield counted(deaths, "restart")
    if ends[0].plateau_s is not None:
        yield "stopped at a plateau"
    if not executions and record.not_tested.keys().isdisjoint(lanes):
        yield "because the worker was still starting; give it more time"


def verbose(record: RunRecord) -> Iterator[str]:
    """Yield the statistics of each test and each worker."""
    yield from _tests(record.tests, is_complete=True)
    for lanes in _checks(record).values():
        for job in lanes:
            yield from _lane(record, job, lanes)
        ends = [record.finished[job] for job in lanes]
        if ends[0].plateau_s is not None:
            yield f"  {outlook.plateau(ends[0].plateau_s, any(end.edges for end in ends))}"


def _checks(record: RunRecord) -> dict[str, list[str]]:
    """Return the finished jobs of each check, which has one for each of its workers."""
    checks: dict[str, list[str]] = {}
    for job in record.finished:
        checks.setdefault(job.partition("#")[0], []).append(job)
    return checks


def _is_scenarios(record: RunRecord, end: JobFinished) -> bool:
    is_searching = end.edges or end.plateau_s or record.has_lost_guidance
    return bool(end.executions and record.tests and not is_searching and end.unit == "execution")


def _lane(record: RunRecord, job: str, lanes: list[str]) -> Iterator[str]:
    """Yield the lines about one worker of a check. The check's estimate follows its last one."""
    end = record.finished[job]
    if end.unit != "execution":  # neither coverage nor speed means anything for a cluster
        yield f"{job}: {counted(end.executions, end.unit)} in {end.active_s:.1f} s"
        yield from (f"  {line}" for line in end.note.splitlines())
        return
    if _is_scenarios(record, end):
        if end.note:
            yield f"{job}: {end.note}"
        return  # a suite of scenarios, whose results are already listed
    yield from _job(job, end, record.deaths.get(job, 0), alone=len(record.finished) == 1)
    if job not in record.not_tested and not end.executions:
        yield (
            f"  no input was run: the worker was still starting after {end.active_s:.0f} s; give "
            "it more time"
        )
    elif job == lanes[-1] and not record.not_tested.keys() >= set(lanes):
        yield f"  {outlook.sentence(end, len(lanes))}"
    if end.note:
        yield f"  {end.note}"
    if job == lanes[-1]:
        yield from packages.reach([record.finished[it] for it in lanes])
    if job.partition("#")[0] == job:
        yield from rejections.lines(*_rejections(record, job))


def _rejections(record: RunRecord, job: str) -> tuple[list[RejectionCount], int]:
    """Return the rejections and the number of executions of all workers of a job."""
    ends = [end for name, end in record.finished.items() if name.partition("#")[0] == job]
    return [it for end in ends for it in end.rejections], sum(end.executions for end in ends)


def _is_idle(test: SuiteTestFinished) -> bool:
    """Return whether a test neither ran nor failed. It can fail before its first test case."""
    return not (test.executions or test.failures or test.expected_failures or test.has_died)


def _tests(tests: list[SuiteTestFinished], *, is_complete: bool) -> Iterator[str]:
    """Yield a line for each reason why tests did not run, and for each test with a remark.

    With `is_complete`, every test that ran has a line.
    """
    tests = with_xfail_notes(tests)
    reasons = Counter(test.note for test in tests if _is_idle(test))
    alike = Omissions()
    for test in tests:
        if _is_idle(test):
            reason = test.note or "did not start in time; give the run more time"
            if reasons[test.note] == 1:
                yield f"{test.test}: {reason}"
            else:
                alike.add("test", [test.test], reason)
            continue
        if not (is_complete or test.note):
            continue
        if test.has_died and not test.executions:  # its process could not report the count
            yield f"{test.test}: {test.note or 'the test killed its worker process'}"
            continue
        failing = len(test.failures)
        yield (
            f"{test.test}: {counted(test.executions, 'execution')} in {test.active_s:.1f} s"
            + (f", {test.features} features" if test.features else "")
            + (f", {counted(failing, 'distinct failure')}" if failing else "")
            + (f"; {test.note}" if test.note else "")
        )
    yield from alike.lines()
    idle = sum(map(_is_idle, tests))
    if idle:
        yield f"{idle} of {len(tests)} tests ran no test case"


def _job(job: str, end: JobFinished, deaths: int, *, alone: bool) -> Iterator[str]:
    rate = end.executions / end.active_s if end.active_s else 0.0
    share = "" if alone else f" ({end.share:.0%} of the time)"
    yield (
        f"{job}: {counted(end.executions, 'execution')} in {end.active_s:.1f} s{share}, "
        f"{rate:,.0f}/s"
    )
    yield (
        f"  reached {counted(end.edges, 'branch', 'es')}, kept {counted(end.corpus, 'input')}; "
        f"slowest execution {slowest(end.slowest_s)}"
        + (f"; {counted(deaths, 'restart')}" if deaths else "")
    )
