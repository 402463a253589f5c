"""The manual's nightly workflow for a Rust server, over several runs."""

from __future__ import annotations

import re

import pytest

from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.farm import git
from fuzzfarm.reports.tests.player import ROOT, Github
from fuzzfarm.targets.frontends.libfuzzer.tests import rust_server
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import (
    BUG,
    FIX,
    TARGETS,
    commit,
    edit,
    require,
)
from fuzzfarm.triage.tests.github_server import TOKEN, serving

PAGE = (ROOT / "docs/guides/run-existing-fuzz-tests.md").read_text(encoding="utf-8")
WORKFLOW = re.search(r"```yaml\n(.*?)```", PAGE, re.DOTALL)[1]


def test_the_nightly_has_four_targets():
    assert f"[{', '.join(TARGETS)}]" in WORKFLOW


@pytest.mark.nightly
def test_the_nightly_files_a_panic_and_closes_it_after_the_fix(tmp_path):
    require("cargo", "clang")
    server = rust_server.write(tmp_path / "server")
    workflow = WORKFLOW.replace("}}.rs", "}}.rs --executions 3000")
    with serving(repo="me/server", apps=frozenset({"farm-bot"})) as github:
        hub = Github(tmp_path / "hub", github.url, TOKEN, github.repo)
        commit(server, "Begin")
        night = hub.play(server, workflow)
        assert list(night) == list(TARGETS)
        assert [name for name in night if night[name].failed] == ["header"], night["frame"].log
        (issue,) = github.issues.values()
        for text in ("index out of bounds", "src/lib.rs", "cargo fuzz run header input"):
            assert text in issue["body"]

        edit(server / "src/lib.rs", BUG, FIX)
        commit(server, "Fix")
        header = hub.play(server, workflow.replace(", ".join(TARGETS), "header"))["header"]
        assert (header.failed, header.outputs["corpus"]) == (False, "restored"), header.log
        assert [issue["state"] for issue in github.issues.values()] == ["closed"]


GATE = """
jobs:
  gate:
    steps:
      - uses: actions/checkout@COMMIT
      - uses: OWNER/fuzzfarm@COMMIT
        with: {select: "sql:total --executions 20 --jobs 1"}
"""


@pytest.mark.nightly
def test_the_second_job_on_a_pull_request_does_not_build_the_base(tmp_path):
    farm = programs.project_of(tmp_path, programs.SQL_IN_C)
    log = tmp_path / "builds"
    programs.replace(farm.project / "pyproject.toml", 'build = "', f'build = "pwd >> {log}; ')
    programs.commit(farm)
    git(farm.project, "checkout", "-b", "change")
    with serving(repo="me/keel") as github:
        hub = Github(tmp_path / "hub", github.url, TOKEN, github.repo)
        for _ in range(2):
            programs.replace(farm.project / "keel.c", "// further", "// A comment.\n// further")
            programs.commit(farm)
            job = hub.play(farm.project, GATE, "pull_request")["gate"]
            assert not job.failed, job.log
            assert "Failed to save" not in job.log
    assert log.read_text().count("fuzzfarm-base-") == 1
