"""A pytest plugin that runs tests in parallel, except those marked `alone`.

It uses one process more than there are cores. pytest-xdist has no such marker. The plugin is
named in pyproject.toml.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import pathlib
from collections.abc import Generator, Iterator

import pytest

from fuzzfarm.targets.support.platform import host


@contextlib.contextmanager
def _locked(path: pathlib.Path, how: int) -> Iterator[None]:
    fd = os.open(path, os.O_RDONLY)
    try:
        fcntl.flock(fd, how)
        yield
    finally:
        fcntl.flock(fd, fcntl.LOCK_UN)  # a process that a test left behind shares the lock
        os.close(fd)


@pytest.hookimpl(optionalhook=True, tryfirst=True)
def pytest_xdist_auto_num_workers() -> int:
    """Return one worker more than there are cores, because many tests wait for child processes."""
    return len(host.cores()) + 1


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Lock the project's folder for a test and its fixtures, shared or exclusively.

    A lock on the settings file serves as a turnstile, so that no test overtakes a waiting one.
    """
    alone = item.get_closest_marker("alone") is not None
    folder, door = item.config.rootpath, item.config.inipath
    with contextlib.ExitStack() as turn:
        with _locked(door or folder / "pyproject.toml", fcntl.LOCK_EX):
            turn.enter_context(_locked(folder, fcntl.LOCK_EX if alone else fcntl.LOCK_SH))
        return (yield)
