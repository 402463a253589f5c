"""The summary at the end of a run: first the crashes, then the statistics of each job."""

from __future__ import annotations

import dataclasses
import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.events.events import (
    PRIVATE,
    AttemptBlocked,
    CrashesGrouped,
    CrashFound,
    CrashTold,
    Event,
    JobFinished,
    JobNotTested,
    JobRefused,
    JobStarted,
    LeftOut,
    RejectionCount,
    RunFinished,
    SuiteTestFinished,
)
from fuzzfarm.harness.output import blocked, outlook, packages, rejections
from fuzzfarm.harness.output.crash_description import lines
from fuzzfarm.harness.output.omissions import Omissions
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError

OLD: Final = "old (the base has it too)"
WHOLE: Final = 5
"""The number of groups that are shown with location and input. Further ones get one line each."""
LISTED: Final = 15
"""The number of groups that are shown at all, unless the user asks for every crash."""
BRIEF: Final = 3
"""The number of sentences of evidence, and of suspicious lines, in a summary or a list."""


@dataclasses.dataclass(slots=True)
class RunRecord:
    """The events of a run that the summary needs, by job or by crash."""

    finished: dict[str, JobFinished] = dataclasses.field(default_factory=dict)
    found: dict[str, CrashFound] = dataclasses.field(default_factory=dict)
    crashes: Counter[str] = dataclasses.field(default_factory=Counter)
    """The number of crashes that each job found."""
    descriptions: dict[str, CrashTold] = dataclasses.field(default_factory=dict)
    groups: list[CrashesGrouped] = dataclasses.field(default_factory=list)
    refused: dict[str, str] = dataclasses.field(default_factory=dict)
    deaths: dict[str, int] = dataclasses.field(default_factory=dict)
    references: set[str] = dataclasses.field(default_factory=set)
    """The jobs whose subject is a built-in reference implementation."""
    tests: list[SuiteTestFinished] = dataclasses.field(default_factory=list)
    blocked: list[tuple[str, AttemptBlocked]] = dataclasses.field(default_factory=list)
    omissions: Omissions = dataclasses.field(default_factory=Omissions)
    not_tested: dict[str, JobNotTested] = dataclasses.field(default_factory=dict)
    has_lost_guidance: bool = False
    full_names: dict[str, str] = dataclasses.field(default_factory=dict)
    """The full name of each job that is recorded under a shorter one."""

    def note(self, job: str, event: Event) -> None:
        """Record an event if the summary needs it."""
        match event:
            case JobStarted(reference=True):
                self.references.add(job)
            case CrashFound() as found:
                self.crashes[job] += found.crash not in self.found
                self.found[found.crash] = found
            case CrashTold() as descriptions:
                self.descriptions[descriptions.crash] = descriptions
            case CrashesGrouped() as group:
                self.groups.append(group)
            case AttemptBlocked() as attempt:
                self.blocked.append((job, attempt))
            case LeftOut(kind=kind, names=names, reason=reason):
                self.has_lost_guidance |= kind == "guidance"
                self.omissions.add(kind, names, reason)
            case JobNotTested() as problem:
                self.not_tested[job] = problem
            case JobRefused(message=message):
                self.refused[job] = message
            case SuiteTestFinished() as test:
                self.tests.append(test)
            case JobFinished() as finished:
                self.finished[job] = finished
            case _:
                pass

    def refusals(self) -> dict[str, str]:
        """Return the reason for each job that did not run. Parallel workers count as one job."""
        return {job.partition("#")[0]: message for job, message in self.refused.items()}


def summary(
    record: RunRecord, run: RunFinished, idle: str = "", *, every_crash: bool = False
) -> Iterator[str]:
    """Yield the lines of the summary. `idle` is an optional line about jobs that never started."""
    yield from crashes(record, run, every_crash=every_crash)
    yield from blocked_attempts(record)
    yield from _tests(record.tests)
    checks: dict[str, list[str]] = {}
    for job in record.finished:
        checks.setdefault(job.partition("#")[0], []).append(job)
    for lanes in checks.values():
        for job in lanes:
            yield from _lane(record, job, lanes)
        ends = [record.finished[job] for job in lanes]
        if ends[0].plateau_s is not None:
            yield f"  {outlook.plateau(ends[0].plateau_s, any(end.edges for end in ends))}"
    yield from shortcomings(record)
    if idle:
        yield idle
    references = record.references & record.finished.keys()
    if references:
        target = min(references).partition(":")[0]
        yield (
            f"{len(references)} of {len(record.finished)} jobs tested a built-in reference "
            f"implementation, where no bug is expected; `fuzz list {target}` shows the packages "
            "that you can test"
        )
    guided = (record.full_names.get(job, job) for job, end in record.finished.items() if end.edges)
    if any(map(_is_coverable, guided)):
        yield "`fuzz coverage` with the same selection shows where the search is stuck"
    yield _last(run)


def _lane(record: RunRecord, job: str, lanes: list[str]) -> Iterator[str]:
    """Yield the lines about one worker of a check. The check's estimate follows its last one."""
    end = record.finished[job]
    if end.unit != "execution":  # neither coverage nor speed means anything for a cluster
        yield f"{job}: {counted(end.executions, end.unit)} in {end.active_s:.1f} s"
        yield from (f"  {line}" for line in end.note.splitlines())
        return
    is_searching = end.edges or end.plateau_s or record.has_lost_guidance
    if end.executions and record.tests and not is_searching:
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


def _is_coverable(job: str) -> bool:
    """Return whether `fuzz coverage` accepts a job."""
    try:
        found = select([re.sub(r"#\d+$", "", job)], discover(names=[job.partition(":")[0]]))
        return not all(engine_of(it.check).not_coverable(it) for it in found)
    except FarmError:
        return False


def _rejections(record: RunRecord, job: str) -> tuple[list[RejectionCount], int]:
    """Return the rejections and the number of executions of all workers of a job."""
    ends = [end for name, end in record.finished.items() if name.partition("#")[0] == job]
    return [it for end in ends for it in end.rejections], sum(end.executions for end in ends)


def shortcomings(record: RunRecord) -> Iterator[str]:
    """Yield what was left out, the jobs that could not run, and those that tested nothing."""
    yield from record.omissions.lines()
    problems = {job.partition("#")[0]: it for job, it in record.not_tested.items()}
    for job, message in sorted(record.refusals().items()):
        if job not in problems:
            yield f"{job}: did not run: {message}"
    for job, problem in sorted(problems.items()):
        yield f"{job}: did not test its subject: {problem.text}"


def crash_line(found: CrashFound, old: Collection[str] = ()) -> str:
    """Format a crash as one line, for logs. `old` are the crashes that the base has too."""
    if found.kind == PRIVATE:
        return f"{found.crash} {_state(found, old)}: {found.title}"
    size = counted(found.size_bytes, "byte")
    state = _state(found, old)
    return f"{found.crash} {state}, {found.kind}, {size}: {found.title}  {found.replay}"


def counted(count: int, thing: str, ending: str = "s") -> str:
    """Return a count followed by a noun in the singular or plural.

    >>> counted(1, "branch", "es"), counted(2000, "branch", "es")
    ('1 branch', '2,000 branches')
    """
    return f"{count:,} {thing}{'' if count == 1 else ending}"


def slowest(slowest_s: float) -> str:
    """Format the duration of the slowest execution, or an upper bound if none was measured."""
    return f"{slowest_s * 1000:.0f} ms" if slowest_s else "< 40 ms"


def _age(found: CrashFound, old: Collection[str]) -> str:
    if found.crash in old:
        return OLD
    age = "new" if found.new else "accepted" if found.accepted else "known"
    return "regressed" if found.regressed else age


def _state(found: CrashFound, old: Collection[str]) -> str:
    replays = f" (reproduced {found.reproduced})" if found.reproduced else ""
    return f"{_age(found, old)}, {found.state}{replays}"


def crashes(record: RunRecord, run: RunFinished, *, every_crash: bool = False) -> Iterator[str]:
    """Yield the lines that describe the groups of crashes, or else every crash."""
    groups, old = _ranked(record, run), run.old_crashes
    possible = (
        [] if every_crash else [it for it in groups if record.found[it.crashes[0]].is_optional]
    )
    groups = [it for it in groups if it not in possible]
    total = sum(len(group.crashes) for group in groups)
    if every_crash:
        groups = [CrashesGrouped((crash,)) for group in groups for crash in group.crashes]
    shown = groups if every_crash else groups[:LISTED]
    for number, group in enumerate(shown):
        first, *others = (record.found[crash] for crash in group.crashes)
        if number < WHOLE and first.crash in record.descriptions:
            *description, replay = lines(record.descriptions[first.crash], _state(first, old))
            yield from description
            yield from [f"  only a possible bug, because {first.doubt}"] if first.doubt else ()
            if others:
                yield f"  {_others(first, others, old)}"
                yield from (f"    {line}" for line in evidence_lines(group, BRIEF))
            yield replay
        else:
            yield crash_line(first, old)
            if others:
                yield f"  {_others(first, others, old)}"
    if len(shown) < total:
        first = record.found[groups[0].crashes[0]]
        option = first.replay.partition(first.crash)[2]
        left = len(groups) - len(shown)
        hidden = f", of which the last {left:,} are not shown" if left else ""
        yield (
            f"{total:,} crashes in {counted(len(groups), 'group')}{hidden}; "
            f"`triage list --all{option}` lists every crash"
        )
    if groups:
        yield ""
    yield from packages.possible_bugs([record.found[it.crashes[0]] for it in possible])


def _ranked(record: RunRecord, run: RunFinished) -> list[CrashesGrouped]:
    """Return the groups with new or regressed crashes, then known, flaky and possible ones.

    Each part keeps the order by severity. A crash that no event has grouped is a group of its own.
    """
    ranks = dict.fromkeys((*run.new_crashes, *run.regressed_crashes), 0)
    for rank, names in enumerate((run.known_crashes, run.flaky_crashes), 1):
        ranks |= {crash: rank for crash in names if crash not in ranks}
    left = {crash for crash in ranks if crash in record.found}
    groups = []
    for group in (*record.groups, *(CrashesGrouped((crash,)) for crash in ranks)):
        if members := tuple(crash for crash in group.crashes if crash in left):
            left.difference_update(members)
            likely_first = sorted(members, key=lambda it: bool(record.found[it].doubt))
            groups.append(group._replace(crashes=tuple(likely_first)))

    def order(group: CrashesGrouped) -> tuple[bool, int]:
        return bool(record.found[group.crashes[0]].doubt), min(
            map(ranks.__getitem__, group.crashes)
        )

    return sorted(groups, key=order)


def _others(first: CrashFound, others: Sequence[CrashFound], old: Collection[str]) -> str:
    """Count the other members of a group. If `first` is known, name one that is not."""
    text = more_members([_age(found, old) for found in others], _age(first, old))
    urgent = [it for it in (first, *others) if (it.new or it.regressed) and it.crash not in old]
    if urgent and urgent[0] is not first:
        return f"{text}, such as the {_age(urgent[0], old)} {urgent[0].crash}"
    return text


def more_members(states: Sequence[str], usual: str) -> str:
    """Count the other members of a group, and their states unless all have the `usual` one.

    >>> more_members(["new", "known", "new"], "new")
    'and 3 more crashes with the same probable cause (2 new, 1 known)'
    """
    text = f"and {counted(len(states), 'more crash', 'es')} with the same probable cause"
    counts = ", ".join(f"{count:,} {state}" for state, count in Counter(states).most_common())
    return text if set(states) == {usual} else f"{text} ({counts})"


def evidence_lines(group: CrashesGrouped, most: int | None = None) -> Iterator[str]:
    """Yield a group's evidence and its suspicious lines, at most `most` of each."""
    yield from group.evidence[:most]
    yield from (f"suspicious: {line}" for line in group.suspicious[:most])


def blocked_attempts(record: RunRecord) -> Iterator[str]:
    """Yield the attempts that the sandbox blocked, and crashes that it may have caused."""
    for job, attempt in record.blocked:
        yield from blocked.lines(job, attempt)
    doubts = [line for found in record.found.values() if (line := blocked.doubt(found))]
    yield from doubts
    if record.blocked or doubts:
        yield ""


def _is_idle(test: SuiteTestFinished) -> bool:
    """Return whether a test neither ran nor failed. It can fail before its first test case."""
    return test.executions == 0 and not test.failures


def _tests(tests: list[SuiteTestFinished]) -> Iterator[str]:
    """Yield a line for each test that ran, and one for each reason why others did not."""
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


def _last(run: RunFinished) -> str:
    possible = len({*run.new_crashes} & {*run.possible_crashes})
    parts = [
        counted(len(run.new_crashes), "new crash", "es")
        + f" ({possible} only possible)" * bool(possible),
        f"{len(run.known_crashes)} known",
    ]
    parts += [f"{len(run.regressed_crashes)} of them regressed"] if run.regressed_crashes else []
    parts += [f"{len(run.old_crashes)} of them old"] if run.old_crashes else []
    parts += [f"{len(run.flaky_crashes)} flaky"] if run.flaky_crashes else []
    parts += [f"{len(run.fixed_crashes)} fixed"] if run.fixed_crashes else []
    return f"{', '.join(parts)}; stopped after {run.wall_s:.1f} s because {_reason(run.reason)}"


def _reason(reason: str) -> str:
    match reason:
        case "budget":
            return "the time budget was used up"
        case "plateau":
            return "each job had reached a plateau or its end"
        case "executions":
            return "the execution limit was reached"
        case "replayed":
            return "the replay of the inputs was complete"
        case "interrupted":
            return "the run was interrupted"
        case "late":
            return "the gate reached its time limit"
        case "nothing-left":
            return "nothing was left to run"
        case "cluster-lost":
            return "the cluster could not be used any further"
        case "full":
            return "the disk is full"
        case "surroundings":
            return "a system error occurred"
        case _:
            return f"fuzzfarm hit an internal error ({reason})"
