"""Injects a bug into a reference and measures the time, executions and input needed to find it.

An injected bug that is not found shows a gap in a check. The input that finds a bug is minimized
and must pass without the injected bug. If it does not, the reference itself has a bug.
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
from fuzzfarm.harness.events.events import CrashFound, JobFinished, JobRefused
from fuzzfarm.harness.failures.fingerprint import title
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.planning.options import Options, Stop
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.harness.runs.supervisor import Supervisor
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.targets.discovery.registry import Found, Registry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.minimize.jobs import MinimizeOptions, MinimizeResult, minimize_job

MINIMIZE_S = 20.0
"""The wall-clock limit for one round of minimization, in seconds."""
MINIMIZE_DRAWN_S = 60.0
"""The limit for one round on a Hypothesis test case, which needs hundreds of attempts."""
ROUNDS: Final = 3
"""The most rounds of minimization. The smallest input after these rounds is shown."""
FEW_TRIES: Final = 600
"""An unfinished round with fewer executions than this is followed by another round.

Trying alternative steps of a state machine takes about this many executions.
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Hunt:
    """The result of fuzzing for one injected bug. `check` is empty if no check found it.

    `executions` counts all checks until the run stopped, and `data` is the minimized input.
    `without` is true if that input also fails without the injected bug.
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
    """The lines that describe a Hypothesis test case: its arguments or state machine steps."""

    @property
    def found(self) -> bool:
        """Whether a check failed, and only because of the injected bug."""
        return bool(self.check) and not self.without


@dataclasses.dataclass(frozen=True, slots=True)
class Terms:
    """The settings for fuzzing one injected bug: wall-clock seconds, workers and random seed."""

    seconds: float
    parallel: int
    seed: int
    executions: int | None = None
    """The number of executions after which each check stops; None means only the time limit."""
    minimizes: bool = True
    """Whether the failing input is minimized."""


def hunt(found: Found, fault: str, registry: Registry, folder: pathlib.Path, terms: Terms) -> Hunt:
    """Inject the bug and fuzz until the first crash, with the bug's listed checks or else all.

    `folder` is used as the state directory. Raise FarmError if a job cannot run.
    """
    home = open_home(folder)
    checks = found.target.faults[fault].checks or ("",)
    selections = [f"{found.name}{check and f':{check}'}@+{fault}" for check in checks]
    # With several workers on one check, their shares of the executions would be random.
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
        reduction = MinimizeOptions(seconds=limit_s, parallel=terms.parallel, by_kind=is_drawn)
        example = _small(home, registry, known, reduction)
    return Hunt(
        target=found.name,
        fault=fault,
        check=known.checks[0],
        seconds=seconds,
        executions=executions,
        data=example.data,
        title=example.title,
        without=_fails_without(home, registry, example.replay_selection, example.data),
        program=tuple(example.failure.text.partition("\n\n")[0].splitlines()) if is_drawn else (),
    )


def _small(home: Home, registry: Registry, crash: Crash, reduction: MinimizeOptions) -> Example:
    """Return the crash's example with its input minimized."""
    job = replay_cases.job_of(replay_cases.of_crash(crash, registry), registry, home)
    folders = (home.run(f"small-{number}") for number in range(ROUNDS))
    result = in_rounds(
        lambda data: minimize_job(job, data, next(folders), options=reduction), crash.data
    )
    if result is None or result.failure is None:
        return crash.example
    new_title = title(result.failure, crash.example.own)
    return dataclasses.replace(
        crash.example, data=result.data, failure=result.failure, title=new_title
    )


def in_rounds(minimize: Callable[[bytes], MinimizeResult], data: bytes) -> MinimizeResult | None:
    """Minimize in up to `ROUNDS` rounds, and return the last reproducible result, or None.

    A round is repeated if it gained nothing, because a race may not recur at once, or if a slow
    check allowed only few executions.
    """
    best = None
    for _ in range(ROUNDS):
        result = minimize(data)
        if result.interrupted:
            raise KeyboardInterrupt  # Ctrl-C must stop the whole command
        best = result if result.reproducible else best
        if result.complete or (result.data != data and result.executions >= FEW_TRIES):
            break
        data = result.data
    return best


def _first_crash(
    home: Home, jobs: list[Job], selections: Sequence[str], terms: Terms
) -> tuple[CrashFound | None, float, int]:
    """Fuzz until a crash is confirmed; return it (or None), the seconds and the executions."""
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
    for emitted in Supervisor(home, Slots(home, jobs, options), options, stop).events():
        match emitted.event:
            case JobFinished(executions=done):
                executions += done
            case JobRefused(message=message):
                raise FarmError(message)
            case CrashFound() if crash is None and emitted.event.failed_again:
                crash, seconds = emitted.event, time.monotonic() - began_s
                stop.requested = True
    return crash, seconds or time.monotonic() - began_s, executions


def _fails_without(home: Home, registry: Registry, selection: str, data: bytes) -> bool:
    """Return whether the input fails on the reference without the injected bug."""
    plain = selection.partition("+")[0]
    job = replay_cases.job_of(replay_cases.ReplayCase(data, plain), registry, home)
    with replay_cases.replaying(home, job) as replays:
        return replays.run(data).failure is not None
