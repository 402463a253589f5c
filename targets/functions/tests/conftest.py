"""Fixtures for the in-process reference, which is reset for each test."""

import pytest

from fuzzfarm.targets.functions.embedded import Embedded


@pytest.fixture(scope="module")
def embedded():
    return Embedded()


@pytest.fixture
def runtime(embedded):
    with embedded.case():
        yield embedded
