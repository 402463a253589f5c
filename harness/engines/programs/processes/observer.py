"""Runs programs on one version without coverage, and answers with what a caller sees of them.

The only argument is a `Side` as JSON. A request has programs with their CPU time limits, and
optionally other names for the callables that this version lacks.
"""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import random
import signal
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.programs.differences.comparisons import Side
from fuzzfarm.harness.sandbox import policy
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.workers import confinement, limits, startup
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.protocol.subjects import check_and_subject
from fuzzfarm.targets.frontends.pyfunction import preparation
from fuzzfarm.targets.frontends.pyfunction.oracles import other_version
from fuzzfarm.targets.frontends.pyfunction.oracles.other_version import OtherVersion
from fuzzfarm.targets.frontends.pyfunction.programs.api import Api
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import (
    STOPPED,
    UNFIT,
    Observer,
    ProgramOutcome,
)
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program, loads
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.processes import own_time

BASE_DEPTH: Final = 400
"""The recursion limit of the base. A change that needs a few more frames must not be a crash."""
ASLEEP_S = 0.1
NATIVE_S = 0.5
"""The time beyond its limit that a program may sleep, and that it may spend in native code."""
SWALLOWED: Final = 5
"""The number of interruptions that a program may catch."""


class _Overdue(BaseException):
    """A program has exceeded its time limit."""


def start(
    side: Side, variables: Mapping[str, str], program: str = __name__, **options: Any
) -> OtherVersion:
    """Start the process of a version. `program` is the module that serves it."""
    command = early_start.command(program, json.dumps(side), python=side.python)
    return OtherVersion(command, other_version.variables_for(side.python, variables), **options)


def nested(side: Side) -> Side:
    """Return the side for a child of a worker, which inherits the kernel's rules."""
    root = pathlib.Path(tempfile.mkdtemp(prefix="base-")).resolve()
    spec = read(pathlib.Path(side.spec))
    for name in (policy.SHARED, policy.ATTEMPTS, policy.COPIED):
        (root / name).mkdir()
    if spec.sandbox:
        rules = dataclasses.replace(policy.from_json(spec.sandbox), root=str(root), kernel=False)
        spec = dataclasses.replace(spec, sandbox=rules.to_json())
    spec.write(root / "spec.json")
    return side._replace(spec=str(root / "spec.json"))


def entered(side: Side) -> Spec:
    """Give this process the working directory and the search path of a version."""
    spec = read(pathlib.Path(side.spec))
    if side.start:
        os.chdir(side.start)
    if side.start and spec.sandbox:
        rules = dataclasses.replace(policy.from_json(spec.sandbox), start=side.start)
        spec = dataclasses.replace(spec, sandbox=rules.to_json())
    described = check_and_subject(spec)[1].described
    folders: Sequence[str] = ()
    if described:
        folders = described.folders
    if side.replaces:
        sys.path[:] = [*side.first, *sys.path, *side.last, *folders, *spec.sys_path]
    else:
        sys.path[:] = [*folders, *sys.path, *spec.sys_path]
    sys.argv[:] = ["python"]
    return spec


class _Version:
    """The code of this process."""

    def __init__(self, side: Side) -> None:
        self._side = side
        self._spec = entered(side)
        self._check, subject = check_and_subject(self._spec)
        self._settings = FunctionSettings.of_subject(subject)
        self._runner = Runner(
            dataclasses.replace(self._settings, allow=(), only_allow=(), allowed_in=()), {}
        )
        self._litter: list[Any] = []

    def load(self) -> None:
        settings = self._settings
        confinement.begin_loading(self._spec)
        preparation.set_up(settings.project, settings.django, settings.conftests)
        api = Api(settings.module, settings.own, is_whole=settings.is_package)
        file = getattr(api.modules[0][1], "__file__", None)
        if file and self._side.first and not file.startswith((*self._side.first,)):
            raise FarmError(f"an import hook loads {settings.module} from {file}")
        if settings.is_package:
            confinement.forbid_programs()
        startup.loaded()
        if self._side.replaces:
            sys.setrecursionlimit(BASE_DEPTH)

    def begin(self) -> None:
        confinement.begin_executing(self._spec, pathlib.Path(self._spec.folder))
        limits.limit_unwatched_memory(self._check.memory_mib)
        self._observer = Observer(self._runner, self._settings.own, self._side.replaces)

    def answer(self, request: tuple[Sequence[tuple[bytes, float]], dict[str, str], bool]) -> Any:
        programs, aliases, is_confirming = request
        self._runner.builder.aliases = aliases
        outcomes = []
        for data, limit_s in programs:
            if is_confirming:  # an order that depends on addresses must not repeat
                sizes = (random.SystemRandom().randrange(12) for _ in range(300))
                self._litter += [(*range(size),) if size else object() for size in sizes]
                del self._litter[::3]
            program = loads(data) or Program([])
            found = self._outcome(program, limit_s) if program.steps else ProgramOutcome(UNFIT)
            if is_confirming and found.status not in (STOPPED, UNFIT):
                # The first call may also have imported a module or filled a table.
                again = self._outcome(program, limit_s)
                is_stateful = (again.status, again.step) != (found.status, found.step)
                if not is_stateful:
                    found = found.shared_with(again)
                found = found._replace(lazy=dict(self._runner.lazy))
            outcomes.append(tuple(found))
        return outcomes

    def _outcome(self, program: Program, limit_s: float) -> ProgramOutcome:
        error = None
        blocks = confinement.blocks()
        began_s = time.thread_time()
        with contextlib.suppress(_Overdue), _limited(limit_s):
            try:
                with self._observer.watching():
                    self._runner.run(Program(program.steps))
            except BaseException as raised:  # any error is an outcome
                error = raised
            cpu_s = limit_s if isinstance(error, _Overdue) else time.thread_time() - began_s
            outcome = self._observer.outcome(error, cpu_s)
            return outcome if confinement.blocks() == blocks else ProgramOutcome(UNFIT)
        return ProgramOutcome(UNFIT)


@contextlib.contextmanager
def _limited(limit_s: float) -> Iterator[None]:
    """Interrupt a block that computes or sleeps for too long. End the process if it goes on."""
    strikes = itertools.count()
    alarm = own_time.Alarm(3 * limit_s + ASLEEP_S, ASLEEP_S)

    def interrupt(number: int, _frame: object) -> None:
        if number == signal.SIGALRM and not alarm.is_due():
            return
        if next(strikes) > SWALLOWED:
            signal.raise_signal(signal.SIGVTALRM)
        raise _Overdue

    for number in (signal.SIGPROF, signal.SIGALRM):
        signal.signal(number, interrupt)
    try:
        signal.setitimer(signal.ITIMER_VIRTUAL, limit_s + NATIVE_S)
        alarm.start()
        signal.setitimer(signal.ITIMER_PROF, limit_s, ASLEEP_S)
        yield
    finally:
        for timer in (signal.ITIMER_PROF, signal.ITIMER_REAL, signal.ITIMER_VIRTUAL):
            signal.setitimer(timer, 0)


def main(arguments: list[str]) -> int:
    """Serve the side in the only argument."""
    limits.die_with_parent()
    limits.no_core_file()
    version = _Version(Side(*json.loads(arguments[0])))
    other_version.serve(version.answer, load=version.load, begin=version.begin)
    os._exit(0)  # the package's threads must not delay the exit
