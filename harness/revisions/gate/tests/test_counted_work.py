"""The default gate of a slow subject runs fewer executions, and always the same number."""

import dataclasses
import json

import pytest

from fuzzfarm.harness.tests.test_contract_runs import Project

SLOW = "    for _ in range(30_000):\n        len(url)\n    file = os"


def executions(project):
    done = project.farm.fuzz("gate", "path:contain", "--base", "HEAD", "--json")
    assert done.code == 0, done.stderr
    events = map(json.loads, done.stdout.splitlines())
    return sum(event["executions"] for event in events if event["event"] == "JobFinished")


@pytest.mark.nightly
def test_the_executions_follow_the_work_of_the_subject(tmp_path):
    project = Project(tmp_path, "path")
    project.edit("    file = os", SLOW)
    few = executions(project)
    assert executions(project) == few
    project.edit("    file = os", SLOW.replace("30_000", "1"))
    assert executions(project) > 5 * few


@pytest.mark.nightly
def test_work_that_cannot_be_counted_ends_at_the_safeguards(tmp_path):
    project = Project(tmp_path, "path")
    farm = dataclasses.replace(project.farm, variables={"FUZZ_DEADLINE_FACTOR": "1"})
    project.edit("    file = os", "    sum(range(1_000_000))\n    file = os")
    done = farm.fuzz("gate", "path:contain", "--base", "HEAD")
    assert done.code == 0, done.stdout + done.stderr
    assert "with the base: the comparison has used up its CPU time" in " ".join(done.stdout.split())
    assert "tested 1 of 1 job" in done.stdout, "the comparison is no job"
    assert "ended early, because the code is slow" in done.stderr
