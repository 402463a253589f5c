"""A pytest plugin that fails a test which leaves its process changed. pyproject.toml names it.

Otherwise a later test would fail, and only when it happens to run in the same process. The state is
restored where that is possible, so that the cause is the only failure.

The farm itself keeps two things until its process ends, so these are cleaned up instead: a
project's folder on `sys.path`, after each test, and the servers of subjects, after each file.
"""

from __future__ import annotations

import contextlib
import gc
import os
import resource
import signal
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import psutil
import pytest

from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.toolkit.servers import launcher

HEADING = "leaked state:"
EXIT_S = 20.0
"""The time for a thread or a process that has been asked to end."""
_OF_LIBRARIES = ("PYTEST_CURRENT_TEST",)
"""The environment variables that libraries set, in whichever test first uses them."""
_SHARED_PROGRAMS = ("tests.command_server", "read _; exec", "multiprocessing.", "guardian.py")
"""Parts of the commands of children that may serve later tests, and end with the process."""
_SIGNALS = ("SIGINT", "SIGTERM", "SIGHUP", "SIGALRM", "SIGVTALRM", "SIGPROF", "SIGUSR1", "SIGCHLD")
_TIMERS = (signal.ITIMER_REAL, signal.ITIMER_VIRTUAL, signal.ITIMER_PROF)
_LIMITS = ("RLIMIT_AS", "RLIMIT_FSIZE", "RLIMIT_CPU")


class Part(NamedTuple):
    """One part of a process's state."""

    read: Callable[[], Any]
    restore: Callable[[Any], object]


def _variables() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if name not in _OF_LIBRARIES}


def _restore_variables(variables: dict[str, str]) -> None:
    for name in _variables().keys() - variables.keys():
        del os.environ[name]
    os.environ.update(variables)


def _folder() -> str | None:
    with contextlib.suppress(FileNotFoundError):
        return os.path.realpath(".")
    return None


def _restore_path(folders: list[str]) -> None:
    sys.path[:] = folders


def _stop_timers(running: list[int]) -> None:
    for timer in set(_TIMERS).difference(running):
        signal.setitimer(timer, 0)


def _handler(name: str) -> Part:
    number = getattr(signal, name)
    return Part(lambda: signal.getsignal(number), lambda handler: signal.signal(number, handler))


def _limit(name: str) -> Part:
    kind = getattr(resource, name)
    return Part(lambda: resource.getrlimit(kind), lambda limit: resource.setrlimit(kind, limit))


PARTS = {
    "os.environ": Part(_variables, _restore_variables),
    "the working directory": Part(_folder, os.chdir),
    "the temporary directory": Part(
        tempfile.gettempdir, lambda folder: setattr(tempfile, "tempdir", folder)
    ),
    "sys.path": Part(lambda: list(sys.path), _restore_path),
    "the recursion limit": Part(sys.getrecursionlimit, sys.setrecursionlimit),
    "the trace function": Part(sys.gettrace, sys.settrace),
    "the profile function": Part(sys.getprofile, sys.setprofile),
    "garbage collection": Part(gc.isenabled, lambda is_on: gc.enable() if is_on else gc.disable()),
    "the umask": Part(host.umask, os.umask),
    "the CPU affinity": Part(host.cores, host.pin),
    "the running timers": Part(
        lambda: [timer for timer in _TIMERS if any(signal.getitimer(timer))], _stop_timers
    ),
    "the blocked signals": Part(
        lambda: signal.pthread_sigmask(signal.SIG_BLOCK, ()),
        lambda blocked: signal.pthread_sigmask(signal.SIG_SETMASK, blocked),
    ),
    **{f"the handler of {name}": _handler(name) for name in _SIGNALS},
    **{name: _limit(name) for name in _LIMITS},
}


def _difference(before: Any, after: Any) -> str:
    if isinstance(before, dict):  # a variable's value may be a secret
        return ", ".join(sorted({name for name, _ in before.items() ^ after.items()}))
    if isinstance(before, list) and (changed := set(before) ^ set(after)):
        return ", ".join(sorted(map(str, changed)))
    return f"from {before!r} to {after!r}"


def _running() -> set[threading.Thread | int]:
    """Return the threads that would keep this process alive, and the IDs of its children."""
    threads = [thread for thread in threading.enumerate() if not thread.daemon]
    return {*threads, *host.children(os.getpid())}


def _started_since(before: set[threading.Thread | int]) -> Iterator[str]:
    for started in _running() - before:
        if isinstance(started, threading.Thread):
            yield f"the thread {started.name} is still running"
            continue
        with contextlib.suppress(psutil.Error):
            process = psutil.Process(started)
            command = " ".join(process.cmdline())  # it is also empty for a moment after `exec`
            has_ended = process.status() == psutil.STATUS_ZOMBIE
            if not has_ended and not any(part in command for part in _SHARED_PROGRAMS):
                yield f"the process `{command}` is still running"


def _left_running(before: set[threading.Thread | int]) -> list[str]:
    end_s = time.monotonic() + EXIT_S
    if any(_started_since(before)):
        gc.collect()  # the farm's servers end with the objects that own them
    while (left := list(_started_since(before))) and time.monotonic() < end_s:
        threading.Event().wait(0.02)
    return left


_reported: set[threading.Thread | int] = set()


def _unchanged(factory: pytest.TempPathFactory, *, may_start: bool) -> Iterator[None]:
    before = {name: part.read() for name, part in PARTS.items()}
    running = _running()
    yield
    projects = f"{factory.getbasetemp()}/"
    added = {folder for folder in sys.path if folder.startswith(projects)} - {*before["sys.path"]}
    _restore_path([folder for folder in sys.path if folder not in added])
    leaks = []
    for name, part in PARTS.items():
        if (after := part.read()) != before[name]:
            leaks.append(f"{name} changed: {_difference(before[name], after)}")
            part.restore(before[name])
    if not may_start and (left := _left_running(running | _reported)):
        _reported.update(_running() - running)
        leaks += left
    if leaks:
        pytest.fail(f"{HEADING} {'; '.join(leaks)}", pytrace=False)


_shared_fixtures: set[str] = set()
"""The active fixtures of test files and of conftest.py that outlive a test."""


def pytest_fixture_setup(fixturedef: pytest.FixtureDef) -> None:
    if fixturedef.scope != "function" and fixturedef.baseid:
        _shared_fixtures.add(fixturedef.argname)


def pytest_fixture_post_finalizer(fixturedef: pytest.FixtureDef) -> None:
    if fixturedef.scope != "function":
        _shared_fixtures.discard(fixturedef.argname)


@pytest.fixture(autouse=True)
def _state_of_test(request, tmp_path_factory) -> Iterator[None]:
    # A shared fixture may start its server on first use. The end of the file accounts for that.
    may_start = not _shared_fixtures.isdisjoint(request.fixturenames)
    yield from _unchanged(tmp_path_factory, may_start=may_start)


@pytest.fixture(autouse=True, scope="module")
def _state_of_file(tmp_path_factory) -> Iterator[None]:
    yield from _unchanged(tmp_path_factory, may_start=False)
    for server in launcher.launched():
        server.stop()
