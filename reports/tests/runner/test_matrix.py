"""Workflows with a matrix: the one that `fuzz init` writes, and fuzzfarm's own."""

from __future__ import annotations

import re
import subprocess

import pytest

from fuzzfarm.reports.command import fuzz
from fuzzfarm.reports.tests.runner.maintainer import Checkout
from fuzzfarm.reports.tests.runner.projects import FIX, HARNESS, PACKAGE, PROPERTY

pytestmark = pytest.mark.nightly


def failed(run):
    return {name for name, job in run.jobs.items() if not job.passed}


def test_the_matrix_of_fuzz_init_is_planned_merged_and_published(repository):
    repository.commit(PACKAGE | HARNESS | PROPERTY)
    init = fuzz("init", "--matrix", "--action", "OWNER/fuzzfarm@COMMIT")
    subprocess.run(init, cwd=repository.path, check=True)
    repository.commit({})
    workflow = (repository.path / ".github/workflows/fuzz.yml").read_text("utf-8")

    found = repository.run(workflow)
    harness = "fuzz (fuzz-fuzz_loads.py)"
    assert found.jobs.keys() == {"plan", harness, "fuzz (tests)", "merge", "publish"}
    assert failed(found) == {harness, "merge"}
    summary = found.jobs["merge"].summary
    print(summary)
    assert "1 of 2 jobs passed, 1 failed" in summary
    (issue,) = repository.github.issues.values()
    for text in (issue["body"], summary):
        assert "IndexError" in Checkout(repository, found).follow(text)
    assert list(Checkout(repository, found).import_artifacts(found)) == [issue["title"]]

    assert failed(repository.run(workflow)) == set(), "the crash has its issue"

    request = repository.pull_request(workflow, FIX)
    assert (list(request.jobs), failed(request)) == (["gate"], set())
    assert request.jobs["gate"].outputs["corpus"] == "restored"

    repository.commit(FIX)
    assert failed(repository.run(workflow)) == set()
    assert repository.github.issues[1]["state"] == "closed"


def test_our_own_nightly_files_the_bugs_of_others_and_passes(repository):
    """The jobs are one that needs an extra, and one that finds crashes which nobody accepted."""
    repository.executions = 500
    repository.commit_fuzzfarm()
    settings = (repository.path / "pyproject.toml").read_text("utf-8")
    jobs = 'select = ["api@reference"]\nreport_only = ["inilite:loads"]\n\n'
    settings = re.sub(r"(?s)(?<=\[tool.fuzzfarm.nightly\]\n).*?\n\n", jobs, settings, count=1)
    repository.commit(PACKAGE | {"pyproject.toml": settings})
    workflow = (repository.path / ".github/workflows/nightly.yml").read_text("utf-8")
    run = repository.run(workflow, "workflow_dispatch", {"scale": "2"})
    assert failed(run) == set()
    assert "2 of 2 jobs passed" in run.jobs["merge"].summary
    assert "--scale 2" in run.jobs["job (api-reference)"].matrix["select"]
    (issue,) = repository.github.issues.values()
    assert "IndexError" in issue["title"]
