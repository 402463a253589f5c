"""Finds regressions among the failures of a gate while its jobs are still running.

A gate stores its crashes only after the jobs, in an order that does not depend on timing. This
module therefore stores nothing until then. It only reports what is certain already: an input that
passes on the base, and fails in each replay of the change.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Final

from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.events.events import CrashFound, Event, Noticed
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.witness_replays import FailedInput, unreduced
from fuzzfarm.harness.output.crash_description import early_title, has_choices, replay_command
from fuzzfarm.harness.output.group_description import cause_of
from fuzzfarm.harness.planning.comparison import FailureRepeats
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.runs.base_verdicts import location_of
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.confirmation.reproduction import sure_tries
from fuzzfarm.harness.runs.failure_intake import Occurrence
from fuzzfarm.harness.runs.fix_check import shown_input
from fuzzfarm.targets.toolkit import doubts

WAIT_S: Final = 1.0
"""The time for which a failure waits for a smaller input, and for other failures."""
QUIET_S: Final = 5.0
"""The time within which a gate asks nothing early, because a short one would only ask twice."""
MOST_SHARE: Final = 0.25
"""The share of the gate's time for asking the base early, which old crashes would waste."""


class EarlyRegressions:
    """The failures that wait for the base, and the regressions that were reported."""

    def __init__(self, findings: Findings, options: Options) -> None:
        assert options.compare_with_base is not None, "only a gate has a base"
        self._compare = options.compare_with_base
        self._findings = findings
        self._supplementary = options.supplementary
        self._waiting: dict[tuple[str, str], FailedInput] = {}
        self._compared = [*options.regressions]
        self._asked: set[tuple[str, str]] = set()
        self._since_s = 0.0
        self._spent_s = 0.0
        self._regressions: dict[str, FailedInput] = {}
        self._reported: dict[tuple[str | None, str], CrashFound] = {}

    def note(self, postponed: Iterable[Occurrence]) -> None:
        """Remember the smallest input of each failure that the base has not been asked about."""
        for job, fingerprint, failure, data, _ in postponed:
            self._offer((job.name, fingerprint), FailedInput(job, data, failure))
        for crash, failed in self._findings.smallest.items():  # such as a regression input
            if failed.failure.kind != "hang":  # it would take its whole time limit again
                self._offer((failed.job.name, crash), failed)

    def _offer(self, key: tuple[str, str], failed: FailedInput) -> None:
        if key in self._asked:
            return
        if not self._waiting:
            self._since_s = time.monotonic()
        self._waiting[key] = min(self._waiting.get(key, failed), failed, key=_order)

    @property
    def has_compared(self) -> bool:
        """Whether inputs from the comparison of the versions wait for their replays."""
        return bool(self._compared)

    def is_due(self, working: Collection[str], passed_s: float, budget_s: float) -> bool:
        """Return whether to ask the base now. `working` are the jobs that have not ended."""
        if not self._waiting or self._spent_s > MOST_SHARE * passed_s:
            return False
        if passed_s < min(QUIET_S, budget_s / 10):
            return False
        has_ended = any(job not in working for job, _ in self._waiting)
        return has_ended or time.monotonic() - self._since_s >= WAIT_S

    def examine(self, must_stop: Callable[[], bool]) -> list[tuple[Job, Event]]:
        """Ask the base about the waiting failures, and return the events for the regressions."""
        began_s = time.monotonic()
        questions = [*map(self._question, self._replayed(must_stop))]
        self._asked.update(self._waiting)
        self._waiting.clear()
        widened = self._compare([], questions).widened if questions else {}
        events = [
            (failed.job, event) for failed in widened.values() for event in self._report(failed)
        ]
        self._spent_s += time.monotonic() - began_s
        return events

    def _replayed(self, must_stop: Callable[[], bool]) -> Iterator[FailedInput]:
        """Yield the waiting failures that are news, with the contracts that only a replay gives."""
        waiting = [failed for failed in self._waiting.values() if self._is_news(failed)]
        inputs = [*self._compared, *((failed.job, failed.data) for failed in waiting)]
        self._compared.clear()
        for name, job in {job.name: job for job, _ in inputs}.items():
            with replay_cases.replaying(self._findings.home, job, deterministic=True) as replayer:
                for data in (data for owner, data in inputs if owner.name == name):
                    outcome = replayer.attempt_unless(data, must_stop)
                    if outcome is None:
                        return
                    if outcome.failure is not None:
                        yield FailedInput(job, data, outcome.failure)
                        if outcome.failure.kind == "hang":
                            break  # the jobs report the others, which may take as long

    def _question(self, failed: FailedInput) -> FailureRepeats:
        crash = failed.as_crash(self._findings.home)
        # The rank of such a failure is not known yet, so it has to meet the stricter conditions.
        is_possible = failed.job.engine.rank is not None or crash.is_optional
        return FailureRepeats(crash, failed.job, [failed.data], is_possible)

    def _is_news(self, failed: FailedInput) -> bool:
        """Return whether the crash of a failure is neither reported nor accepted."""
        location = location_of(failed.failure)
        reported = (location_of(other.failure) for other in self._regressions.values())
        if failed.job.name in self._supplementary and location and location in reported:
            return False  # another job has shown the same failure under its own ID
        crash = failed.as_crash(self._findings.home)
        decided = rulings.read(rulings.place(failed.job.selected.found))
        return crash.id not in self._regressions and decided.acceptance(crash) is None

    def _report(self, failed: FailedInput) -> Iterator[Event]:
        if not self._is_news(failed):
            return
        findings = self._findings
        crash = failed.as_crash(findings.home)
        self._regressions[crash.id] = failed
        if crash.id not in findings.found:
            tries = sure_tries(failed.job, failed.failure)
            event = self._reported[failed.job.name, crash.id] = CrashFound(
                crash=crash.id,
                new=True,
                state="confirmed",
                reproduced=f"{tries}/{tries}",
                kind=crash.kind,
                title=early_title(crash),
                size_bytes=len(crash.data),
                replay=replay_command(crash, failed.job) + findings.suffix,
                has_choices=has_choices(crash),
                cause=cause_of(crash),
            )
            yield event
        compared = unreduced(findings.home, failed).as_crash(findings.home)
        lines = [
            f"{crash.id} is a regression, so the gate will fail: {crash.title}",
            f"  the base passes, but the change fails: {shown_input(compared)}",
        ]
        if len(self._regressions) == 1:
            lines.append("  the gate continues; Ctrl-C ends it, and prints the whole finding")
        yield Noticed("\n".join(lines))

    def repeats(self, job: str | None, event: CrashFound) -> bool:
        """Return whether the event of a stored crash adds nothing to its early report."""
        early = self._reported.get((job, event.crash))
        if early is None or early is event:
            return False
        del self._reported[job, event.crash]
        return event._replace(title=early.title, size_bytes=early.size_bytes) == early

    def stored(self) -> Iterator[tuple[Job, Event]]:
        """Store the reported regressions that the gate has had no time to confirm again."""
        findings = self._findings
        for failed in self._regressions.values():
            crash = failed.as_crash(findings.home).id
            found = findings.found.get(crash)
            if found is None or found.state != "confirmed":
                events = findings.confirm(
                    failed, failed.job, sure_tries(failed.job, failed.failure)
                )
                yield from ((failed.job, event) for event in events)
            findings.regressions[crash] = failed


def _order(failed: FailedInput) -> tuple[int, int]:
    return failed.failure.weakness, doubts.size(failed.data)
