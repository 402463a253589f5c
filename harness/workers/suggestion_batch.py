"""Imports one module, and tries each suggested job that needs it in a fork.

The arguments are the first specification file, the monotonic time after which no trial begins, and
the other files. Each job gets a `TrialResult` in its folder. If the process cannot fork, it tries
only the first job, and leaves the others to a new process.
"""

from __future__ import annotations

import contextlib
import importlib
import os
import pathlib
import signal
import sys
import time
import traceback
import types
from collections.abc import Mapping, Sequence
from typing import Any, Final, NoReturn

from fuzzfarm.harness.workers import confinement, limits, suggestion_trial
from fuzzfarm.harness.workers.protocol import answers, subjects
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.protocol.trial_results import (
    ENDED,
    IMPORT_S,
    LIMIT_S,
    SAMPLES_S,
    Ending,
    TrialResult,
)
from fuzzfarm.targets.frontends.pyfunction import preparation
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import own_time, running
from fuzzfarm.targets.toolkit.references import load

MEMORY_MIB: Final = 4096
_TICK_S: Final = 0.2
_HEAD_START_S: Final = 1.0
"""The time after which the next trial begins next to one that may hang."""


def main(arguments: list[str]) -> int:
    """Answer for as many jobs as possible."""
    limits.die_with_parent()
    limits.no_core_file()
    first_file, deadline, *files = arguments
    specs = [read(pathlib.Path(file)) for file in (first_file, *files)]
    first = specs[0]
    os.environ.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", first.folder)  # and not in the project
    with pathlib.Path(os.devnull).open("wb") as nothing:
        for stream in (1, 2):  # the code may print without end
            os.dup2(nothing.fileno(), stream)
    confinement.begin_loading(first, *(spec.folder for spec in specs))
    limits.configure(first.memory_limit)
    limits.limit_memory(MEMORY_MIB)
    _limit_time(first)
    if not (files and _import_shared(specs) and confinement.can_fork()):
        _finish(first, suggestion_trial.result_of(first, _settings(first)))
    signal.setitimer(signal.ITIMER_REAL, 0)
    _try_in_forks(specs, float(deadline))
    _end_group()


def _settings(spec: Spec) -> Mapping[str, Any]:
    described = subjects.check_and_subject(spec)[1].described
    return described.settings if described else {}


def _import_shared(specs: Sequence[Spec]) -> bool:
    """Import the adapters and the module of some jobs, and return whether that has worked."""
    for spec in specs:
        subject = subjects.check_and_subject(spec)[1]
        load(subject.adapter)
    assert subject.described is not None, "only the jobs of a module share a process"
    sys.path[:0] = [path for path in subject.described.folders if path not in sys.path]
    settings = FunctionSettings.of(subject.described.settings)
    with contextlib.suppress(Exception, SystemExit):  # the first trial reports the error
        preparation.set_up(settings.project, settings.django, settings.conftests)
        importlib.import_module(settings.module)
        return True
    return False


def _try_in_forks(specs: Sequence[Spec], deadline_s: float) -> None:
    forks: dict[int, Spec] = {}
    for spec in specs:
        if forks and time.monotonic() > deadline_s:
            break
        pid = os.fork()
        if pid == 0:
            _try_and_exit(spec)
        forks[pid] = spec
        _wait(pid, _HEAD_START_S)
    last_s = time.monotonic() + LIMIT_S
    for pid, spec in forks.items():
        _wait(pid, last_s - time.monotonic())
        running.send_group(pid, signal.SIGKILL)
        if answers.read(pathlib.Path(spec.folder)) is None:
            answers.write(pathlib.Path(spec.folder), ENDED._asdict())


def _wait(pid: int, seconds: float) -> None:
    with contextlib.suppress(ProcessLookupError), contextlib.closing(host.exit_of(pid)) as end:
        end.wait(max(seconds, 0.0))


def _try_and_exit(spec: Spec) -> NoReturn:
    try:
        os.setpgid(0, 0)
        limits.die_with_parent()
        confinement.begin_executing(spec, pathlib.Path(spec.folder))
        _limit_time(spec)
        _finish(spec, suggestion_trial.result_of(spec, _settings(spec)))
    finally:
        os._exit(1)


def _finish(spec: Spec, result: TrialResult) -> NoReturn:
    answers.write(pathlib.Path(spec.folder), result._asdict())
    _end_group()


def _end_group() -> NoReturn:
    """End this process with the threads and processes that the code under test has started."""
    os.killpg(os.getpid(), signal.SIGKILL)
    os._exit(1)


def _limit_time(spec: Spec) -> None:
    """End a trial when its imports, or all else, have used up their part of its own time."""
    modules = [*suggestion_trial.packages_down_to(_settings(spec).get("module", ""))]
    import_s = 0.0
    began_s = last_s = own_time.now_s()

    def tick(_signal: int, frame: types.FrameType | None) -> None:
        nonlocal import_s, last_s
        now_s = own_time.now_s()
        active = {found.f_globals.get("__name__") for found, _ in traceback.walk_stack(frame)}
        if not active.isdisjoint(("importlib._bootstrap", preparation.__name__)):
            import_s += now_s - last_s
        last_s = now_s
        if import_s > IMPORT_S:
            reason = f"its import takes more than {IMPORT_S:.0f} s"
            slow = next((name for name in modules if name in active), "")
            ending = Ending.UNIMPORTABLE if slow else Ending.FAILS
            _finish(spec, TrialResult(ending, reason, module=slow))
        if now_s - began_s - import_s > SAMPLES_S:
            _finish(spec, TrialResult(Ending.FAILS, f"it is still running after {SAMPLES_S:.0f} s"))

    signal.signal(signal.SIGALRM, tick)
    signal.setitimer(signal.ITIMER_REAL, _TICK_S, _TICK_S)
