"""A pytest plugin that orders and distributes the tests, so that no process is idle at the end.

It is named in pyproject.toml.
"""

from __future__ import annotations

import pytest
from xdist.scheduler import LoadFileScheduling

JOURNEY = "reports/tests/journey/test_journey.py"
SLOWEST = (
    "reports/tests/runner/",
    JOURNEY,
    "reports/tests/test_action",
    "reports/tests/test_private_crashes.py",
    "harness/revisions/",
    "harness/engines/",
    "harness/distributed/",
    "targets/frontends/",
    "harness/tests/test_tutorial.py",
)
"""The files and folders that take longest, and so start first. `--slowest-files` lists them."""


class _Scheduling(LoadFileScheduling):
    """A scheduler that keeps each file in one process, but the journey only row by row."""

    def _split_scope(self, nodeid: str) -> str:
        file = super()._split_scope(nodeid)
        return f"{file} {nodeid.partition('[')[2]}" if file == JOURNEY else file


@pytest.hookimpl(tryfirst=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log) -> LoadFileScheduling | None:
    return _Scheduling(config, log) if config.getoption("dist") == "loadfile" else None


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Sort the files in the same way in every process.

    A test that is marked `alone` waits for all running tests, so its file comes last.
    """
    waiting = {item.path for item in items if item.get_closest_marker("alone")}

    def position(item: pytest.Item) -> tuple[bool, int, str]:
        file = item.nodeid.partition("::")[0]
        ranks = (rank for rank, start in enumerate(SLOWEST) if file.startswith(start))
        return item.path in waiting, next(ranks, len(SLOWEST)), file

    items.sort(key=position)
