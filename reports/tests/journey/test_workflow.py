"""The workflows of `fuzz init` take a crate without any Python from a panic to a closed issue."""

from __future__ import annotations

import pytest
import yaml

from fuzzfarm.reports.tests.journey.project import Project
from fuzzfarm.reports.tests.journey.rows import ROWS
from fuzzfarm.reports.tests.player import Github
from fuzzfarm.reports.workflows.init import WORKFLOW
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, edit, require
from fuzzfarm.triage.tests.github_server import TOKEN, serving

ROW = ROWS["rust"]


def nightly_workflow(project, option):
    """Write the workflow, and return its nightly jobs with a budget of executions."""
    assert project.shell(f"fuzz init --action acme/fuzzfarm@v1 {option}").code == 0
    workflow = yaml.safe_load((project.folder / WORKFLOW).read_text())
    workflow["jobs"].pop("gate", None)  # the player ignores the conditions of jobs
    # There is no build step, because only the action can generate the rest of the glue.
    _checkout, action = workflow["jobs"]["fuzz"]["steps"]
    action["with"]["select"] = f"{action['with'].get('select', '')} {project.budget}"
    return yaml.safe_dump(workflow, sort_keys=False)


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("option", "job"),
    [("", "fuzz"), ("--matrix", "sql")],
    ids=["single", "matrix"],
)
def test_a_panic_is_filed_and_only_a_fix_that_builds_closes_it(tmp_path, option, job):
    require("git", *ROW.programs)
    project = Project.create(ROW, tmp_path)
    assert not list(project.folder.rglob("*.py"))
    workflow = nightly_workflow(project, option)
    with serving(repo="me/pairs", apps=frozenset({"farm-bot"})) as github:
        hub = Github(tmp_path / "hub", github.url, TOKEN, github.repo)

        def night(message):
            commit(project.folder, message)
            machines = hub.play(project.folder, workflow)
            print(*(machine.log for machine in machines.values()), sep="\n")
            return machines[job], [issue["state"] for issue in github.issues.values()]

        machine, states = night("Fuzz in CI")
        assert (machine.outputs["code"], states) == ("1", ["open"])
        assert "::warning" not in machine.log
        (issue,) = github.issues.values()
        assert ROW.title in issue["title"]
        assert f"{ROW.source}:{project.line}" in issue["body"]

        edit(project.folder / ROW.source, ROW.bug, "misspelled[1]")
        machine, states = night("Break the build")
        assert (machine.outputs["code"], states) == ("3", ["open"])

        project.set_bug(False)
        machine, states = night("Take the second field")
        assert (machine.failed, machine.outputs["corpus"]) == (False, "restored")
        assert states == ["closed"]
