"""Records the plain results of one version of a package, in a process of its own."""

from __future__ import annotations

import contextlib
import hashlib
import logging
import multiprocessing
import pathlib
import signal
import sys
import time
import types
from collections.abc import Iterator, Sequence
from multiprocessing.connection import Connection
from typing import Any, Final, NamedTuple, NoReturn

from fuzzfarm.harness.workers import limits
from fuzzfarm.reports.bench.subjects import drivers
from fuzzfarm.reports.bench.subjects.catalog import Driver
from fuzzfarm.reports.bench.subjects.projects import Project
from fuzzfarm.targets.frontends.pyfunction.oracles.snapshots import snapshot
from fuzzfarm.targets.support import deadlines

HANG_S: Final = 1.0
CLUSTER_HANG_S: Final = 20.0
MEMORY_MIB: Final = 512
SILENCE_S: Final = deadlines.scaled(60.0)
"""The wall time after which a process that sends nothing is ended."""


class Observation(NamedTuple):
    """The outcome of one input."""

    data: bytes
    digest: str
    """A digest of the results and of the class of the error, but not of the error's wording."""
    is_crash: bool
    cpu_s: float
    lines: frozenset[tuple[str, int]]
    """The lines of the mutated files that ran, if they were traced."""


class _Hang(BaseException):
    """The interruption of an input, which the code's own handlers must not catch."""


def observe(
    project: Project, root: pathlib.Path, inputs: Sequence[bytes], *, traces: bool = False
) -> Iterator[Observation]:
    """Yield the outcome of each input. Stop early if the process ends."""
    context = multiprocessing.get_context("fork")
    ours, theirs = context.Pipe(duplex=False)
    child = context.Process(target=_send_all, args=(theirs, project, root, inputs, traces))
    child.start()
    theirs.close()
    try:
        with contextlib.suppress(EOFError):
            while ours.poll(SILENCE_S):
                yield ours.recv()
    finally:
        child.kill()
        child.join()
        ours.close()


def _send_all(
    pipe: Connection, project: Project, root: pathlib.Path, inputs: Sequence[bytes], traces: bool
) -> None:
    limits.die_with_parent()
    limits.limit_unwatched_memory(MEMORY_MIB)
    signal.signal(signal.SIGVTALRM, _interrupt)
    logging.disable()  # faulty stores and nodes log thousands of errors
    _prefer(project.import_path)
    package = project.package
    files = {str(project.folder / file): file for file in package.mutated}
    lines: set[tuple[str, int]] = set()

    def trace(frame: types.FrameType, _event: str, _argument: object) -> Any:
        if frame.f_code.co_filename not in files:
            return None
        lines.add((files[frame.f_code.co_filename], frame.f_lineno))
        return trace

    hang_s = CLUSTER_HANG_S if package.driver is Driver.CLUSTER else HANG_S
    drive = None
    for data in inputs:
        lines.clear()
        results: list[object] = []
        is_crash = False
        began_s = time.process_time()
        try:
            drive = drive or drivers.load(package, str(root))
            signal.setitimer(signal.ITIMER_VIRTUAL, hang_s)
            sys.settrace(trace if traces else None)
            results.extend(snapshot(result) for result in drive(data))
        except (Exception, _Hang) as error:  # any error is the outcome of the input
            results.append(type(error).__name__)
            is_crash = not package.is_rejection(error)
        sys.settrace(None)
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        digest = hashlib.sha256(ascii(results).encode()).hexdigest()
        cpu_s = time.process_time() - began_s
        pipe.send(Observation(data, digest, is_crash, cpu_s, frozenset(lines)))


def _prefer(folders: Sequence[str]) -> None:
    """Import from these folders, even if this process has loaded another version of a package."""
    sys.path[:0] = folders
    sys.set_int_max_str_digits(0)  # a result may have a huge number
    names = {path.stem for folder in folders for path in pathlib.Path(folder).iterdir()}
    for name in list(sys.modules):
        if name.partition(".")[0] in names:
            del sys.modules[name]


def _interrupt(_number: int, _frame: object) -> NoReturn:
    raise _Hang
