"""Follows each kind of failure from its first trial to its shrunk schedule, and reports it."""

from __future__ import annotations

import collections
import dataclasses
import pathlib
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.engines.schedules.pool import ScheduleResult
from fuzzfarm.harness.failures.failure import Failure, to_record
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import Reproduced
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.frontends.cluster.schedules import Schedule
from fuzzfarm.targets.frontends.cluster.shrinking import Shrinker

MOST_TRIALS: Final = 30
"""The number of trials after which a run stops shrinking one finding."""
TIMED: Final = ("membership:", "convergence:", "one-leader:")
"""The promises that depend on a time limit, so that a single failure is no proof."""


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
