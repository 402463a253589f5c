"""Replays a crash in fresh processes on one version, and guesses why some replays passed."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Sequence

from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash, Trial, of, tried
from fuzzfarm.harness.engines.interface import PASSES_FOR_A_FIX
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.jobs.replay_cases import Case
from fuzzfarm.targets.discovery.registry import Registry

PROCESSES = 3
"""The number of processes among which the replays of one verification are divided."""


@dataclasses.dataclass(frozen=True, slots=True)
class Verified:
    """The result of verifying a crash on one version. `crash` is the updated crash.

    `others` holds the IDs of different crashes that the same input triggered instead.
    """

    crash: Crash
    trial: Trial
    others: tuple[str, ...] = ()


def verify(home: Home, registry: Registry, crash: Crash, case: Case, times: int) -> Verified:
    """Replay `case` of `crash` `times` times, and store the result.

    Raise FarmError or MissingError if it cannot be run.
    """
    job = replay_cases.job_of(case, registry, home)
    decided = rulings.read(rulings.place(job.selected.found))
    run = f"verify-{time.strftime('%Y%m%d-%H%M%S', time.gmtime())}"
    others: list[str] = []
    by_process: list[list[bool]] = []
    is_random = job.usual_engine.capabilities.repeats_trials
    extra = [1] * (PASSES_FOR_A_FIX - times) if is_random else []
    for number, share in enumerate([*_shares(times), *extra]):
        if number >= len(_shares(times)) and any(map(any, by_process)):
            break  # the extra replays only keep bad luck from looking like a fix
        same: list[bool] = []
        with replay_cases.replaying(home, job) as replays:
            for _ in range(share):
                failure = replays.run(case.data).failure
                seen = failure and replay_cases.sighting(job, failure, case.data, run, time.time())
                found = seen and decided.ruled(of(seen))
                name = found and (crash.id if crash.is_older_form_of(found) else found.id)
                same.append(name == crash.id)
                if seen and name not in (crash.id, *others):
                    known, _ = crashes.record(
                        home, dataclasses.replace(seen, failed=1, tries=1), decided
                    )
                    others.append(known.id)
        by_process.append(same)
    failed = sum(map(sum, by_process))
    times = sum(map(len, by_process))
    reason = suspected(crash.kind, by_process)
    if reason and is_random:
        reason = "the result depends on the timing of the nodes"
    trial = Trial(job.subject_version, time.time(), failed, times, reason, job.source)
    known = crashes.change(home, crash.id, lambda stored: tried(stored, trial))
    return Verified(known, trial, tuple(others))


def suspected(kind: str, by_process: Sequence[Sequence[bool]]) -> str:
    """Return the likely reason why some replays passed, or an empty string if all failed.

    Replays in one process share the state that is chosen at start-up, such as addresses. They
    differ in what is chosen later: time, thread scheduling and random numbers.
    """
    flat = [same for process in by_process for same in process]
    if all(flat):
        return ""
    if kind == "hang":
        return "the input runs close to the time limit, and the machine's speed varies"
    if kind == "memory":
        return "the input runs close to the memory limit"
    if not any(flat):
        return "the failure may need state left by earlier inputs in the same process"
    if all(len(set(process)) <= 1 for process in by_process):
        return "the result differs between processes: it may depend on addresses or start-up state"
    return "the result differs within one process: it may depend on time, threads or random numbers"


def _shares(times: int) -> list[int]:
    processes = min(PROCESSES, times)
    return [times // processes + (at < times % processes) for at in range(processes)]
