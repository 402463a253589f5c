"""The servers that the tests of this folder share."""

from __future__ import annotations

import pytest

from fuzzfarm.targets.toolkit.servers.coverage.tests import servers


@pytest.fixture(scope="session")
def built(tmp_path_factory):
    """Return a function that builds a server once, and returns its path."""
    folder = tmp_path_factory.mktemp("doors")
    return lambda name: servers.build(name, folder / name)
