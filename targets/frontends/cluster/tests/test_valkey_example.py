"""The example settings for Valkey, against real servers and Sentinels."""

import pathlib

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.cluster.tests.held_cuts import (
    both_sides_wrote,
    farm_that_heals_after,
)
from fuzzfarm.targets.frontends.cluster.tests.relays import need_namespaces
from fuzzfarm.targets.mysql_proxy.tests.conftest import need

SETTINGS = (pathlib.Path(__file__).parent / "examples/valkey.toml").read_text(encoding="utf-8")
CUT = "1.0 partition leader | others\n1.0 end\n"
"""The test holds this cut until the failover. After a split vote, Sentinels wait 6 s to retry."""


@pytest.mark.integration
@pytest.mark.parametrize(
    ("schedule", "code"),
    [pytest.param("5 end", 0, marks=pytest.mark.nightly), (CUT, 1)],
    ids=["calm", "cut"],
)
def test_writes_are_lost_only_in_a_failover(tmp_path, schedule, code):
    need("redis-server")
    need_namespaces()
    (tmp_path / "pyproject.toml").write_text(SETTINGS.replace("valkey-", "redis-"))
    (tmp_path / "schedule").write_text(schedule)
    farm = Farm(tmp_path / "home", tmp_path)
    if schedule == CUT:
        farm = farm_that_heals_after(both_sides_wrote, tmp_path)
    result = farm.fuzz("replay", "schedule", "cluster:faults@valkey")
    assert result.code == code, result.stdout + result.stderr
    assert ("an acknowledged write is lost" in result.stdout) == bool(code)
