"""A pytest plugin that compiles each test module once instead of once per xdist worker.

Rewriting the `assert` statements takes longer than the imports, and every worker collects all
tests. Each worker therefore starts with a different folder, and finds the others already compiled.
The plugin is named in pyproject.toml.
"""

from __future__ import annotations

import gc
import pathlib
from collections.abc import Generator

import pytest

from fuzzfarm.harness.workers import startup


@pytest.hookimpl(wrapper=True)
def pytest_collection(session: pytest.Session) -> Generator[None, object, object]:
    """Collect the folders on the command line, starting with those that this process compiles."""
    folders = session.config.args
    number = getattr(session.config, "workerinput", {}).get("workerid", "gw0").removeprefix("gw")
    first = int(number) % len(folders) if all(map(_is_folder, folders)) else 0
    usual = folders[:]
    folders[:] = usual[first:] + usual[:first]
    gc.disable()  # imported objects stay, so scanning them would waste time
    try:
        return (yield)
    finally:
        folders[:] = usual
        startup.loaded()
        gc.set_threshold(50_000)  # frequent collections would slow the property tests down


def _is_folder(name: str) -> bool:
    return pathlib.Path(name).is_dir()
