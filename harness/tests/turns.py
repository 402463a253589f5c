"""A pytest plugin that runs tests in parallel, except those marked `alone`.

It uses one process more than there are cores. pytest-xdist has no such marker. Hypothesis tests do
not fail for being slow under this load. The plugin is named in pyproject.toml.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import pathlib
from collections.abc import Generator, Iterator

import pytest
from hypothesis import HealthCheck, settings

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


def pytest_configure() -> None:
    """Configure Hypothesis before any test module is imported and creates its settings."""
    settings.register_profile(
        "busy",
        # Where CI is set, Hypothesis starts with a profile that rejects `--hypothesis-seed`.
        parent=settings.get_profile("default"),
        deadline=None,
        print_blob=True,
        suppress_health_check=[HealthCheck.too_slow],
    )
    settings.load_profile("busy")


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
