"""The default gate of a slow subject runs fewer executions, and always the same number."""

import json

import pytest

from fuzzfarm.harness.tests.test_contract_runs import Project

SLOW = "    for _ in range(30_000):\n        len(url)\n    file = os"


def executions(project):
    done = project.farm.fuzz("gate", "path:contain", "--base", "HEAD", "--json")
    assert done.code == 0, done.stderr
    events = map(json.loads, done.stdout.splitlines())
    return sum(event["executions"] for event in events if event["event"] == "JobFinished")


@pytest.mark.integration
def test_the_executions_follow_the_work_of_the_subject(tmp_path):
    project = Project(tmp_path, "path")
    project.edit("    file = os", SLOW)
    few = executions(project)
    assert executions(project) == few
    project.edit("    file = os", SLOW.replace("30_000", "1"))
    assert executions(project) > 5 * few
