"""The gate fails if nodes lose an undeclared ability, and shows other changes as calls."""

import pytest

from fuzzfarm.harness.tests.test_contract_runs import Project

pytestmark = pytest.mark.integration
GIVES_UP = (
    "        self.heard[data] = now\n",
    "        if now - self.heard.get(data, now) < 5:\n            self.heard[data] = now\n",
)


def gate(project):
    return project.farm.fuzz("gate", "gossip", "--base", "HEAD", "--executions", "5", "--jobs", "1")


@pytest.mark.nightly
def test_nodes_that_no_longer_heal_fail(tmp_path):
    project = Project(tmp_path, "gossip", "restarts = false")
    project.edit(*GIVES_UP)
    done = gate(project)

    assert done.code == 1, done.stdout
    assert "heals=True" in done.stdout
    assert '>>> cluster.partition("a")' in done.stdout


@pytest.mark.nightly
def test_nodes_that_begin_to_heal_are_shown(tmp_path):
    project = Project(tmp_path, "gossip", "restarts = false", edit=GIVES_UP)
    project.edit()
    done = gate(project)

    assert done.code == 0, done.stdout
    assert 'cluster.partition("a")' in done.stdout
    assert "cluster.views(): {'a': ['a', 'b'], 'b': ['a', 'b']}, and before:" in done.stdout
