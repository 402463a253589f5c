"""Fixtures for the end-to-end tests: state directories, and projects with the example targets."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Iterator

import pytest

from fuzzfarm.harness.jobs import confinement
from fuzzfarm.harness.tests.examples import EXAMPLES
from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm, write_project
from fuzzfarm.harness.tests.lean import FEW_PLUGINS, NEVER_NEEDED
from fuzzfarm.targets.support import deadlines


@pytest.fixture(scope="session")
def project(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Create a project whose targets are the examples."""
    return write_project(tmp_path_factory.mktemp("project"), EXAMPLES)


@pytest.fixture
def farm(tmp_path: pathlib.Path, project: pathlib.Path) -> Iterator[Farm]:
    """Yield a farm with a new state directory, and check that no process outlives the test."""
    farm = Farm(tmp_path / "home", project)
    yield farm
    assert farm.wait_until_alone(PATIENCE_S) == []


@pytest.fixture
def unscaled_deadlines(monkeypatch: pytest.MonkeyPatch) -> None:
    """Start child processes with a factor of 1, for a test that waits for a deadline to expire."""
    monkeypatch.setenv(deadlines.VARIABLE, "1")
    monkeypatch.setitem(FEW_PLUGINS, deadlines.VARIABLE, "1")


@pytest.fixture(scope="module")
def anyio_and_fakefs() -> Iterator[None]:
    """Let the sample suites of a file use two plugins that others leave out to start faster."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTEST_ADDOPTS", NEVER_NEEDED)
        patch.setitem(FEW_PLUGINS, "PYTEST_ADDOPTS", NEVER_NEEDED)
        yield


@pytest.fixture(autouse=True, scope="session")
def _no_terminal_width():
    """Remove the width that readline exports to the processes of pytest-xdist."""
    os.environ.pop("COLUMNS", None)


@pytest.fixture(autouse=True)
def _no_earlier_attempts():
    """Forget what the sandbox blocked in earlier tests, which a command in process would print."""
    confinement.new_attempts()
