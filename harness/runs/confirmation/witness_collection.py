"""Stores some of the further failing inputs that workers send as witnesses of their crashes."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import time
from collections.abc import Container, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.crashes import pending, stored_cases, stored_meanings, witnesses
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.examples import with_witnesses
from fuzzfarm.harness.crashes.witnesses import Witness
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.meaning import meaning_of
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.runs.confirmation.known_failures import Known
from fuzzfarm.harness.runs.confirmation.reproduction import Trials
from fuzzfarm.harness.runs.confirmation.suspects import ReplayPurpose, Suspect, Verdict
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.further_inputs import MOST
from fuzzfarm.harness.workers.protocol.messages import FurtherInput
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import doubts

OF_RUN: Final = 4
"""The number of witnesses that a route gets from one run, which leaves room for later causes."""
MOST_OFFERS: Final = 10_000
STORE_S: Final = 1.0
"""The interval at which witnesses are stored."""

Key = tuple[str, str]
"""A job's selection and a fingerprint."""


@dataclasses.dataclass(slots=True)
class Offers:
    """The further inputs of one fingerprint of one job."""

    job: Job
    reports: list[FurtherInput] = dataclasses.field(default_factory=list)
    examined: int = 0
    routes: dict[bytes, str] = dataclasses.field(default_factory=dict)
    """The route of each input that this run has chosen."""

    def inputs(self, *, expected: bool) -> list[bytes]:
        """Return the inputs whose failure an `xfail` mark expects, or else the others."""
        reports = (report for report in self.reports if report.is_expected == expected)
        return [bytes.fromhex(report.input_hex) for report in reports]


class WitnessCollection:
    """The further inputs of one run. `known` is the run's growing table of failures."""

    def __init__(
        self, home: Home, trials: Trials, known: Mapping[Key, Known], established: Container[str]
    ) -> None:
        self._established = established
        self._home = home
        self._trials = trials
        self._known = known
        self._stored_s = 0.0
        self.offers: dict[Key, Offers] = {}

    def offer(self, job: Job, report: FurtherInput) -> None:
        """Remember an input until its crash has been confirmed."""
        offers = self.offers.setdefault((job.selected.name, report.fingerprint), Offers(job))
        if len(offers.reports) < MOST_OFFERS:
            offers.reports.append(report)

    def of_crashes(self) -> Iterator[tuple[str, Offers]]:
        """Yield the inputs of each failure that has become a crash, with its ID."""
        for key, offers in sorted(self.offers.items()):
            if (known := self._known.get(key)) and known.crash:
                yield known.crash, offers

    def store(self, *, is_urgent: bool) -> None:
        """Store the new witnesses of confirmed crashes, or queue the replays that they need."""
        if not is_urgent and time.monotonic() < self._stored_s + STORE_S:
            return
        self._stored_s = time.monotonic()
        for key, offers in self.offers.items():
            known = self._known.get(key)
            reports = offers.reports[offers.examined : 4 * MOST]
            if not (reports and known and known.crash and known.fails_alone()):
                continue
            offers.examined += len(reports)
            crash = pending.known(self._home, (known.crash,))
            if isinstance(crash, Crash):
                self._take(offers.job, key[1], crash, _chosen(offers, reports, crash))

    def _take(self, job: Job, fingerprint: str, crash: Crash, chosen: Sequence[Witness]) -> None:
        failure = crash.example.failure
        # Only a replay shows the values of a test case, but that of a hang takes too long.
        has_values = (failure.case or failure.call) and failure.kind in ("exception", "oracle")
        # A gate finds dozens of possible bugs, and discards them at its next start.
        if not has_values or (self._trials.is_deterministic and doubts.of(crash.data)):
            if not _needs_values(failure):
                self._add(crash.id, chosen)
            return
        if crash.id in self._established:  # it has witnesses from this code already
            return
        for witness in chosen:
            suspect = Suspect(
                job, fingerprint, failure, witness.data, ReplayPurpose.WITNESS, can_wait=True
            )
            self._trials.add(dataclasses.replace(suspect, is_spare=lambda: True))

    def judge(self, verdict: Verdict) -> None:
        """Store a replayed input with its values. If time ran out, it is stored only as bytes."""
        suspect = verdict.suspect
        key = (suspect.job.selected.name, suspect.fingerprint)
        known = self._known.get(key)
        if known is None or known.crash is None or (verdict.tries and not verdict.same):
            return
        data = stored_meanings.input_of(suspect.data, verdict.failure if verdict.same else None)
        if meaning_of(data) is None and _needs_values(suspect.failure):
            return
        route = self.offers[key].routes[data]
        self._add(known.crash, [witnesses.of(data, key[0], time.time(), route)])

    def _add(self, crash: str, chosen: Sequence[Witness]) -> None:
        if not chosen:
            return
        # The crash may have been merged meanwhile, and a full disk is reported elsewhere.
        with contextlib.suppress(FarmError, OSError):
            crashes.add(self._home, crash, lambda known: with_witnesses(known, chosen))


def _needs_values(failure: Failure) -> bool:
    """Return whether the bytes of a crash's inputs are only the decisions of a generator."""
    return failure.case is not None or stored_cases.is_generated(failure)


def _chosen(offers: Offers, reports: Sequence[FurtherInput], crash: Crash) -> list[Witness]:
    """Return the witnesses that a crash lacks, with the novel inputs first."""
    stored = {witness.data: witness.route for witness in crash.witnesses if witness.route}
    chosen = []
    for report in sorted(reports, key=lambda report: not report.is_novel):
        data = bytes.fromhex(report.input_hex)
        routes = stored | offers.routes
        if report.is_expected or data in routes or data == crash.data:
            continue
        most = witnesses.MOST_OF_ROUTE if report.is_novel else OF_RUN
        in_all = collections.Counter(routes.values())[report.route]
        in_run = collections.Counter(offers.routes.values())[report.route]
        # The last places are reserved for routes that have no witness yet.
        room = witnesses.MOST_FOUND // 2 if in_all else witnesses.MOST_FOUND
        if in_all < most and in_run < OF_RUN + report.is_novel and len(routes) < room:
            offers.routes[data] = report.route
            chosen.append(witnesses.of(data, offers.job.selected.name, time.time(), report.route))
    return chosen
