"""The code of all tests is compiled once, not by each process that runs some of them.

pytest rewrites each `assert`, which takes longer than to import the rest, and every process of
pytest-xdist collects all tests. So each begins with another folder, and finds the code of the
others when it comes to theirs. A pytest plugin, named in pyproject.toml.
"""

from __future__ import annotations

import gc
import pathlib
from collections.abc import Generator

import pytest

from fuzzfarm.harness.workers import startup


@pytest.hookimpl(wrapper=True)
def pytest_collection(session: pytest.Session) -> Generator[None, object, object]:
    """Collect the folders of the command line, those first that are this process's to compile."""
    folders = session.config.args
    number = getattr(session.config, "workerinput", {}).get("workerid", "gw0").removeprefix("gw")
    first = int(number) % len(folders) if all(map(_is_folder, folders)) else 0
    usual = folders[:]
    folders[:] = usual[first:] + usual[:first]
    gc.disable()  # all that is imported stays: no test should have to look through it
    try:
        return (yield)
    finally:
        folders[:] = usual
        startup.loaded()
        gc.set_threshold(startup.YOUNG)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Put files into their order by name: every process has to have the same one."""
    items.sort(key=lambda item: item.nodeid.partition("::")[0])


def _is_folder(name: str) -> bool:
    return pathlib.Path(name).is_dir()
