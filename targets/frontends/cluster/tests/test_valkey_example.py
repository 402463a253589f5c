"""The settings in docs/reference/clusters/valkey.md, against real servers and Sentinels."""

import re

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.harness.tests.test_tidy import ROOT
from fuzzfarm.targets.frontends.cluster.tests.relays import need_namespaces
from fuzzfarm.targets.mysql_proxy.tests.conftest import need

PAGE = (ROOT / "docs/reference/clusters/valkey.md").read_text(encoding="utf-8")
BLOCKS = dict(re.findall(r"^```(\w*)\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL))


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    ("schedule", "code"),
    [pytest.param("5 end", 0, marks=pytest.mark.nightly), (BLOCKS[""], 1)],
    ids=["calm", "cut"],
)
def test_writes_are_lost_only_in_a_failover(tmp_path, schedule, code):
    need("redis-server")
    need_namespaces()
    (tmp_path / "pyproject.toml").write_text(BLOCKS["toml"].replace("valkey-", "redis-"))
    (tmp_path / "schedule").write_text(schedule)
    result = Farm(tmp_path / "home", tmp_path).fuzz("replay", "schedule", "cluster:faults@valkey")
    assert result.code == code, result.stdout + result.stderr
    assert ("an acknowledged write is lost" in result.stdout) == bool(code)
