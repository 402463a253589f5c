"""A pytest plugin that runs tests in parallel, except those marked `alone`.

pytest-xdist has no such marker. The plugin is named in pyproject.toml.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import pathlib
from collections.abc import Generator, Iterator

import pytest

from fuzzfarm.harness.tests import tiers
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
def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    """Return one worker for each core, and one more for tiers whose tests often wait."""
    if config.option.markexpr == tiers.FAST:  # each worker pays for collecting all tests
        return len(host.cores())
    return len(host.cores()) + 1


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Lock the project's folder for a test and its fixtures, shared or exclusively.

    A lock on the settings file serves as a turnstile, so that no test overtakes a waiting one.
    """
    alone = item.get_closest_marker("alone") is not None
    folder, door = item.config.rootpath, item.config.inipath
    if door is None or door.parent != folder:
        # A test has started this run with our settings. Waiting at the turnstile, after a test that
        # in turn waits for that test, would be a deadlock.
        return (yield)
    with contextlib.ExitStack() as turn:
        with _locked(door, fcntl.LOCK_EX):
            turn.enter_context(_locked(folder, fcntl.LOCK_EX if alone else fcntl.LOCK_SH))
        return (yield)
