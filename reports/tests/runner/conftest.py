"""Fixtures for the tests that run workflows under act."""

from __future__ import annotations

import pathlib
from collections.abc import Iterator

import pytest

from fuzzfarm.reports.tests.runner.repository import Repository
from fuzzfarm.reports.tests.runner.supplies import Supplies, prepared
from fuzzfarm.reports.tests.runner.workflows import copy_working_tree
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.triage.tests.github_server import TOKEN, serving

BOT = "github-actions[bot]"


@pytest.fixture(scope="session")
def supplies() -> Supplies:
    require("act", "bwrap", "git", "node", "npm")
    return prepared()


@pytest.fixture(scope="session")
def fuzzfarm_copy(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    folder = tmp_path_factory.mktemp("fuzzfarm")
    copy_working_tree(folder)
    return folder


@pytest.fixture
def repository(
    supplies: Supplies, fuzzfarm_copy: pathlib.Path, tmp_path: pathlib.Path
) -> Iterator[Repository]:
    """Yield a public repository without commits."""
    with serving(tokens={TOKEN: BOT}, apps=frozenset({BOT})) as github:
        yield Repository(tmp_path / "repository", github, supplies, fuzzfarm_copy)
