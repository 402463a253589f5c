"""The baselines of `fuzz bench bugs`: atheris, Hypothesis and HypoFuzz on the same checks.

Each baseline gets as much CPU time as fuzzfarm, split equally between the same jobs, and the
target's seeds and hand-written dictionary. Atheris is restarted on its corpus after each crash.
Hypothesis uses the target's strategy and continues after a failure. One failing input for each
fingerprint is judged by the same rule as fuzzfarm's crashes, which includes the bug's symptom.
"""

from __future__ import annotations

import dataclasses
import pathlib
import time
from collections.abc import Iterator

from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.reports.bench import driver, rivals
from fuzzfarm.reports.bench.bugs_ours import Result
from fuzzfarm.reports.bench.bugs_verdict import Judge, jobs_of
from fuzzfarm.reports.bench.historic_bugs import Bug
from fuzzfarm.targets.discovery.registry import Registry

MODULES = {
    "atheris": "fuzzfarm.reports.bench.plain",
    "hypothesis": "fuzzfarm.reports.bench.hypothesis_loop",
    "hypofuzz": "fuzzfarm.reports.bench.hypofuzz",
}
REQUIREMENTS: dict[str, tuple[str, ...]] = {
    "atheris": (),
    "hypothesis": ("hypothesis>=6.130,<7",),
    "hypofuzz": rivals.HYPOFUZZ,
}
MAX_JUDGED = 200
"""Maximum number of failing inputs to replay for one job. The earliest ones are used."""


@dataclasses.dataclass(slots=True)
class Attempt:
    """A baseline's run on one job, with each failing input and the CPU time at which it appeared.

    If `bare` is true, the run starts without the target's seeds and dictionary.
    """

    job: Job
    folder: pathlib.Path
    bare: bool = False
    failing: dict[str, tuple[float, bytes]] = dataclasses.field(default_factory=dict)
    used_s: float = 0.0


def hunt(
    rival: str, bug: Bug, seconds: float, seed: int, judge: Judge, folder: pathlib.Path
) -> Result:
    """Run a baseline for `seconds` of CPU time. The result's time is also in CPU seconds."""
    registry: Registry = judge.registry
    home: Home = judge.home
    jobs = jobs_of(
        bug, bug.vulnerable, (*bug.pins_vulnerable, *REQUIREMENTS[rival]), registry, home
    )
    if rival != "atheris":
        jobs = [job for job in jobs if job.inputs.strategy is not None]
    if not jobs:
        return Result(None, 0, 0, note="the target has no Hypothesis strategy")
    before_s, best, crashes = 0.0, None, 0
    for number, job in enumerate(jobs):
        attempt = Attempt(job, folder / str(number))
        attempt.folder.mkdir(parents=True)
        run_rival(rival, attempt, seconds / len(jobs), seed)
        crashes += len(attempt.failing)
        for at_s, data in _one_of_each(attempt, judge):
            if judge.shows(job.selected, data):
                best = min(best or 1e9, before_s + at_s)
                break
        before_s += attempt.used_s
    return Result(best, 0, crashes)


def _one_of_each(attempt: Attempt, judge: Judge) -> Iterator[tuple[float, bytes]]:
    """Yield the time and data of the first failing input for each fingerprint, earliest first."""
    bug, seen = judge.bug, set()
    for at_s, data in sorted(attempt.failing.values())[:MAX_JUDGED]:
        outcome = judge.run(attempt.job.selected, bug.vulnerable, bug.pins_vulnerable, data)
        if outcome is None or outcome.failure is None or outcome.fingerprint in seen:
            continue
        seen.add(outcome.fingerprint)
        yield at_s, data


def run_rival(rival: str, attempt: Attempt, seconds: float, seed: int) -> None:
    """Run a baseline on one job for `seconds` of CPU time, and restart it whenever it exits."""
    (attempt.folder / "corpus").mkdir()
    restarts = 0
    while attempt.used_s < seconds:
        scratch = attempt.folder / str(restarts)
        scratch.mkdir()
        spec = _write_spec(attempt, scratch, rivals.seed_after(restarts, seed))
        _run_once(rival, attempt, spec, seconds)
        restarts += 1


def _write_spec(attempt: Attempt, scratch: pathlib.Path, seed: int) -> pathlib.Path:
    job = attempt.job
    selected = job.selected
    spec = Spec(
        job=job.name,
        package=selected.found.module,
        check=selected.check_name,
        subject=selected.subject_name,
        folder=str(scratch),
        seed=seed % 0x7FFFFFFF or 1,
        corpus=str(attempt.folder / "corpus"),
        seeds=(str(job.seeds),) if job.seeds.is_dir() and not attempt.bare else (),
        dictionary="" if attempt.bare else str(job.dictionary or ""),
        sys_path=selected.found.sys_path,
    )
    spec.write(scratch / "spec.json")
    return scratch / "spec.json"


def _run_once(rival: str, attempt: Attempt, spec: pathlib.Path, seconds: float) -> None:
    """Run one baseline process until it exits or the attempt has used `seconds`."""
    scratch = spec.parent
    earlier_s = attempt.used_s
    began_s = time.monotonic()

    def take_stock(cpu_s: float) -> bool:
        # A sleeping process uses no CPU time, so also limit the wall time to twice the budget.
        attempt.used_s = earlier_s + max(cpu_s, (time.monotonic() - began_s) / 2)
        for path in scratch.iterdir():
            if path.name.startswith(("crash-", "timeout-", "oom-", "failed-")):
                attempt.failing.setdefault(path.name, (attempt.used_s, path.read_bytes()))
        return attempt.used_s >= seconds

    command = rivals.command(attempt.job.environment.python, MODULES[rival], spec, take_stock)
    ran = driver.run(command, driver.in_total(seconds - earlier_s))
    take_stock(ran.cpu_s)
    if ran.exit_code < 0 and not ran.stopped:
        data = last_input.read(scratch)
        if data is not None:
            attempt.failing.setdefault(f"died-{scratch.name}", (attempt.used_s, data))
