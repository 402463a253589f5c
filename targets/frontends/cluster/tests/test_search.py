"""The commands find, shrink and explain the lost writes of a Redis server without persistence."""

from __future__ import annotations

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.support.home import find_home
from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm
from fuzzfarm.reports.pages.bugs import Bug
from fuzzfarm.targets.frontends.cluster.schedules import parse
from fuzzfarm.targets.mysql_proxy.tests.conftest import need
from fuzzfarm.targets.toolkit.trial_evidence import OPERATIONS

pytestmark = pytest.mark.integration

TABLE = """
[tool.fuzzfarm.clusters.mine]
nodes = 1
command = ["redis-server", "--bind", "{address}", "--dir", "{dir}", "--protected-mode", "no", %s]
client = "resp://{address}:6379"
promises = ["durable"]
faults = ["kill"]
"""
FORGETS, KEEPS = '"--save", ""', '"--appendonly", "yes", "--appendfsync", "always"'


@pytest.fixture
def farm(tmp_path):
    need("redis-server")
    (tmp_path / "pyproject.toml").write_text(TABLE % FORGETS)
    return Farm(tmp_path / "home", tmp_path)


def test_a_replay_shows_the_operations_and_the_end_of_the_log(farm):
    (farm.project / "schedule").write_text("1 kill n1\n1.1 end")
    done = farm.fuzz("replay", "schedule", "cluster@mine")
    assert done.code == 1, done.stderr
    for part in ("1.0 kill n1", OPERATIONS, ": acknowledged", "End of the log of n1"):
        assert part in done.stdout
    assert "Traceback" not in done.stdout


@pytest.mark.core
def test_a_node_that_does_not_start_is_no_pass(farm):
    (farm.project / "pyproject.toml").write_text(TABLE % '"--no-such-option", "1"')
    done = farm.fuzz("run", "cluster@mine", "--executions", "1")
    assert done.code == 3
    assert "no-such-option" in done.stdout


@pytest.mark.core
def test_a_run_in_which_no_trial_ends_is_no_pass(farm):
    done = farm.fuzz("run", "cluster@mine", "--seconds", "6")
    assert done.code == 3
    assert farm.wait_until_alone(PATIENCE_S) == []


def test_an_interrupted_run_keeps_its_finding(farm):
    done = farm.hunt("run", "cluster@mine", "--minutes", "4", until=lambda: bool(farm.crashes))
    assert done.code == 1
    assert OPERATIONS in done.stdout
    assert farm.wait_until_alone(PATIENCE_S) == []


@pytest.mark.nightly
def test_a_crash_is_shrunk_once_and_later_fixed(farm):
    done = farm.fuzz("run", "cluster@mine", "--executions", "1")
    assert done.code == 1, done.stderr
    ((crash, record),) = farm.crashes.items()
    assert record["example"]["failed"] == record["example"]["tries"] >= 5
    schedule = parse((farm.home / "crashes" / crash / "input").read_text())
    assert [step.action for step in schedule.steps] == ["kill"]

    again = farm.fuzz("run", "cluster@mine", "--executions", "1")
    assert (again.code, "known, confirmed" in again.stdout) == (1, True)
    assert "to confirm and shrink" not in again.stdout
    assert farm.triage("minimize", crash).code == 0
    assert OPERATIONS in farm.triage("show", crash).stdout
    assert "cannot be exported" in farm.triage("export", crash, "--format", "pytest").stderr
    bug = Bug(store.load(find_home(farm.home), crash), None, "")
    assert {"kill n1", "healthy"} < {moment.step for moment in bug.timeline}

    (farm.project / "pyproject.toml").write_text(TABLE % KEEPS)
    assert "fixed: 0 of 5 replays" in farm.triage("verify", crash, "--times", "1").stdout
