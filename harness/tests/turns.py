"""Tests run beside one another, in one process more than there are cores; those marked `alone` do
not.

pytest-xdist has no such mark. A pytest plugin, named in pyproject.toml. On a machine that is so
busy, no test of Hypothesis fails for being slow.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import pathlib
from collections.abc import Generator, Iterator

import pytest
from hypothesis import HealthCheck, settings


@contextlib.contextmanager
def _locked(path: pathlib.Path, how: int) -> Iterator[None]:
    fd = os.open(path, os.O_RDONLY)
    try:
        fcntl.flock(fd, how)
        yield
    finally:
        fcntl.flock(fd, fcntl.LOCK_UN)  # a process that a test left behind has it, too
        os.close(fd)


@pytest.hookimpl(optionalhook=True, tryfirst=True)
def pytest_xdist_auto_num_workers() -> int:
    """Many tests wait for processes that they started: one worker more keeps all cores busy."""
    return len(os.sched_getaffinity(0)) + 1


def pytest_configure() -> None:
    """Before any test module is imported, and its settings are made."""
    settings.register_profile(
        "busy",
        # Where CI is set, Hypothesis starts with a profile that refuses `--hypothesis-seed`.
        parent=settings.get_profile("default"),
        deadline=None,
        print_blob=True,
        suppress_health_check=[HealthCheck.too_slow],
    )
    settings.load_profile("busy")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Each test, with what is set up and torn down for it, holds the project's folder: shared with
    others, or alone. The file of settings is the door, so that nobody overtakes one who waits."""
    alone = item.get_closest_marker("alone") is not None
    folder, door = item.config.rootpath, item.config.inipath
    with contextlib.ExitStack() as turn:
        with _locked(door or folder / "pyproject.toml", fcntl.LOCK_EX):
            turn.enter_context(_locked(folder, fcntl.LOCK_EX if alone else fcntl.LOCK_SH))
        return (yield)
