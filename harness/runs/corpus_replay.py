"""A run that executes existing inputs once and mutates nothing, like libFuzzer with `-runs=0`.

It has no workers. A failure comes from a replay in a clean process, so it is already confirmed.
"""

from __future__ import annotations

import itertools
import os
import pathlib
import time
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.corpora import existing_inputs
from fuzzfarm.harness.events.events import (
    Envelope,
    Event,
    Evidence,
    JobFinished,
    JobNotTested,
    JobRefused,
    JobStarted,
    Noticed,
    Progress,
)
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.jobs import input_files, replay_cases
from fuzzfarm.harness.jobs.input_files import Input
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import ReplayOutcome
from fuzzfarm.harness.jobs.replay_evidence import gap_in_kept
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.planning.options import Options, Stop
from fuzzfarm.harness.runs import verdicts
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.confirmation.reproduction import Trials
from fuzzfarm.harness.runs.confirmation.suspects import Suspect, Verdict
from fuzzfarm.harness.runs.results import run_started
from fuzzfarm.harness.runs.run_status import cause_of
from fuzzfarm.harness.support.exit_status import BROKEN
from fuzzfarm.harness.support.home import Home, home_option
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.support.errors import FarmError

REPORT_S: Final = 5.0
"""The interval between two progress events."""


class CorpusReplay:
    """The replay of the jobs' inputs, one job after another. `files` replace all other inputs."""

    def __init__(
        self, home: Home, jobs: Sequence[Job], options: Options, files: Sequence[pathlib.Path]
    ) -> None:
        self._home = home
        self._jobs = jobs
        self._options = options
        self._files = files
        self._folder = home.run(options.run)
        suffix = home_option(home.root) if options.elsewhere else ""
        self._findings = Findings(home, options.run, Trials(self._folder / "trials", 1), suffix)
        self._began_s = time.monotonic()
        self._has_run = False

    def events(self, stop: Stop) -> Iterator[Envelope]:
        """Replay the inputs and yield all events, from `RunStarted` to `RunFinished`."""
        yield self._envelope(run_started(self._options, self._jobs))
        error: Exception | None = None
        try:
            for job in self._jobs:
                if not stop.requested:
                    yield from (self._envelope(event, job) for event in self._replay(job, stop))
        except Exception as raised:  # any error must leave a summary; it is raised below
            error = raised
        self._findings.flush()
        yield from (
            self._envelope(description, job) for job, description in self._findings.descriptions()
        )
        reason = StopReason.REPLAYED if self._has_run else StopReason.NOTHING_LEFT
        if stop.requested:
            reason = StopReason.INTERRUPTED
        if error := error or stop.error or self._findings.error:
            reason, error = cause_of(error, self._folder)
        found = self._findings.found
        end = verdicts.finished(
            found,
            reason.stored(error),
            has_failed=bool(verdicts.failing(found, self._options.fail_on)),
            wall_s=time.monotonic() - self._began_s,
        )
        yield self._envelope(end)
        if error is not None:
            raise error

    def _replay(self, job: Job, stop: Stop) -> Iterator[Event]:
        began_s = time.monotonic()
        executions = 0
        failed = 0
        left_out = 0
        inputs = existing_inputs.of(self._home, job, self._options.seeds, self._files)
        inherited = self._options.inherited.get(job.name, {}).items()
        kept = [Input(f"the regression input {crash}", data) for crash, data in inherited]
        inputs = itertools.chain(kept, inputs)
        reported_s = began_s
        owed = existing_inputs.kept_by_content(job, dict(inherited))
        yield JobStarted(os.getpid(), 0, job.subject_version, job.is_reference)
        try:
            with replay_cases.replaying(self._home, job) as replayer:
                results = input_files.replayed(
                    job,
                    replayer,
                    inputs,
                    lambda: stop.requested or stop.error is not None,
                    is_alone=lambda item: item.data in owed,
                )
                for item, outcome in results:
                    executions += outcome.refused is None
                    failed += outcome.failure is not None
                    left_out += outcome.refused is not None and self._is_named(item)
                    yield from self._judge(job, item, outcome)
                    for name in owed.get(item.data, ()):
                        gap = None if outcome.failure else gap_in_kept(outcome, job, name, None)
                        detail = gap.reason if gap else "it was replayed"
                        yield Evidence(Owed.KEPT_INPUT, (name,), gap is None, detail)
                    if time.monotonic() - reported_s >= REPORT_S:
                        reported_s = time.monotonic()
                        yield self._progress(job, executions, reported_s - began_s)
        except FarmError as error:
            yield JobRefused(str(error), error.exit_code)
            return
        self._has_run = True
        note = f"{failed:,} of {counted(executions, 'input')} failed; nothing was mutated"
        yield self._finished(job, executions, time.monotonic() - began_s, note)
        if left_out or not (executions or stop.requested):
            yield (
                JobNotTested("undecided", f"{counted(left_out, 'input')} could not be run", "")
                if left_out
                else JobNotTested("idle", "it has no input to run", "name a folder of inputs")
            )

    def _is_named(self, item: Input) -> bool:
        """Return whether the user named the input or its folder, so that it has to run."""
        path = pathlib.Path(item.name)
        return any(map(path.is_relative_to, (*self._files, *self._options.seeds)))

    def _judge(self, job: Job, item: Input, outcome: ReplayOutcome) -> Iterator[Event]:
        if outcome.refused is not None and outcome.exit_code == BROKEN:
            name, _, detail = outcome.refused.partition(": ")
            yield Evidence(Owed.CHECK, (name,), False, detail)
            yield Noticed(f"{item.name} has no verdict, because of a bug in fuzzfarm")
        elif outcome.refused is not None:
            yield Noticed(f"{item.name} was not run: {outcome.refused}")
        if outcome.failure is None:
            return
        fingerprint = outcome.fingerprint or ""
        suspect = Suspect(job, fingerprint, outcome.failure, outcome.smaller or item.data)
        events = [*self._findings.judge([Verdict(suspect, outcome.failure, fingerprint, 1, 1)])]
        yield Noticed(f"{item.name} fails")
        yield from (event for _, event in events)

    def _progress(self, job: Job, executions: int, active_s: float) -> Progress:
        rate = round(executions / active_s, 1)
        crashes = self._findings.crashes_of(job)
        return Progress(executions, rate, 0, 0, executions, crashes, 0.0, round(active_s, 3))

    def _finished(self, job: Job, executions: int, active_s: float, note: str) -> JobFinished:
        corpus = self._home.corpus(job.selected.found.name, job.corpus)
        return JobFinished(
            executions=executions,
            edges=0,
            features=0,
            corpus=sum(1 for _ in corpus.glob("?" * 64)),
            crashes=self._findings.crashes_of(job),
            active_s=round(active_s, 3),
            share=round(1 / len(self._jobs), 4),
            slowest_s=0.0,
            chance_next_hour=None,
            features_seen_once=0,
            sampled_executions=0,
            note=note,
            unit="input",
            no_estimate="the run only replayed inputs",
        )

    def _envelope(self, event: Event, job: Job | None = None) -> Envelope:
        return Envelope(self._options.run, time.time(), job.name if job else None, event)
