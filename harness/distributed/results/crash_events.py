"""Reports each crash of a distributed run once, as judged by the user's state directory."""

from __future__ import annotations

import collections
from collections.abc import Collection, Iterator
from typing import Final

from fuzzfarm.harness.corpora import corpus_secrets
from fuzzfarm.harness.crashes import regressions
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.distributed.results.crashes import Crashes, SharedCrash
from fuzzfarm.harness.distributed.results.untrusted import printable
from fuzzfarm.harness.events.events import CrashFound, Event, Noticed
from fuzzfarm.harness.output.crash_description import describe, early_title, has_choices
from fuzzfarm.harness.output.group_description import cause_of
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.runs import verdicts
from fuzzfarm.harness.runs.confirmation import novelty
from fuzzfarm.harness.support.home import home_option

MAX_WAITING: Final = 10_000
"""The most crashes that nodes may have announced without sending them."""


class CrashEvents:
    """The crashes that a run has reported. Methods yield each event with the name of its job."""

    def __init__(self, plan: Plan, crashes: Crashes) -> None:
        self._crashes = crashes
        self._home = plan.home
        self._jobs = {job.selected.name: job for job in plan.jobs}
        self.suffix = home_option(plan.home.root) if plan.options.elsewhere else ""
        """The option that printed commands need to find the user's state directory."""
        self.found: dict[str, CrashFound] = {}
        self.of_job: dict[str, set[str]] = collections.defaultdict(set)
        self._first_job: dict[str, str] = {}
        self.waiting: dict[tuple[str, str], tuple[str, CrashFound]] = {}
        """The job and the event of each crash that a node has announced but not sent yet."""

    def announce(self, node: str, job: str, claim: CrashFound) -> None:
        """Note a node's event, which is reported once the crash itself has arrived."""
        if len(self.waiting) < MAX_WAITING:
            self.waiting[node, claim.crash] = job, claim

    def arrived(self) -> Iterator[tuple[str, Event]]:
        """Yield the events for the announced crashes that are stored by now."""
        for (node, name), (job, claim) in list(self.waiting.items()):
            entry = self._crashes.entry(node, name)
            if entry is not None and entry.counts:
                del self.waiting[node, name]
                yield from self._report(job, entry, _attempts(claim.reproduced))

    def rest(self) -> Iterator[tuple[str, Event]]:
        """Yield the events for stored crashes whose node was lost before it announced them."""
        for entry in self._crashes.entries.values():
            if entry.counts and entry.jobs:
                trials = [(it.failed, it.tries) for it in entry.trials.values()]
                job = self._first_job.get(entry.crash.id) or next(iter(entry.jobs))
                if trials or entry.crash.id not in self.found:
                    yield from self._report(job, entry, max(trials, key=_rank, default=(0, 0)))

    def _report(
        self, job: str, entry: SharedCrash, attempts: tuple[int, int]
    ) -> Iterator[tuple[str, Event]]:
        """Yield an event for a crash unless one was reported that is at least as conclusive."""
        crash, (failed, tries) = entry.crash, attempts
        if not tries and crash.example.failed and crash.state != "fixed":
            failed, tries = crash.example.failed, crash.example.tries  # an earlier run judged it
        self.of_job[job].add(crash.id)
        before = self.found.get(crash.id)
        accepted = self._crashes.rulings[crash.target].acceptance(crash)
        event = CrashFound(
            crash=crash.id,
            new=accepted is None and entry.is_new,
            state="unconfirmed" if not tries else "confirmed" if failed == tries else "flaky",
            reproduced=f"{failed}/{tries}" if tries else "",
            kind=printable(crash.kind, 40),
            title=printable(early_title(crash)),
            has_choices=has_choices(crash),
            size_bytes=len(crash.data),
            replay=crash.replay + self.suffix,
            accepted=accepted.reason if accepted else "",
            regressed=accepted is None and self._has_returned(crash, job),
            doubt=printable(crash.doubt),
            evidence=printable(crash.grounds.evidence),
            weakness=crash.grounds.weakness,
            is_optional=crash.is_optional,
            cause=cause_of(crash),
            is_tracked=verdicts.is_tracked(crash, self._jobs[job]),
        )
        if before is None:
            for warning in corpus_secrets.warnings(crash, self._home.crash(crash.id)):
                yield job, Noticed(warning)
        elif (
            _rank(attempts) <= _rank(_attempts(before.reproduced))
            and event.weakness >= before.weakness
        ):
            return
        self.found[crash.id] = event
        yield self._first_job.setdefault(crash.id, job), event

    def _has_returned(self, crash: Crash, job: str) -> bool:
        if crash.state != "regressed":  # other crashes need no look at the regression inputs
            return False
        kept = {regressions.crash_of(name) for name, _ in regressions.of(self._jobs[job].selected)}
        is_kept = not kept.isdisjoint((crash.id, *crash.aliases))
        return novelty.has_returned(crash, counts_reported=is_kept)

    def record_returns(self, names: Collection[str]) -> None:
        """Store that the run's verdict has reported the returns of these crashes."""
        novelty.record_returns(self._home, names)

    def fixed(self) -> dict[str, str]:
        """Return the titles of the stored crashes that passed on the nodes and failed on none."""
        return {
            entry.crash.id: entry.crash.title
            for entry in self._crashes.entries.values()
            if entry.trials and not entry.counts and entry.crash.state == "fixed"
        }

    def only_of(self, jobs: Collection[str]) -> set[str]:
        """Return the crashes that only these jobs found."""
        others = [crashes for job, crashes in self.of_job.items() if job not in jobs]
        return set(self.found).difference(*others)

    def descriptions(self) -> Iterator[tuple[str, Event]]:
        """Yield a description of each crash of this run, with its smallest stored input."""
        for name, job in self._first_job.items():
            crash = self._crashes.current(self._crashes.entries[name])
            yield job, describe(crash, self._jobs[job], self.suffix)


def _attempts(reproduced: str) -> tuple[int, int]:
    """Return the failed and total replays in a text such as `2/3`, or zeros for any other text."""
    failed, _, tries = reproduced.partition("/")
    is_valid = all(text.isascii() and text.isdigit() and len(text) < 9 for text in (failed, tries))
    return (min(int(failed), int(tries)), int(tries)) if is_valid else (0, 0)


def _rank(attempts: tuple[int, int]) -> int:
    """Order results by their weight: not replayed, never failed again, flaky and confirmed."""
    failed, tries = attempts
    return 0 if not tries else 1 if not failed else 2 if failed < tries else 3
