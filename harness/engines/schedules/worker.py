"""The worker that tries generated fault schedules on a cluster, and shrinks those that fail."""

from __future__ import annotations

import collections
import dataclasses
import os
import pathlib
import signal
import sys
import time
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.harness.engines.schedules.pool import ScheduleResult, TrialPool
from fuzzfarm.harness.failures.failure import Failure, to_record
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.workers import confinement, lifecycle
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import (
    InternalError,
    LeftOut,
    Over,
    Progress,
    Reproduced,
)
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.frontends.cluster import generating, replaying
from fuzzfarm.targets.frontends.cluster.running import can_partition
from fuzzfarm.targets.frontends.cluster.schedules import CUTS, Schedule
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.frontends.cluster.shrinking import Shrinker
from fuzzfarm.targets.support.errors import FarmError, MissingError

MOST_TRIALS: Final = 30
"""The number of trials after which a run stops shrinking one finding."""
TIMED: Final = ("membership:", "convergence:", "one-leader:")
"""The promises that depend on a time limit, so that a single failure is no proof."""
POLL_S: Final = 0.2
CLEAN_UP_S: Final = 1.5
SHRINKING_SHARE: Final = 0.5
"""The share of the time budget that may go into shrinking."""
MOST_REFUSALS: Final = 3
"""The number of trials in a row that may fail to start after the cluster has worked once."""


@dataclasses.dataclass(slots=True)
class _Finding:
    expected: str
    shrinker: Shrinker[Failure]
    trials: int = 0


class ScheduleFindings:
    """The findings of a worker, by fingerprint."""

    def __init__(self, spec: Spec, channel: Channel) -> None:
        self._folder = pathlib.Path(spec.folder)
        self._channel = channel
        self._known = frozenset(spec.known_failures)
        self._seen: set[str] = set()
        self._open: dict[str, _Finding] = {}
        self._reports = 0
        self.counts: collections.Counter[str] = collections.Counter()
        """The failures since the last progress message, by fingerprint."""

    @property
    def are_open(self) -> bool:
        """Whether a finding is being confirmed or shrunk."""
        return bool(self._open)

    def add(self, result: ScheduleResult) -> None:
        """Apply a trial to all open findings, and report their state, so that none can be lost."""
        failures = {fingerprint(it, ()): (key, it) for key, it in result.failures.items()}
        self.counts.update(failures.keys() & self._seen)  # storing a crash counts the first
        for identity, (expected, _) in failures.items():
            if identity not in self._seen:
                self._seen.add(identity)
                self._open[identity] = _Finding(expected, Shrinker(result.schedule))
        for identity, finding in list(self._open.items()):
            failure = failures[identity][1] if identity in failures else None
            finding.shrinker.record(result.schedule, failure, is_decided=not result.undecided)
            self._report(identity, is_final=identity in self._known)

    def next(self, running: Sequence[Schedule], *, may_shrink: bool) -> Schedule | None:
        """Return the schedule that a finding needs next, if any. Close those that need no more."""
        for identity, finding in sorted(self._open.items(), key=lambda item: item[1].trials):
            shrinks = may_shrink and finding.trials < MOST_TRIALS
            if schedule := finding.shrinker.next(running, may_shrink=shrinks):
                finding.trials += 1
                return schedule
            if finding.shrinker.next((), may_shrink=shrinks) is None:
                self._report(identity, is_final=True)
        return None

    def _report(self, identity: str, *, is_final: bool) -> None:
        finding = self._open.pop(identity) if is_final else self._open[identity]
        schedule, tally = finding.shrinker.best()
        assert tally.failure is not None, "a finding begins with a trial that failed"
        failed, tries = tally.failed, tally.tries
        if tries == 1 or (failed == 1 and finding.expected.startswith(TIMED)):
            failed, tries = 0, tries - 1
        self._reports += 1
        path = self._folder / f"schedule-{self._reports}"
        path.write_text(str(dataclasses.replace(schedule, expected=finding.expected)), "utf-8")
        record = to_record(tally.failure)
        self._channel.send(Reproduced(identity, record, str(path), failed, tries, is_final))


class Counts:
    """The totals of all finished trials."""

    def __init__(self) -> None:
        self.schedules = 0
        """The number of generated schedules that were tried. They are the job's executions."""
        self.untested: collections.Counter[str] = collections.Counter()
        """The number of those that gave no verdict, by reason."""
        self.repeats = 0
        """The number of further trials, which confirmed or shrank a finding."""
        self._trials = collections.Counter({"passed": 0, "failed": 0, "undecided": 0})
        self._reasons: collections.Counter[str] = collections.Counter()
        self._faults: collections.Counter[str] = collections.Counter()
        self._operations: collections.Counter[str] = collections.Counter()

    def add(self, result: ScheduleResult, *, is_repeat: bool) -> None:
        """Count a finished trial."""
        outcome = "failed" if result.failures else "undecided" if result.undecided else "passed"
        self._trials[outcome] += 1
        self._reasons.update(result.undecided)
        self._faults.update(step.action for step in result.schedule.faults)
        self._operations.update(result.operations)
        self.repeats += is_repeat
        self.schedules += not is_repeat
        if outcome == "undecided" and not is_repeat:
            self.untested[result.undecided[0]] += 1

    def note(self, faults: tuple[str, ...]) -> str:
        """Return the lines for the summary. `faults` are those that the run may inject."""
        repeats = f" ({self.repeats} of them to confirm and shrink)" if self.repeats else ""
        lines = [
            f"trials: {_listed(self._trials)}{repeats}",
            f"faults: {_listed({fault: self._faults[fault] for fault in faults})}",
        ]
        if self.schedules and (missed := [it for it in faults if not self._faults[it]]):
            lines.append(f"not tried yet: {', '.join(missed)}; give the run more time")
        if self._operations:
            lines.append(f"operations: {_listed(self._operations)}")
        lines += [f"undecided in {n} of them: {why}" for why, n in self._reasons.most_common(3)]
        return "\n".join(lines)


def _listed(counts: Mapping[str, int]) -> str:
    return ", ".join(f"{count:,} {name}" for name, count in counts.items())


class ScheduleWorker:
    """The state of a worker that keeps several trials running."""

    def __init__(self, context: WorkerContext) -> None:
        spec, channel, loaded = context.spec, context.channel, context.loaded
        settings: ClusterSettings = loaded.adapter
        self._spec = spec
        self._channel = channel
        # It stays empty: if the worker dies, no schedule is to blame.
        last_input.create(context.folder, 0)
        self._faults = _possible_faults(settings, channel)
        self._schedules = generating.schedules(settings.nodes, self._faults, spec.seed)
        self._at_once = replaying.trials_at_once(settings)
        self._pool = TrialPool(settings, loaded.check.timeout_s)
        self._findings = ScheduleFindings(spec, channel)
        self._counts = Counts()
        self._generated: list[Schedule] = []
        """The running trials that belong to the search, and not to a finding."""
        self._shrinking_s = 0.0
        self._refusals = 0
        self._is_stopping = False

    def fuzz(self) -> None:
        """Try schedules until SIGTERM arrives or `Spec.executions` are done, and then exit."""
        signal.signal(signal.SIGTERM, self._stop)
        self._report()  # the first progress line must not be about coverage
        self._channel.send_ready()
        try:
            self._search()
        finally:
            self._pool.close(CLEAN_UP_S)
        os._exit(0)

    def _search(self) -> None:
        while not self._is_stopping:
            self._fill()
            if not self._pool.running:
                self._channel.send(Over())
                break
            began_s = time.monotonic()
            for result in self._pool.finished(POLL_S):
                if result.failures or not self._is_stopping:  # SIGTERM also ends the trials
                    self._take(result)
            self._shrinking_s += (time.monotonic() - began_s) * self._findings.are_open
            self._report()

    def _stop(self, _number: int, _frame: object) -> None:
        self._is_stopping = True

    def _fill(self) -> None:
        """Start trials in the free slots. Findings come before the search."""
        may_shrink = self._shrinking_s < SHRINKING_SHARE * self._spec.budget_s
        # After a failure to start, one trial alone shows whether the load was the cause.
        while len(self._pool.running) < (1 if self._refusals else self._at_once):
            schedule = self._findings.next(self._pool.running, may_shrink=may_shrink)
            if schedule is None:
                if self._counts.schedules + len(self._generated) == self._spec.executions:
                    return
                schedule = next(self._schedules)
                self._generated.append(schedule)
            self._pool.start(schedule)

    def _take(self, result: ScheduleResult) -> None:
        if result.bug:
            self._channel.send(InternalError(result.bug))
            os._exit(lifecycle.INTERNAL_ERROR)
        if blocked := confinement.blocked_server():  # its failures would be the sandbox's
            raise MissingError(f"a trial cannot be judged, because {blocked}")
        self._refusals = self._refusals + 1 if result.refusal else 0
        if result.refusal:
            has_worked = self._counts.schedules > self._counts.untested.total()
            is_hopeless = self._refusals >= MOST_REFUSALS or not (has_worked or self._pool.running)
            if is_hopeless or not isinstance(result.refusal, MissingError):
                raise result.refusal
            result = dataclasses.replace(result, undecided=(str(result.refusal).split("\n")[0],))
        is_repeat = result.schedule not in self._generated
        if not is_repeat:
            self._generated.remove(result.schedule)
        self._counts.add(result, is_repeat=is_repeat)
        self._findings.add(result)

    def _report(self) -> None:
        counts, failures = self._counts, dict(self._findings.counts)
        self._findings.counts.clear()
        doing = " (confirming and shrinking)" if self._findings.are_open else ""
        self._channel.send(
            Progress(
                executions=counts.schedules,
                slowest_s=0.0,
                counts=failures,
                known_hangs=(),
                sampled=0,
                seen=0,
                singletons=0,
                note=counts.note(self._faults),
                untested=dict(counts.untested),
                scenario=f"{counts.schedules + (not doing)}{doing}",
            )
        )


def _possible_faults(settings: ClusterSettings, channel: Channel) -> tuple[str, ...]:
    """Return the faults that this machine can inject, and report the others as left out."""
    allowed = generating.allowed_faults(settings)
    if not allowed:
        raise FarmError(
            f"a single node cannot have the faults {', '.join(settings.faults)}: add nodes"
        )
    cuts = () if can_partition() else tuple(it for it in allowed if it in CUTS)
    if cuts == allowed:
        raise MissingError(f"all of its faults cut the network, but {replaying.NO_NAMESPACES}")
    if cuts:
        channel.send(LeftOut("fault", cuts, replaying.NO_NAMESPACES))
    return tuple(it for it in allowed if it not in cuts)


DRIVE = lifecycle.Drive(ScheduleWorker)


def main(arguments: list[str]) -> int:
    """Run the job in the spec file named by the only argument."""
    return lifecycle.main(arguments, DRIVE)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
