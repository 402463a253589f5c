"""Builds the events that sum up a job and a run."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from fuzzfarm.harness.events.events import Event, JobFinished, JobNotTested, Progress, RunStarted
from fuzzfarm.harness.events.records import rule_counts
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.failures.unfinished import is_unfinished
from fuzzfarm.harness.jobs import confinement
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.output import rejections
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.planning.project_python import entry
from fuzzfarm.harness.runs import base_verdicts, health, verdicts
from fuzzfarm.harness.runs.confirmation import novelty
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.instrumentation_fallback import InstrumentationFallback
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.runs.searches import Searches
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.harness.runs.totals import Totals
from fuzzfarm.targets.support.errors import MissingError


def run_started(options: Options, jobs: Sequence[Job]) -> RunStarted:
    """Return the first event of a run."""
    return RunStarted(
        selections=options.selections,
        jobs=tuple(job.name for job in jobs),
        budget_s=options.budget_s,
        seed=options.seed,
        parallel=options.parallel,
        command=options.command,
        executions=options.executions,
        python=entry.description(),
        plateau_s=options.plateau_s,
        fail_on=options.fail_on,
        shares_executions=options.sharing is not None,
        prepared_s=options.prepared_s and round(options.prepared_s, 3),
        saving_s=options.saving_s,
    )


def progress(slots: Slots, index: int, findings: Findings, searches: Searches) -> Progress:
    """Return the current figures of the job with this index."""
    running = slots.jobs[index]
    totals = running.totals
    return Progress(
        executions=totals.executions,
        executions_per_s=round(running.rate(), 1),
        edges=totals.edges,
        features=totals.features,
        corpus=running.corpus.size(),
        crashes=findings.crashes_of(running.job),
        slowest_s=totals.slowest_s,
        active_s=round(slots.turns.ran_s(index), 3),
        scenario=totals.scenario,
        discovered_at=searches.take_discoveries(running),
    )


def newly_ended(jobs: Sequence[RunningJob], is_replayed: Callable[[str], bool]) -> list[RunningJob]:
    """Return the unreported jobs whose lanes have all ended, and that wait for no replay."""
    unreported = [running for running in jobs if not running.is_reported]
    working = {
        running.job.selected.name
        for running in unreported
        if running.worker is not None or (running.refused is None and not running.over)
    }
    return [
        running
        for running in unreported
        if (name := running.job.selected.name) not in working and not is_replayed(name)
    ]


def final_events(
    slots: Slots,
    findings: Findings,
    searches: Searches,
    jobs: Sequence[RunningJob],
    unhealthy: Sequence[tuple[Job, JobNotTested]],
) -> Iterator[tuple[Job, Event]]:
    """Yield the last events of these jobs, unless they have been reported before."""
    due = [running for running in jobs if not running.is_reported]
    for running in due:
        running.is_reported = True
        if running.started:  # results from before a job's error are still valid
            yield from ((running.job, test) for test in running.tally.finished())
        if running.started and running.refused is None:
            end = job_finished(slots, slots.jobs.index(running), findings)
            yield running.job, searches.finish(running, end)
    names = {running.job.name for running in due}
    yield from ((job, problem) for job, problem in unhealthy if job.name in names)


def job_finished(slots: Slots, index: int, findings: Findings) -> JobFinished:
    """Return the last event of the job with this index, without the estimate."""
    running = slots.jobs[index]
    totals = running.totals
    active_s = slots.worked_s(index)
    return JobFinished(
        executions=totals.executions,
        edges=totals.edges,
        features=totals.features,
        corpus=running.corpus.size(),
        crashes=findings.crashes_of(running.job),
        active_s=round(active_s, 3),
        share=round(slots.turns.share(index), 4),
        slowest_s=totals.slowest_s,
        chance_next_hour=None,
        features_seen_once=totals.singletons,
        sampled_executions=totals.sampled,
        silent_exemptions=tuple(sorted(totals.silent or ())),
        note=totals.note,
        blocked_executions=totals.stopped,
        rejections=rejections.records(totals.rejections),
        unit="schedule" if running.job.engine.capabilities.repeats_trials else "execution",
        plateau_s=totals.plateau_s,
        strategies=totals.strategies,
        activities=totals.activities(running.start_s or 0.0, active_s),
        api=totals.api,
        rules=rule_counts(totals.rules),
        examples=running.limit.uncounted(totals.executions, running.restarts + 1),
    )


def not_tested(
    slots: Slots, findings: Findings, fallback: InstrumentationFallback, reason: StopReason
) -> list[tuple[Job, JobNotTested]]:
    """Return the jobs that began and fail the health check, in a run that ended for this reason."""
    if reason.is_cut_short:
        return []  # the exit code already shows that there is no verdict
    found = []
    run_executions = sum(running.totals.executions for running in slots.jobs)
    for index, running in enumerate(slots.jobs):
        totals = running.totals
        job = running.job
        refusal, code = running.refused or ("", 0)
        # Jobs that stopped for any other error are reported as jobs that could not run.
        was_cut_short = code == MissingError.exit_code and totals.executions > 1
        if not running.started or (refusal and not was_cut_short):
            continue
        is_finite = job.engine.capabilities.is_finite  # each scenario is retried by itself
        unconfirmed = max(
            source(job, totals.failures) for source in (findings.unconfirmed, fallback.unremedied)
        )
        lanes = slots.lanes()[job.selected.name]
        is_blind = totals.is_blind and not totals.edges and not job.uninstrumented
        # An application may be an instance of a package's class. Its responses show that it ran.
        is_wrapped = job.selected.subject.is_application and job.selected.subject.described is None
        facts = health.HealthFacts(
            executions=totals.executions - totals.repeated,
            refusal=refusal,
            is_blind=is_blind and not is_wrapped,
            instrument=job.selected.subject.instrument,
            unreached=_unreached(running),
            starved_s=totals.starved_working_s,
            other_lanes=sum(slots.jobs[lane].totals.executions for lane in lanes if lane != index),
            run_executions=run_executions,
            failures=totals.failures.total(),
            unconfirmed=(0, "") if is_finite else unconfirmed,
            untested=totals.untested,
            blocked=totals.stopped,
            blocked_server=confinement.blocked_server(job.selected.name),
            lanes=[slots.jobs[lane].totals for lane in lanes],
            checks=_of_all_checks(slots.jobs, job),
            idle_tests=tuple(test.test for test in running.tally.finished() if test.idle),
            waited_s=slots.worked_s(index),
            has_work=not running.over,
            is_in_trial=running.ready and job.engine.capabilities.repeats_trials,
        )
        if (problem := health.check(facts)) is not None:
            found.append((job, problem))
    return found


def extend_budget(slots: Slots, findings: Findings, fallback: InstrumentationFallback) -> None:
    """Give out the rest of a shared budget, once all jobs have ended."""
    if slots.shared is None or slots.alive():
        return
    problems = not_tested(slots, findings, fallback, StopReason.EXECUTIONS)
    curable = (health.UNREACHED, health.UNCALLED, health.UNJUDGED, "blind", "undecided")
    slots.shared.extend({job.name for job, problem in problems if problem.reason in curable})


def _of_all_checks(jobs: Sequence[RunningJob], job: Job) -> list[Totals]:
    """Return the totals for a job's subject. Any check may be the one that judges a promise."""
    found, subject = job.selected.found, job.selected.subject_name
    alike = [
        running
        for running in jobs
        if (running.job.selected.found.name, running.job.selected.subject_name)
        == (found.name, subject)
        and running.totals.executions
    ]
    has_all = {running.job.selected.check_name for running in alike} >= {*found.target.checks}
    return [running.totals for running in alike] if has_all else []


def _unreached(running: RunningJob) -> str:
    """Return the package that the job's harness imports and has never called, or ""."""
    described = running.job.selected.subject.described
    return described.project if described and running.totals.has_reached is False else ""


def run_finished(
    slots: Slots,
    findings: Findings,
    options: Options,
    reason: StopReason,
    error: Exception | None,
    unhealthy: Sequence[tuple[Job, JobNotTested]],
) -> Iterator[tuple[Job | None, Event]]:
    """Yield the last events of a run that ended for this reason, up to `RunFinished`."""
    found = findings.found
    # A check that fails before it calls the subject has not found a bug in the subject.
    broken = {job.selected.name for job, problem in unhealthy if problem.reason == health.UNREACHED}
    excused = findings.only_of(broken)
    base = verdicts.NO_BASE
    if not reason.is_error:
        base = yield from base_verdicts.compared(findings, options, excused)
    failing = verdicts.failing(found, options.fail_on, {*excused, *base.old, *base.unsettled})
    if reason is StopReason.INTERRUPTED and options.compare_with_base is None:
        # The user has chosen not to wait for the replay of a failure that a worker has seen.
        unjudged = verdicts.unjudged(found, options.fail_on)
        failing += [name for name in unjudged if not is_unfinished(findings.failure_of(name))]
    end = verdicts.finished(
        found,
        reason.stored(error),
        has_failed=bool(failing),
        wall_s=slots.passed_s(),
        fixed=findings.fixed,
        base=base,
    )
    is_complete = not reason.is_error and reason is not StopReason.INTERRUPTED
    if options.mode.decides_novelty and options.records_returns and is_complete:
        novelty.record_returns(findings.home, set(end.regressed_crashes) - excused)
    yield None, end
