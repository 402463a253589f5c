"""A run of the action that cannot store its corpus or its artifact."""

import pytest
import yaml

from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.action.step import keep
from fuzzfarm.reports.tests.player import ROOT, Github, Machine


@pytest.mark.integration
def test_a_corpus_that_cannot_be_kept_is_no_success(tmp_path) -> None:
    (tmp_path / "file").write_text("no folder", encoding="utf-8")
    for place, is_kept in (("cache", True), (str(tmp_path / "file" / "corpus"), False)):
        inputs = ActionInputs((), "hunt", None, place, "all", tmp_path)
        assert (keep(inputs, open_home(inputs.home)) == 0) == is_kept, place
        assert (inputs.kept / "crashes").is_dir()


@pytest.mark.parametrize(
    ("mode", "corpus", "code"),
    [
        ("hunt", "artifact", "4"),
        ("merge", "cache", "4"),
        ("hunt", "cache", None),
        ("gate", "artifact", None),
    ],
)
def test_a_failed_upload_fails_only_a_job_without_another_copy(tmp_path, mode, corpus, code):
    steps = yaml.safe_load((ROOT / "action.yml").read_bytes())["runs"]["steps"]
    after_upload = steps[[step.get("id") for step in steps].index("upload") + 1 :]
    earlier = {"farm": {"outputs": {"mode": mode, "code": "0"}}, "upload": {"outcome": "failure"}}
    job = Machine(Github(tmp_path, "", "", ""), tmp_path / "job", tmp_path, "schedule")
    outputs = job.steps(after_upload, {"mode": mode, "corpus": corpus}, ROOT, {"steps": earlier})
    assert (job.failed, outputs["unsaved"].get("code")) == (bool(code), code)
    assert "The artifact was not uploaded" in job.summary
