"""Minimizes the input of a leak, which only a probe of a few seconds can show."""

from __future__ import annotations

import time

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay_cases import replaying
from fuzzfarm.harness.support.home import Home
from fuzzfarm.triage.minimize.jobs import MinimizeResult


def minimize_leak(home: Home, job: Job, crash: Crash, fingerprint: str) -> MinimizeResult:
    """Probe the leak once, and keep the single input that the probe finds sufficient."""
    began_s = time.monotonic()
    with replaying(home, job) as replays:
        outcome = replays.run(crash.data)
    failed = outcome.fingerprint == fingerprint
    return MinimizeResult(
        data=outcome.smaller if failed and outcome.smaller else crash.data,
        original_bytes=len(crash.data),
        fingerprint=fingerprint,
        failure=outcome.failure,
        failed=int(failed),
        tries=1,
        complete=True,
        executions=1,
        seconds=time.monotonic() - began_s,
    )
