"""Keeps the account of what a run owed and what it did, and derives the exit code from it.

Every item starts as not tested. Only an event that reports on it changes that, so the same account
serves local runs, distributed runs and replays.
"""

from __future__ import annotations

import collections
import contextlib
import re
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.harness.crashes import input_records, pending, regressions, store
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events import events
from fuzzfarm.harness.events.events import Envelope, Event, SuiteTestFinished
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.output.crash_description import failing_cases
from fuzzfarm.harness.output.suite_counts import together
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.planning.obligations import Results, as_old, not_tested, was_tested
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.runs import verdicts
from fuzzfarm.harness.runs.run_status import FAILED, NOT_TESTED
from fuzzfarm.harness.support.exit_status import BROKEN, INTERRUPTED
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.evidence import LEFT_OUT, Owed
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.remarks import SKIPPED

_PRECEDENCE: Final = (FAILED, BROKEN, FarmError.exit_code, NOT_TESTED, INTERRUPTED)
_OF_REASON: Final = {StopReason.TIME_LIMIT: NOT_TESTED, StopReason.INTERRUPTED: INTERRUPTED}
_LANE: Final = re.compile(r"#\d+$")


def exit_code(reason: StopReason, items: Iterable[Item], *, has_findings: bool) -> int:
    """Return the exit code of a run that ended for this reason. It is 0 only if nothing objects."""
    if reason is StopReason.INTERNAL_ERROR:
        return BROKEN
    if reason.is_error:
        return FarmError.exit_code
    if has_findings:
        return FAILED
    codes = {_OF_REASON.get(reason, 0), *(item["exit_code"] for item in items)}
    return next((code for code in _PRECEDENCE if code in codes), max(codes))


def settled(
    plan: Plan, run: Iterable[Envelope], *, forwards_evidence: bool = False
) -> Iterator[Envelope]:
    """Yield the events of a run, with its account before the last one and its final exit code."""
    account = Account(plan)
    for envelope in run:
        event = envelope.event
        account.note(envelope.job or "", event)
        if isinstance(event, events.RunFinished):
            items = tuple(account.items(event))
            code = exit_code(event.stop_reason, items, has_findings=event.exit_code == FAILED)
            yield envelope._replace(event=events.Accounted(items))
            yield envelope._replace(event=event._replace(exit_code=code))
        elif isinstance(event, events.SuiteTestFinished) and not forwards_evidence:
            yield envelope._replace(event=account.with_open_crashes(event))
        elif forwards_evidence or not isinstance(event, events.Evidence):
            yield envelope


class Account:
    """The items of one run, and the reports on them so far."""

    def __init__(self, plan: Plan) -> None:
        self._plan = plan
        self._options = plan.options
        self._jobs = {job.name: job for job in plan.jobs if job.lane == 1}
        self._ready: set[str] = set()
        self._executions: collections.Counter[str] = collections.Counter()
        self._refusals: dict[str, events.JobRefused] = {}
        self._problems: dict[str, events.JobNotTested] = {}
        self._crashes: dict[str, events.CrashFound] = {}
        self._named_crashes: set[str] = set()
        """The crashes that the run has found or owes."""
        self._open = OpenCrashes(plan.home)
        self._tests = collections.defaultdict[str, list[events.SuiteTestFinished]](list)
        self._reports: dict[tuple[str, str, str], Item] = {}
        """The best report on each item, by kind, job and name."""
        self._kept: dict[tuple[str, str, bytes], list[str]] = collections.defaultdict(list)
        """The jobs that replay each kept input, by its target, its name and its content."""
        if plan.owes_kept_inputs:
            for name, job in self._jobs.items():
                kept = {
                    **plan.options.inherited.get(name, {}),
                    **dict(regressions.of(job.selected)),
                }
                for crash, data in kept.items():
                    self._kept[job.selected.found.name, crash, data].append(name)
        for (_, crash, _), names in self._kept.items():
            # A pass on another subject of the check shows nothing about the one that crashed.
            names[:] = [name for name in names if _has_found(self._jobs[name], crash)] or names

    def note(self, lane: str, event: Event) -> None:
        """Record an event of one of a job's workers."""
        job = lane if lane in self._jobs else _LANE.sub("", lane)
        match event:
            case events.JobReady():
                self._ready.add(job)
            case events.JobFinished():
                self._executions[job] += event.executions
            case events.JobRefused():
                self._refusals[job] = event
            case events.JobNotTested():
                self._problems[job] = event
            case events.SuiteTestFinished():
                self._tests[job].append(event)
            case events.CrashFound():
                self._named_crashes.add(event.crash)
                self._crashes[event.crash] = event
                for crash in event.former:
                    self._crashes.pop(crash, None)
            case events.Evidence(kind=kind, detail=detail):
                self._named_crashes.update(event.names if kind == Owed.OPEN_CRASH else ())
                for name in event.names:
                    earlier = self._reports.get((kind, job, name))
                    if event.is_tested:
                        self._reports[kind, job, name] = was_tested(kind, name, detail, job)
                    elif earlier is None or not earlier["tested"]:
                        self._reports[kind, job, name] = not_tested(kind, name, detail, job=job)

    def with_open_crashes(self, test: events.SuiteTestFinished) -> events.SuiteTestFinished:
        """Return the result of a test with its open crashes, which its worker cannot know."""
        return test._replace(open_crashes=self._open.of_test(test.test, self._named_crashes))

    def items(self, end: events.RunFinished) -> Iterator[Item]:
        """Yield the final state of all items."""
        # An interruption is reason enough for whatever is left.
        code = INTERRUPTED if end.stop_reason is StopReason.INTERRUPTED else NOT_TESTED
        fuzzed = [job for name, job in self._jobs.items() if name not in self._options.resting]
        jobs = [self._job(job, code) for job in fuzzed]
        untested = [item["name"] for item in jobs if not item["tested"]]
        excused = [name for name in untested if self._is_excused(self._jobs[name], end)]
        for item in jobs:
            if item["name"] in excused and len(excused) < len(self._jobs):
                item["exit_code"] = 0
            yield self._excused(item, end) if item.get("is_skip") else item
        yield from self._kept_inputs(code)
        unjudged = verdicts.unjudged(self._crashes, self._options.fail_on)
        yield from (item for item in self._open_crashes(code) if item["name"] not in unjudged)
        for crash in unjudged:
            yield not_tested(Owed.FINDING, crash, "the run ended before its replay", code)
        tests = [*self._single_tests(code)]
        for item in (*tests, *self._held_back(code if self._options.fail_on else 0)):
            yield self._excused(item, end)
        statements = frozenset(int(key[2]) for key in self._reports if key[0] == Owed.STATEMENT)
        tested_jobs = frozenset(item["name"] for item in jobs if item["tested"])
        collected = frozenset(item["name"] for item in tests)
        concluded = [*self._plan.conclude(Results(tested_jobs, statements, collected))]
        replaced = {(item["kind"], item["name"]) for item in concluded}
        for (kind, job, name), item in sorted(self._reports.items()):
            if kind == Owed.FINDING and not item["tested"]:
                yield not_tested(kind, name, item["detail"], code, job)
            elif kind == Owed.PACKAGE:
                is_owed = job not in self._options.supplementary | self._options.resting
                yield not_tested(kind, name, item["detail"], code if is_owed else 0, job)
            elif kind in (Owed.MODULE, Owed.OPERATION) and (kind, name) not in replaced:
                success = self._reports.get((Owed.SUCCESS, job, name))
                if success is not None and not success["tested"]:
                    item["never_succeeded"] = success["detail"]
                yield item
        yield from (*self._check_errors(), *self._plan.omitted, *concluded)

    def _single_tests(self, code: int) -> Iterator[Item]:
        for name, job in self._jobs.items():
            if job.engine.capabilities.tests_project:
                for test in together(self._tests[name]):
                    item = suite_item_of(test, name, code)
                    examples = self._reports.get((Owed.EXAMPLES, name, test.test))
                    if examples and not (item["tested"] or test.executions or test.note):
                        item = not_tested(Owed.TEST, test.test, examples["detail"], code, name)
                    yield item
        # The user has asked pytest to pass over broken files, but a change must not break more.
        broken_code = code if self._options.is_old_gap else 0
        for (kind, owner, name), item in sorted(self._reports.items()):
            if kind in (Owed.TEST, Owed.SCENARIO):
                yield item
            elif kind == Owed.BROKEN_TESTS:
                yield not_tested(Owed.TEST, name, item["detail"], broken_code, owner)

    def _held_back(self, code: int) -> Iterator[Item]:
        for (kind, job, name), item in sorted(self._reports.items()):
            if kind == Owed.HELD_BACK:
                yield not_tested(Owed.FINDING, name, item["detail"], code, job)

    def _excused(self, item: Item, end: events.RunFinished) -> Item:
        """Return an item without its exit code if the base of the change has the same gap."""
        is_old = self._options.is_old_gap
        # Asking the base takes time, and cannot help a run that does not pass anyway.
        is_lost = end.exit_code == FAILED or end.stop_reason.is_cut_short
        if item["exit_code"] and is_old is not None and not is_lost and is_old(item):
            return as_old(item)
        return item

    def _open_crashes(self, code: int) -> Iterable[Item]:
        """Return one item for each open crash, which is tested if any of its jobs replayed it."""
        found: dict[str, Item] = {}
        for (kind, job, name), item in sorted(self._reports.items()):
            if kind == Owed.OPEN_CRASH and item["tested"]:
                found[name] = item
            elif kind == Owed.OPEN_CRASH:
                own = code if self._needs_verdict(name, job) else 0
                found.setdefault(name, not_tested(kind, name, item["detail"], own, job))
        return found.values()

    def _needs_verdict(self, name: str, job: str) -> bool:
        crash = pending.known(self._plan.home, (name,))
        if not isinstance(crash, Crash):  # it was dismissed in the meantime
            return False
        return verdicts.needs_verdict(crash, self._jobs[job], self._options.fail_on)

    def _check_errors(self) -> Iterable[Item]:
        """Return one item for each bug of a check, however many jobs have met it."""
        found: dict[str, Item] = {}
        for (kind, job, name), item in sorted(self._reports.items()):
            if kind == Owed.CHECK:
                found.setdefault(name, not_tested(kind, name, item["detail"], BROKEN, job))
        return found.values()

    def _job(self, job: Job, code: int) -> Item:
        name = job.name
        if refusal := self._refusals.get(name):
            # Nobody has made a mistake in naming a job that was only discovered.
            is_discovered = name in self._options.optional and len(self._jobs) > 1
            code = code if is_discovered else refusal.exit_code
            item = not_tested(Owed.JOB, name, refusal.message, code, name)
            return {**item, "is_skip": True} if SKIPPED in refusal.message else item
        if problem := self._problems.get(name):
            item = not_tested(Owed.JOB, name, problem.text, code, name)
            return {**item, "is_skip": True} if problem.is_skip else item
        if self._has_no_scenario(name):
            reason = "all of its scenarios were left out; see their reasons"
            return {**not_tested(Owed.JOB, name, reason, code, name), "is_skip": True}
        if not self._executions[name]:
            return not_tested(Owed.JOB, name, "the run ended before its turn", code, name)
        return was_tested(Owed.JOB, name, counted(self._executions[name], "execution"), name)

    def _has_no_scenario(self, job: str) -> bool:
        """Return whether the job is a suite of which no scenario applies to the subject."""
        reports = [item for key, item in self._reports.items() if key[:2] == (Owed.SCENARIO, job)]
        return bool(reports) and all(item["detail"].startswith(LEFT_OUT) for item in reports)

    def _is_excused(self, job: Job, end: events.RunFinished) -> bool:
        """Return whether the run may pass without a job that is optional or does not apply."""
        options = self._options
        refusal = self._refusals.get(job.name)
        if job.name in options.supplementary:
            return True
        if self._has_no_scenario(job.name) and job.name not in self._problems:
            return refusal is None
        if refusal is None or job.name in self._ready:
            return False
        if not (refusal.is_optional or job.name in options.optional):
            return False
        # Asking the base takes time, and cannot change the verdict of a run that has failed.
        if options.is_required is None or end.exit_code == FAILED:
            return True
        return not options.is_required(job, refusal.message)

    def _kept_inputs(self, code: int) -> Iterator[Item]:
        for (_, name, _), jobs in self._kept.items():
            reports = [
                *filter(None, (self._reports.get((Owed.KEPT_INPUT, it, name)) for it in jobs))
            ]
            unselected = [self._reports.get((Owed.UNSELECTED_INPUT, job, name)) for job in jobs]
            if replayed := [report for report in reports if report["tested"]]:
                yield replayed[0]
            elif unselected[0] and all(unselected):
                yield not_tested(Owed.KEPT_INPUT, name, unselected[0]["detail"], 0, jobs[0])
            else:
                reason = reports[0]["detail"] if reports else "nothing replayed it"
                yield not_tested(Owed.KEPT_INPUT, name, reason, code, jobs[0])


def _has_found(job: Job, kept: str) -> bool:
    """Return whether the record of a kept input names the job's package."""
    record = input_records.read(regressions.folder_to_keep_in(job.selected) / kept)
    return record.package == job.package


def suite_item_of(test: SuiteTestFinished, job: str, code: int) -> Item:
    """Return the item of a test. It asks for the exit code only if pytest would not pass."""
    if test.failures or test.expected_failures or test.has_died:
        return was_tested(Owed.TEST, test.test, "it failed", job)
    if test.objection:
        return not_tested(Owed.TEST, test.test, test.objection, code, job)
    if test.executions and not test.is_vacuous:
        return was_tested(Owed.TEST, test.test, counted(test.executions, "execution"), job)
    usual = "no test case ran to its end" if test.executions else "the run ended before its turn"
    return not_tested(Owed.TEST, test.test, test.note or usual, code if test.idle else 0, job)


class OpenCrashes:
    """A cache of the tests that each open crash has an example for."""

    def __init__(self, home: Home) -> None:
        self._home = home
        self._tests: dict[str, set[str]] = {}

    def of_test(self, test: str, crashes: Iterable[str]) -> tuple[str, ...]:
        """Return those of the crashes that are open and belong to a test."""
        return tuple(sorted(crash for crash in crashes if test in self._tests_of(crash)))

    def _tests_of(self, name: str) -> set[str]:
        if name not in self._tests:
            self._tests[name] = set()
            with contextlib.suppress(FarmError):  # it was removed or merged in the meantime
                crash = store.load(self._home, name)
                if crash.is_open:
                    self._tests[name] = {case["test"] for case in failing_cases(crash)}
        return self._tests[name]
