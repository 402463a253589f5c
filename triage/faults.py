"""Plants a bug in a reference and measures how the checks find it: time, executions, small input.

A fault that is not found means that a check is blind. What was found is made small, and has to pass
once the fault is gone: else it is a bug of the reference itself.
"""

from __future__ import annotations

import dataclasses
import pathlib
import shlex
import time
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash, Example
from fuzzfarm.harness.crashes.store import load
from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.failures.fingerprint import title
from fuzzfarm.harness.home import Home, open_home
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.runs.events import CrashFound, JobFinished, JobRefused
from fuzzfarm.harness.runs.options import Options, Stop
from fuzzfarm.harness.runs.slots import Places
from fuzzfarm.harness.runs.supervisor import Supervisor
from fuzzfarm.targets.discovery.registry import Found, Registry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.minimize.jobs import Options as Reduction
from fuzzfarm.triage.minimize.jobs import Result, minimize_job

MINIMIZE_S = 20.0
"""Wall seconds of one round of making the input small."""
MINIMIZE_DRAWN_S = 60.0
"""Wall seconds of a round for a test case of Hypothesis, for which hundreds of steps are tried."""
ROUNDS: Final = 3
"""Rounds at most; what is reached by then is shown."""
FEW_TRIES: Final = 600
"""Executions below which a round that did not come to its end is not the last: it takes about as
many to try other steps of a machine."""


@dataclasses.dataclass(frozen=True, slots=True)
class Hunt:
    """What became of one planted fault. `check` is empty when no check found it.

    `executions` are those of all checks until the run had stopped; `data` is the minimized input.
    `without`: the input fails on the reference without the fault, too.
    """

    target: str
    fault: str
    check: str = ""
    seconds: float = 0.0
    executions: int = 0
    data: bytes = b""
    title: str = ""
    without: bool = False
    program: tuple[str, ...] = ()
    """Lines that tell a test case of Hypothesis: arguments, or the steps of a machine."""

    @property
    def found(self) -> bool:
        """Whether a check saw the fault, and nothing but the fault."""
        return bool(self.check) and not self.without


@dataclasses.dataclass(frozen=True, slots=True)
class Terms:
    """How long each hunt may last (wall seconds), with how many workers and which seed."""

    seconds: float
    parallel: int
    seed: int
    executions: int | None = None
    """Number of executions after which each check is over; None: its time ends it."""
    minimizes: bool = True
    """Whether the input that was found is made small."""


def hunt(found: Found, fault: str, registry: Registry, folder: pathlib.Path, terms: Terms) -> Hunt:
    """Plant the fault, run the checks that must find it, or all, and stop at the first crash.

    `folder` becomes the home of this hunt. FarmError when a job cannot run at all.
    """
    home = open_home(folder)
    checks = found.target.faults[fault].checks or ("",)
    selections = [f"{found.name}{check and f':{check}'}@+{fault}" for check in checks]
    # With several workers on one check, chance would say who does how many of its executions.
    lanes = terms.parallel if terms.executions is None else 1
    jobs, missing = make_jobs(selections, registry, home, (), lanes)
    if missing:
        raise FarmError("; ".join(missing))
    crash, seconds, executions = _first_crash(home, jobs, selections, terms)
    if crash is None:
        return Hunt(found.name, fault, seconds=seconds, executions=executions)
    known = load(home, crash.crash)
    is_drawn = engine_of(found.target.checks[known.checks[0]]).inputs.is_choices
    example = known.example
    if terms.minimizes:
        limit_s = MINIMIZE_DRAWN_S if is_drawn else MINIMIZE_S
        reduction = Reduction(seconds=limit_s, parallel=terms.parallel, by_kind=is_drawn)
        example = _small(home, registry, known, reduction)
    return Hunt(
        target=found.name,
        fault=fault,
        check=known.checks[0],
        seconds=seconds,
        executions=executions,
        data=example.data,
        title=example.title,
        without=_fails_without(home, registry, example.selection, example.data),
        program=tuple(example.failure.text.partition("\n\n")[0].splitlines()) if is_drawn else (),
    )


def _small(home: Home, registry: Registry, crash: Crash, reduction: Reduction) -> Example:
    """The example of the crash, with its input made small."""
    job = replay_cases.job_of(replay_cases.of_crash(crash, registry), registry, home)
    folders = (home.run(f"small-{number}") for number in range(ROUNDS))
    result = in_rounds(
        lambda data: minimize_job(job, data, next(folders), options=reduction), crash.data
    )
    if result is None or result.failure is None:
        return crash.example
    told = title(result.failure, crash.example.own)
    return dataclasses.replace(crash.example, data=result.data, failure=result.failure, title=told)


def in_rounds(minimize: Callable[[bytes], Result], data: bytes) -> Result | None:
    """The last result that failed again; None: none did. Another round follows one that gained
    nothing, as a race may not repeat at once, and one in which a slow check had few tries."""
    best = None
    for _ in range(ROUNDS):
        result = minimize(data)
        if result.interrupted:
            raise KeyboardInterrupt  # it was meant for all hunts
        best = result if result.reproducible else best
        if result.complete or (result.data != data and result.executions >= FEW_TRIES):
            break
        data = result.data
    return best


def _first_crash(
    home: Home, jobs: list[Job], selections: Sequence[str], terms: Terms
) -> tuple[CrashFound | None, float, int]:
    """The first crash that failed again in a clean process, with wall seconds and executions."""
    stop = Stop()
    options = Options(
        run="hunt",
        selections=tuple(selections),
        budget_s=terms.seconds,
        seed=terms.seed,
        parallel=terms.parallel,
        command=shlex.join(["fuzz", "run", *selections]),
        elsewhere=True,
        executions=terms.executions,
    )
    began_s = time.monotonic()
    crash, seconds, executions = None, 0.0, 0
    for said in Supervisor(home, Places(home, jobs, options), options, stop).events():
        match said.event:
            case JobFinished(executions=done):
                executions += done
            case JobRefused(message=message):
                raise FarmError(message)
            case CrashFound() if crash is None and said.event.failed_again:
                crash, seconds = said.event, time.monotonic() - began_s
                stop.requested = True
    return crash, seconds or time.monotonic() - began_s, executions


def _fails_without(home: Home, registry: Registry, selection: str, data: bytes) -> bool:
    """Whether the input fails on the reference as it is."""
    plain = selection.partition("+")[0]
    job = replay_cases.job_of(replay_cases.Case(data, plain), registry, home)
    with replay_cases.replaying(home, job) as replays:
        return replays.run(data).failure is not None
