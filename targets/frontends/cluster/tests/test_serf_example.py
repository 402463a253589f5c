"""The example settings for serf, against real serf agents."""

import pathlib

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.mysql_proxy.tests.conftest import need

SETTINGS = (pathlib.Path(__file__).parent / "examples/serf.toml").read_text(encoding="utf-8")


@pytest.fixture
def farm(tmp_path):
    need("serf")
    (tmp_path / "pyproject.toml").write_text(SETTINGS)
    return Farm(tmp_path / "home", tmp_path)


@pytest.mark.integration
@pytest.mark.core
def test_serf_agrees_on_its_members_after_faults(farm, tmp_path):
    (tmp_path / "schedule").write_text("1 kill n2\n2 join\n3 leave n3\n8 end")
    done = farm.fuzz("replay", "schedule", "cluster@serf")
    assert done.code == 0, done.stdout + done.stderr


@pytest.mark.nightly
def test_serf_passes_the_scenarios_that_fit(farm):
    done = farm.fuzz("run", "cluster:scenarios@serf", "--scale", "0.3")
    assert done.code == 0, done.stdout + done.stderr
    assert "the killed node is gone from all others after" in done.stdout
    assert "many-keys (needs the promise convergence)" in done.stdout
