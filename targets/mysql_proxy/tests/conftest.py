"""Fixtures for proxies in front of real servers, which all tests in one process share."""

import os

import pytest

from fuzzfarm.targets.discovery.requirements import program
from fuzzfarm.targets.mysql_proxy import subjects
from fuzzfarm.targets.mysql_proxy.backends.shared import backends


def need(name):
    if program(name) is None and os.environ.get("FUZZ_REQUIRE") != "all":
        pytest.skip(f"the program {name} is missing")


@pytest.fixture
def servers():
    need("mariadbd")
    return backends()


@pytest.fixture
def rig(request, servers):
    name = getattr(request, "param", "reference")
    if name == "haproxy":
        need(name)
    made = getattr(subjects, name)()
    yield made
    made.close()
