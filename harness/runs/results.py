"""Builds the events that sum up a job and a run."""

from __future__ import annotations

from fuzzfarm.harness.runs.ending import exit_code
from fuzzfarm.harness.runs.estimate import chance_next_hour
from fuzzfarm.harness.runs.events import JobFinished, RunFinished
from fuzzfarm.harness.runs.findings import Findings
from fuzzfarm.harness.runs.options import Options
from fuzzfarm.harness.runs.places import Places


def job_finished(places: Places, index: int, findings: Findings) -> JobFinished:
    """Return the last event of the job with this index."""
    running = places.jobs[index]
    totals, active_s = running.totals, places.worked_s(index)
    return JobFinished(
        executions=totals.executions,
        edges=totals.edges,
        features=totals.features,
        corpus=running.corpus.size(),
        crashes=findings.crashes_of(running.job),
        active_s=round(active_s, 3),
        share=round(places.turns.share(index), 4),
        slowest_s=totals.slowest_s,
        chance_next_hour=chance_next_hour(totals.singletons, totals.sampled, active_s),
        features_seen_once=totals.singletons,
        sampled_executions=totals.sampled,
        silent_exemptions=tuple(sorted(totals.silent or ())),
        note=totals.note,
        blocked_executions=totals.blocked,
    )


def run_finished(places: Places, findings: Findings, options: Options, reason: str) -> RunFinished:
    """Return the last event of a run that ended for this reason."""
    found = findings.found
    steady = options.steady
    certain = {
        crash: said
        for crash, said in found.items()
        if (said.state == "confirmed" if steady else said.failed_again)
    }
    new = tuple(crash for crash, said in certain.items() if said.new)
    back = tuple(crash for crash, said in certain.items() if said.regressed)
    known = tuple(crash for crash, said in certain.items() if not said.accepted)
    failing = {"new": new, "regressed": back, "known": known}
    return RunFinished(
        reason=reason,
        exit_code=exit_code(
            reason,
            [crash for kind in options.fail_on for crash in failing[kind]],
            places.jobs,
        ),
        new_crashes=new,
        known_crashes=tuple(crash for crash, said in certain.items() if not said.new),
        flaky_crashes=tuple(crash for crash in found if crash not in certain),
        wall_s=round(places.passed_s(), 3),
        regressed_crashes=back,
        fixed_crashes=tuple(findings.fixed),
    )
