"""Keeps a sample that ends its process from ending the process that loads the user's code.

An adapter takes its samples before any input runs, so their death could not be stored. A fork
therefore takes them first. If one of its calls never returns, the real samples stop just before
that call, and the adapter reports the fork's failure in its place.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import select
import signal
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final, NamedTuple, NoReturn

from fuzzfarm.harness.failures.failure import Failure, as_hang
from fuzzfarm.harness.workers import confinement, limits, sanitizer
from fuzzfarm.harness.workers.protocol import channel
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.platform.interface import Exit
from fuzzfarm.targets.support.processes import own_time
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import calls
from fuzzfarm.targets.toolkit.calls import Call, FatalCall

CALL_S: Final = deadlines.scaled(10.0)
"""The time after which a call hangs. The adapter itself stops a loop in Python much earlier."""
FIRST_CALL_S: Final = deadlines.scaled(45.0)
"""The time for the first call, which may load the code's data."""
_LOOK_S: Final = 0.1
_BEGUN: Final = b"("
_FINISHED: Final = b"."


class _Death(NamedTuple):
    """The end of the fork during one of its calls, which are counted from 1."""

    number: int
    failure: Failure


_deaths: Final[dict[str, _Death | None]] = {}
"""The result for each subject that this process has loaded. Each of its checks samples again."""


@contextlib.contextmanager
def guarded(settings: Mapping[str, Any], take_samples: Callable[[], object]) -> Iterator[None]:
    """Raise FatalCall within this context in place of the call that has ended a fork."""
    subject = repr(settings)
    if subject not in _deaths:
        _deaths[subject] = _try_in_fork(settings, take_samples)
    death = _deaths[subject]
    begun = 0

    def stop_in_time(call: Call) -> None:
        nonlocal begun
        begun += 1
        if death is not None and begun == death.number:
            failure = death.failure
            is_hang = failure.kind == "hang"
            raise FatalCall(call, failure, failure.type, is_hang=is_hang, is_first=begun == 1)

    with contextlib.nullcontext() if death is None else calls.announcing(stop_in_time):
        yield


def _try_in_fork(settings: Mapping[str, Any], take_samples: Callable[[], object]) -> _Death | None:
    try:
        Code(settings)  # the fork would otherwise repeat the import
    except Exception:  # the adapter meets the same error, and reports it
        return None
    if not confinement.can_fork():
        return None
    with temporary_folder("fuzzfarm-samples-") as folder:
        reading, writing = os.pipe()
        pid = os.fork()
        if pid == 0:
            _sample_and_exit(take_samples, folder, writing)
        os.close(writing)
        try:
            with contextlib.closing(host.exit_of(pid)) as exiting:
                marks, has_hung = _follow(pid, exiting, reading)
        finally:
            os.close(reading)
        code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        if not marks or marks.endswith(_FINISHED):
            return None
        from fuzzfarm.harness.failures.extension_reports import failure_in  # few samples die

        failure = failure_in(folder, code, sys.path, hung=has_hung)
    return _Death(len(marks), as_hang(failure) if has_hung else failure)


def _sample_and_exit(
    take_samples: Callable[[], object], folder: pathlib.Path, marks_fd: int
) -> NoReturn:
    """Take the samples without any report, and write a mark before each call and at the end."""
    try:
        limits.die_with_parent()
        channel.disconnect()
        sanitizer.write_faults_to(os.open(folder / "fault.txt", os.O_WRONLY | os.O_CREAT, 0o600))
        with calls.announcing(lambda _call: os.write(marks_fd, _BEGUN)):
            take_samples()
    finally:  # the real samples report any exception
        os.write(marks_fd, _FINISHED)
        os._exit(0)


def _follow(pid: int, exiting: Exit, marks_fd: int) -> tuple[bytes, bool]:
    """Return the marks of a fork until it ends, and whether it had to be stopped."""
    marks = b""
    usage = own_time.Usage(pid)
    since_s = time.monotonic()
    # A child of the fork may keep the pipe open, so its end does not always show the fork's.
    while not marks.endswith(_FINISHED):
        if select.select([marks_fd], [], [], _LOOK_S)[0]:
            if not (read := os.read(marks_fd, 4096)):
                break
            marks += read
            usage = own_time.Usage(pid)
            since_s = time.monotonic()
        elif exiting.wait(0):
            break
        elif usage.own_s(time.monotonic() - since_s) > (CALL_S if marks[1:] else FIRST_CALL_S):
            os.kill(pid, signal.SIGABRT)  # this prints its stack
            select.select([marks_fd], [], [], CALL_S)
            os.kill(pid, signal.SIGKILL)
            return marks, True
    return marks, False
