"""The part of a summary about the jobs: a line for each job or target, or all statistics."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.events.events import JobFinished, SuiteTestFinished
from fuzzfarm.harness.events.records import RejectionCount
from fuzzfarm.harness.output import fitting, outlook, packages, rejections, trends
from fuzzfarm.harness.output.omissions import Omissions
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.suite_counts import with_xfail_notes
from fuzzfarm.harness.output.wording import counted, slowest
from fuzzfarm.targets.discovery import patterns
from fuzzfarm.targets.discovery.own_code import with_short_names
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.remarks import QUESTION, UNCHECKED

MOST_ALIKE: Final = 3
"""The number of jobs or tests with the same remark that still get a line each."""
MOST_PROBLEMS: Final = 6
"""The number of lines about jobs that tested nothing which leave a finding on the screen."""
WIDTH: Final = 100
_CHECK_OR_LANE: Final = re.compile(r":[\w-]+(?=@)|#\d+$")


def brief(record: RunRecord) -> Iterator[str]:
    """Yield a line for each job or target, and then what the jobs have to remark or did not run."""
    yield from shared_lines(record)
    remarks: list[tuple[str, str]] = []
    for check, lanes in _checks(record).items():
        ends = [record.finished[job] for job in lanes]
        if check in record.rows:
            if _was_starting(record, lanes):
                remarks.append((check, "the worker was still starting; give it more time"))
        elif not _is_scenarios(record, lanes[0]):
            yield f"{check}: {', '.join(_totals(record, lanes))}"
        notes: dict[str, str] = {}
        for job, end in zip(lanes, ends, strict=True):
            notes = dict.fromkeys(_remarks_in(end).splitlines(), job) | notes
        if check not in record.rows or lanes[0] not in record.references:
            remarks += [(job, line) for job in lanes for line in notes if notes[line] == job]
        of_package = (*packages.recorded_tests(ends), *packages.left_out(ends))
        remarks += [(check, line.strip()) for line in of_package]
    # The results of scenarios are what their suite is run for.
    has_scenarios = any(_is_scenarios(record, job) for job in record.finished)
    yield from _tests(record.tests, is_complete=has_scenarios)
    others = ((job, text.partition(UNCHECKED)[0].removesuffix("; ")) for job, text in remarks)
    yield from _folded([(job, text) for job, text in others if text], "job")
    yield from _unchecked(remarks)
    yield from _questions(record)


def _remarks_in(end: JobFinished) -> str:
    """Return the note of a job without its questions."""
    return end.note.partition(QUESTION)[0]


def _questions(record: RunRecord) -> Iterator[str]:
    """Yield the questions about the methods of each subject, once for all of its checks."""
    found: dict[tuple[str, str], list[str]] = {}
    for job, end in record.finished.items():
        for text in end.note.split(QUESTION)[1:]:
            question, *details = text.splitlines()
            found.setdefault((subject_of(job), question), details)
    for (subject, question), details in found.items():
        yield f"{subject}: {QUESTION.lstrip()}{question}"
        yield from details


def _unchecked(remarks: Sequence[tuple[str, str]]) -> Iterator[str]:
    """Yield the features that a server has not declared, once for all of its checks."""
    found = dict.fromkeys(
        (_CHECK_OR_LANE.sub("", job), text[text.index(UNCHECKED) :])
        for job, text in remarks
        if UNCHECKED in text
    )
    for subject, text in found:
        yield from fitting.fitted([f"{subject}: {text}"], WIDTH)


def subject_of(job: str) -> str:
    """Return the name of a job without its check, if all checks of its subject share a fate.

    Code of the wrong shape fails alike in every check, so one line is enough.
    """
    check = job.partition("#")[0]
    return _CHECK_OR_LANE.sub("", check) if patterns.is_code(check) else check


def is_first_refusal(record: RunRecord, job: str) -> bool:
    """Return whether no other worker or check of a job's subject was refused for its reason."""
    refusals = [(subject_of(other), reason) for other, reason in record.refused.items()]
    return refusals.count((subject_of(job), record.refused[job])) == 1


def waits_for_summary(job: str, message: str) -> bool:
    """Return whether a refusal shows calls of the user's code, which are too long to repeat."""
    return patterns.is_code(job.partition("#")[0]) and "\n" in message


def shared_lines(record: RunRecord) -> Iterator[str]:
    """Yield the totals of the jobs that share a line. They have no timings, as a gate requires."""
    finished = _checks(record)
    for row in dict.fromkeys(record.rows.values()):
        checks = [check for check, label in record.rows.items() if label == row]
        jobs = [job for check in checks for job in finished.get(check, ())]
        if not jobs:
            yield f"{row}: 0 of {counted(len(checks), 'job')}"
            continue
        counts: Counter[str] = Counter()
        tested = set()
        for job in jobs:
            end = record.finished[job]
            counts[end.unit] += end.executions
            if end.executions and job not in record.not_tested:
                tested.add(job.partition("#")[0])
        part = f"{len(tested)} of " if len(tested) < len(checks) else ""
        parts = [part + counted(len(checks), "job")]
        parts += [counted(count, unit) for unit, count in counts.items()]
        if crashes := sum(record.crashes[job] for job in jobs):
            parts.append(counted(crashes, "crash", "es"))
        if deaths := sum(record.deaths.get(job, 0) for job in jobs):
            parts.append(counted(deaths, "restart"))
        yield f"{row}: {', '.join(parts)}"


def shortcomings(record: RunRecord, *, is_verbose: bool = False) -> Iterator[str]:
    """Yield what was left out, the jobs that could not run, and those that tested nothing."""
    problems = {job.partition("#")[0]: problem for job, problem in record.not_tested.items()}
    details = {item["name"]: item["detail"] for item in record.items if item.get("is_skip")}
    remarks = []
    refusals = record.refusals()
    first: dict[str, str] = {}
    for job, message in sorted(refusals.items()):
        if waits_for_summary(job, message):  # a folder or an answer may differ in each worker
            refusals[job] = first.setdefault(subject_of(job), message)
    for job, message in sorted(refusals.items()):
        if job not in problems:
            alike = [other for other in refusals if subject_of(other) == subject_of(job)]
            is_shared = len(alike) > 1 and len({refusals[other] for other in alike}) == 1
            remarks.append((subject_of(job) if is_shared else job, f"did not run: {message}"))
    for job, problem in sorted(problems.items()):
        checks = {other.partition("#")[0] for other in record.finished}
        alike = [other for other in checks if subject_of(other) == subject_of(job)]
        is_shared = len(alike) > 1 and all(problems.get(other) == problem for other in alike)
        name = subject_of(job) if is_shared else job
        # The account adds whether the base of a gate skips the job too.
        text = details.get(job, problem.text) if problem.is_skip else problem.text
        remarks.append((name, f"did not test its subject: {text}"))
    remarks = list(dict.fromkeys(remarks))
    lines = [*record.omissions.lines()]
    if record.rows and not is_verbose:
        folded = [*_folded(remarks, "job")]
        lines += folded[:MOST_PROBLEMS]
        if folded[MOST_PROBLEMS:]:
            lines.append(f"{counted(len(folded) - MOST_PROBLEMS, 'more problem')}; -v lists all")
    else:
        lines += (f"{job}: {text}" for job, text in remarks)
    return map(with_short_names, lines)


def against_history(record: RunRecord) -> Iterator[str]:
    """Yield the jobs that have collapsed, and one line for all saturated ones."""
    saturated = []
    collapsed: dict[str, list[str]] = {}
    for check, lanes in _checks(record).items():
        ends = [record.finished[job] for job in lanes]
        if (trend := trends.of_lanes(ends)) is None:
            continue
        if loss := trends.collapse(trend, max(end.edges for end in ends)):
            collapsed.setdefault(trends.collapse_advice(trend), []).append(f"{check}: {loss}")
        elif trend["saturated"]:
            saturated.append(check)
    if saturated:
        more = f" and {len(saturated) - MOST_ALIKE:,} more" if saturated[MOST_ALIKE:] else ""
        yield f"saturated (nothing new for a long time): {', '.join(saturated[:MOST_ALIKE])}{more}"
    for advice, losses in collapsed.items():
        yield from (*losses, f"  {advice}")


def _folded(remarks: Sequence[tuple[str, str]], noun: str) -> Iterator[str]:
    """Yield a line for each name and its remark, but only one for a remark that many have."""
    names: dict[str, list[str]] = {}
    for name, text in remarks:
        names.setdefault(text, []).append(name)
    for name, text in remarks:
        alike = names[text]
        if len(alike) <= MOST_ALIKE:
            yield f"{name}: {text}"
        elif name == alike[0]:
            some = f"{', '.join(alike[:MOST_ALIKE])} and {len(alike) - MOST_ALIKE:,} more"
            yield f"{counted(len(alike), noun)} ({some}): {text}"


def _was_starting(record: RunRecord, lanes: list[str]) -> bool:
    has_run = any(record.finished[job].executions for job in lanes)
    return not has_run and record.not_tested.keys().isdisjoint(lanes)


def _totals(record: RunRecord, lanes: list[str]) -> Iterator[str]:
    ends = [record.finished[job] for job in lanes]
    executions = sum(end.executions for end in ends)
    active_s = max(end.active_s for end in ends)
    examples = sum(end.examples for end in ends)
    count = counted(executions - examples, ends[0].unit)
    if examples:
        count += f" and {counted(examples, 'fixed example')}"
    yield f"{count} in {active_s:.1f} s"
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
    if _was_starting(record, lanes):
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
    yield from _questions(record)


def _checks(record: RunRecord) -> dict[str, list[str]]:
    """Return the finished jobs of each check, which has one for each of its workers."""
    checks: dict[str, list[str]] = {}
    for job in record.finished:
        checks.setdefault(job.partition("#")[0], []).append(job)
    return checks


def named_tests(record: RunRecord) -> Iterator[SuiteTestFinished]:
    """Yield the results of all suites. Among several jobs, a scenario is named with its own."""
    checks = {job.partition("#")[0] for job in (*record.suites, *record.finished)}
    for job, tests in record.suites.items():
        if len(checks) == 1 or _collects_tests(record, job):
            yield from tests
        else:
            check = job.partition("#")[0]
            yield from (test._replace(test=f"{check} {test.test}") for test in tests)


def _collects_tests(record: RunRecord, job: str) -> bool:
    return front_ends.of(record.full_names.get(job.partition("#")[0], job)).collects_tests


def _is_scenarios(record: RunRecord, job: str) -> bool:
    if job not in record.suites or _collects_tests(record, job):
        return False
    end = record.finished[job]
    is_searching = end.edges or end.plateau_s or record.has_lost_guidance
    return bool(end.executions and not is_searching and end.unit == "execution")


def _lane(record: RunRecord, job: str, lanes: list[str]) -> Iterator[str]:
    """Yield the lines about one worker of a check. The check's estimate follows its last one."""
    end = record.finished[job]
    if end.unit != "execution":  # neither coverage nor speed means anything for a cluster
        yield f"{job}: {counted(end.executions, end.unit)} in {end.active_s:.1f} s"
        yield from (f"  {line}" for line in end.note.splitlines())
        return
    if _is_scenarios(record, job):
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
    if remarks := _remarks_in(end):
        yield f"  {remarks}"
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
    notes = Counter(test.note for test in tests if not _is_idle(test))
    alike = Omissions()
    frequent = []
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
        if not is_complete and notes[test.note] > MOST_ALIKE:
            frequent.append((test.test, test.note))
            continue
        if test.has_died and not test.executions:  # its process could not report the count
            yield f"{test.test}: {test.note or 'the test killed its worker process'}"
            continue
        failing = len(test.failures)
        yield (
            f"{test.test}: {counted(test.executions, 'execution')} in {test.active_s:.1f} s"
            + (f", {test.features} coverage features" if test.features else "")
            + (f", {counted(failing, 'distinct failure')}" if failing else "")
            + (f"; {test.note}" if test.note else "")
        )
    yield from _folded(frequent, "test")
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
