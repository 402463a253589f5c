"""The shell steps of the action with both kinds of coreutils, and a run that cannot save."""

import shutil
import subprocess

import pytest
import yaml

from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.action.step import keep
from fuzzfarm.reports.tests.player import ROOT, Github, Machine
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

STEPS = yaml.safe_load((ROOT / "action.yml").read_bytes())["runs"]["steps"]


@pytest.fixture(params=["installed", pytest.param("uutils", marks=pytest.mark.nightly)])
def job(request, tmp_path):
    """Return a runner with this machine's coreutils, or with those of Ubuntu 26.04."""
    machine = Machine(Github(tmp_path, "", "", ""), tmp_path / "job", tmp_path, "schedule")
    if request.param == "uutils":
        require("uu-coreutils")
        for name in subprocess.check_output(["uu-coreutils", "--list"], text=True).split():
            (machine.hub.programs / name).symlink_to(shutil.which("uu-coreutils"))
    return machine


@pytest.mark.parametrize(
    ("name", "key", "artifact"),
    [
        ("", "all", "fuzzfarm-all"),
        ("shop-parse [é]", "shop-parse [é]", "fuzzfarm-shop-parse [é]"),
        ("a/b:c", "a/b:c", "fuzzfarm-a-b-c-1304408152"),
        ('\\"<>*?', '\\"<>*?', "fuzzfarm--------4252158013"),
        ("a,b\r\nc", "a-b--c-4221418943", "fuzzfarm-a-b--c-4221418943"),
    ],
)
def test_a_name_loses_only_the_characters_that_github_rejects(job, name, key, artifact):
    outputs = job.steps(STEPS[:1], {"name": name}, ROOT)
    assert (outputs["names"], job.log) == ({"job": key, "artifact": artifact}, "")


@pytest.mark.parametrize("program", ["tr", "cksum", "cut"])
def test_a_failing_program_fails_the_step_instead_of_changing_a_name(job, program):
    broken = job.hub.programs / program
    broken.unlink(missing_ok=True)
    broken.symlink_to(shutil.which("false"))
    outputs = job.steps(STEPS[:1], {"name": "a/b"}, ROOT)
    assert (job.failed, outputs["names"]) == (True, {})


@pytest.mark.nightly
def test_the_script_installs_fuzzfarm_and_reports_a_release_without_a_package(job):
    steps = [step for step in STEPS if step.get("id") in ("names", "farm")]
    job.steps(steps, {"mode": "plan", "select": "resp", "corpus": "none"}, ROOT)
    assert not job.failed, job.log
    assert (job.temporary / "fuzzfarm/code-cache").stat().st_mode & 0o777 == 0o700
    outputs = job.steps(steps, {"mode": "release"}, ROOT)
    assert (job.failed, outputs["farm"]) == (False, {"code": "2"}), job.log
    assert f"\n    {job.log.splitlines()[-1]}" in job.summary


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
def test_a_failed_upload_fails_only_a_job_without_another_copy(job, mode, corpus, code):
    after_upload = STEPS[[step.get("id") for step in STEPS].index("upload") + 1 :]
    earlier = {"farm": {"outputs": {"mode": mode, "code": "0"}}, "upload": {"outcome": "failure"}}
    outputs = job.steps(after_upload, {"mode": mode, "corpus": corpus}, ROOT, {"steps": earlier})
    assert (job.failed, outputs["unsaved"].get("code")) == (bool(code), code)
    assert "The artifact was not uploaded" in job.summary
