"""The example settings and client for etcd, against a real etcd."""

import pathlib
import shutil

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.cluster.promises.linearizable import STALE_READ
from fuzzfarm.targets.frontends.cluster.tests.held_cuts import (
    farm_that_heals_after,
    minority_read_after_a_write,
)
from fuzzfarm.targets.frontends.cluster.tests.relays import need_namespaces
from fuzzfarm.targets.mysql_proxy.tests.conftest import need

EXAMPLES = pathlib.Path(__file__).with_name("examples")
SETTINGS = (EXAMPLES / "etcd.toml").read_text(encoding="utf-8")


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("client", "code"), [pytest.param("Etcd", 0, marks=pytest.mark.nightly), ("Stale", 1)]
)
def test_only_serializable_reads_are_stale_in_a_partition(tmp_path, client, code):
    need("etcd")
    need_namespaces()
    (tmp_path / "pyproject.toml").write_text(SETTINGS.replace(":Etcd", f":{client}"))
    shutil.copy(EXAMPLES / "etcd_client.py", tmp_path)
    (tmp_path / "schedule").write_text("1 partition leader | others\n8 end")
    farm = Farm(tmp_path / "home", tmp_path)
    if client == "Stale":
        farm = farm_that_heals_after(minority_read_after_a_write, tmp_path)
    done = farm.fuzz("replay", "schedule", "cluster@etcd")
    assert done.code == code, done.stdout + done.stderr
    assert (STALE_READ in done.stdout) == bool(code)


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    "name",
    [
        "election",
        *(
            pytest.param(name, marks=pytest.mark.nightly)
            for name in ("replication", "failover", "split-brain")
        ),
    ],
)
def test_etcd_passes_the_election_scenarios(tmp_path, name):
    need("etcd")
    (tmp_path / "pyproject.toml").write_text(SETTINGS)
    shutil.copy(EXAMPLES / "etcd_client.py", tmp_path)
    (tmp_path / "input").write_text(name)
    done = Farm(tmp_path / "home", tmp_path).fuzz("replay", "input", "cluster:scenarios@etcd")
    assert done.code == 0, done.stdout + done.stderr
