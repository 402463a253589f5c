"""The reference within this process, empty for each test."""

import pytest

from fuzzfarm.targets.functions.embedded import Embedded


@pytest.fixture(scope="module")
def embedded():
    return Embedded()


@pytest.fixture
def runtime(embedded):
    with embedded.case():
        yield embedded
