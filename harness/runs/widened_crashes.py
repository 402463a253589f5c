"""Reports a known crash as new if it fails for a stored input that passed on earlier code.

One ID can stand for several bugs, so an open crash would otherwise hide the next one. A project
without open crashes needs no baselines, because each of its failures is news anyway.
An input is not compared if its test, the subject's settings or the version of fuzzfarm has changed.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import shlex
import time
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes import rulings, store
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.examples import with_example, with_witnesses
from fuzzfarm.harness.crashes.facts import Example, Widening
from fuzzfarm.harness.events.events import Event, Noticed
from fuzzfarm.harness.failures.meaning import digest
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Replayer
from fuzzfarm.harness.jobs.witness_replays import FailedInput
from fuzzfarm.harness.output.crash_description import describe
from fuzzfarm.harness.runs.confirmation.baselines import JobBaseline, has_baseline
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.confirmation.reproduction import SURE_HANG
from fuzzfarm.harness.runs.fix_check import shown_input
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.support import signals
from fuzzfarm.harness.workers.timing.activities import Activity
from fuzzfarm.targets.support import deadlines, progress
from fuzzfarm.targets.support.errors import FarmError

REPLAYS: Final = 10
"""The replays that must all fail. Among hundreds of inputs, a flaky one would often fail five."""
MOST_CANDIDATES: Final = 3
"""The number of inputs with one failure that are replayed in clean processes."""
SHARE: Final = 0.05
"""The share of a run's time in which inputs are added to baselines, within the next two limits."""
SHORTEST_S: Final = deadlines.scaled(2.0)
LONGEST_S: Final = 15.0


class WidenedCrashes:
    """The comparison of a run's jobs with their baselines."""

    def __init__(self, findings: Findings, jobs: Sequence[RunningJob]) -> None:
        self._findings = findings
        self._baselines = {
            running: JobBaseline(
                running.job, running.corpus, running.seeds_folder, running.history.earlier.baseline
            )
            for running in jobs
            if running.history and running.job.lane == 1 and has_baseline(running.job)
        }

    def events(self, run_s: float) -> Iterator[tuple[Job, Event]]:
        """Renew the baselines at the end of a run of `run_s` seconds, and yield the news."""
        try:
            yield from self._renew_all(run_s)
        except OSError as error:
            self._findings.error = error

    def _renew_all(self, run_s: float) -> Iterator[tuple[Job, Event]]:
        due = [running for running in self._baselines if self._is_due(running)]
        due.sort(key=lambda running: not self._findings.crashes_of(running.job))
        limit_s = min(max(SHARE * run_s, SHORTEST_S), LONGEST_S)
        failing = sum(bool(self._findings.crashes_of(running.job)) for running in due)
        end_s = time.monotonic() + limit_s
        for running in due:
            if time.monotonic() > end_s and not self._findings.crashes_of(running.job):
                break  # a job without failures has no news, and its older baseline still holds
            own = self._baselines[running]
            began_s = time.monotonic()
            with progress.phase("replaying the inputs that passed before"):
                candidates = own.renew(limit_s / max(failing, 1))
                confirmed = [*self._confirmed(running.job, candidates)]
            running.totals.elsewhere_s[Activity.CORPUS] += time.monotonic() - began_s
            for failed in confirmed:
                # The crash may have been dismissed meanwhile.
                with contextlib.suppress(FarmError):
                    yield from ((running.job, event) for event in self._report(failed))
            if running.history is not None and not signals.received():
                running.history.replace_baseline(own.baseline)

    def _is_due(self, running: RunningJob) -> bool:
        job = running.job
        if not running.totals.executions or running.refused is not None:
            return False
        if 2 * running.totals.untested.total() > running.totals.executions:
            return False  # a broken sample fails every input, and the baseline has to outlast that
        if self._findings.crashes_of(job):
            return True
        return (job.selected.found.name, job.package) in self._scopes_with_open_crashes

    @functools.cached_property
    def _scopes_with_open_crashes(self) -> Collection[tuple[str, str]]:
        """The targets and packages in which any job may fail under a known ID."""
        stored = (crash for crash in store.crashes(self._findings.home) if isinstance(crash, Crash))
        return {(crash.target, crash.package) for crash in stored if crash.is_open}

    def _confirmed(self, job: Job, candidates: Sequence[Sequence[bytes]]) -> Iterator[FailedInput]:
        has_known = any(not event.new for event in self._findings.found.values())
        if not (candidates and has_known):
            return
        with replay_cases.replaying(self._findings.home, job, deterministic=True) as replayer:
            for inputs in candidates:
                attempts = (
                    self._always_failing(replayer, job, data) for data in inputs[:MOST_CANDIDATES]
                )
                if failed := next(filter(None, attempts), None):
                    yield failed

    def _always_failing(self, replayer: Replayer, job: Job, data: bytes) -> FailedInput | None:
        """Return the failure of an input if each of its replays has the same one."""
        first = replayer.attempt(data)
        if first.failure is None:
            return None
        replays = SURE_HANG if first.failure.kind == "hang" else REPLAYS
        for _ in range(replays - 1):
            if signals.received() or replayer.attempt(data).fingerprint != first.fingerprint:
                return None
        return FailedInput(job, data, first.failure)

    def _report(self, failed: FailedInput) -> Iterator[Event]:
        findings = self._findings
        latest = failed.as_crash(findings.home)
        before = findings.found.get(latest.id)
        # The run has no crash for a failure that an `xfail` mark expects.
        if before is None or latest.id in findings.widened:
            return
        findings.widened.add(latest.id)
        if before.new or before.regressed:
            return
        stored = store.load(findings.home, latest.id)
        if stored.widening and stored.widening.source == widening_by(latest).source:
            return  # another job has reported it, or the baseline of that run was not saved
        text = f"now also fails for an input that passed before: {shown_input(latest)}"
        if rulings.read(rulings.place(failed.job.selected.found)).acceptance(stored):
            yield Noticed(f"{latest.id} is accepted, but {text}")
            return
        for _ in findings.confirm(failed, failed.job):
            pass  # its event would call the crash known once more
        own = findings.earlier.stored.failing_example(latest.id)
        stored = store.add(findings.home, latest.id, lambda known: _widened(known, latest, own))
        yield Noticed(f"{latest.id} counts as new, because it {text}")
        findings.found[latest.id] = findings.found[latest.id]._replace(
            new=True, accepted="", title=latest.title, size_bytes=len(latest.data)
        )
        yield findings.found[latest.id]
        if stored.data != latest.data:
            command = self._replay_command(failed, latest)
            findings.shown[latest.id] = describe(latest, failed.job, findings.suffix, command)

    def _replay_command(self, failed: FailedInput, crash: Crash) -> str:
        """Write an input that is not its crash's example, and return the command that runs it."""
        path = self._findings.run_folder / f"input-of-{crash.id}"
        path.write_bytes(failed.data)
        return shlex.join(["fuzz", "replay", str(path), failed.job.selected.name])


def widening_by(latest: Crash) -> Widening:
    """Return the record of a single occurrence whose input has passed on earlier code."""
    (trial,) = latest.trials.values()
    packages = trial.packages.own if trial.packages else ""
    source = digest(f"{trial.version} {trial.source} {packages}")
    return Widening(time.time(), shown_input(latest), source)


def _widened(known: Crash, latest: Crash, own: Example | None) -> Crash:
    """Return a crash with a new witness, and with the example that it had before this run.

    That example may be the only input of the first bug, and is the one that its issue describes.
    """
    widening = widening_by(latest)
    if own is not None:
        known = with_example(known, own)
        # The time keeps the example ahead of smaller ones in a merge.
        replaced_s = max(known.example.replaced_s, widening.time_s)
        example = dataclasses.replace(known.example, replaced_s=replaced_s)
        known = dataclasses.replace(known, example=example)
    witness = dataclasses.replace(latest.example.witness, time_s=widening.time_s)
    return dataclasses.replace(with_witnesses(known, [witness]), widening=widening)
