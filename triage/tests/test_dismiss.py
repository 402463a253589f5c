"""A dismissed crash leaves every state directory, and is new if it happens again."""

import shlex
import shutil

import pytest

from fuzzfarm.harness.tests.farm import Farm

pytestmark = pytest.mark.integration

SUITE = """
from hypothesis import given, strategies as st

@given(st.sampled_from({}))
def test_sign(number):
    assert number > 0
"""
RUN = ("run", "test_lab.py", "--executions", "20", "--jobs", "1")


@pytest.mark.nightly
def test_a_wrong_test_does_not_hide_a_later_failure_of_its_assertion(tmp_path):
    (tmp_path / "pyproject.toml").touch()
    (tmp_path / "test_lab.py").write_text(SUITE.format([1, 0]))
    local, in_ci = Farm(tmp_path / ".fuzz", tmp_path), Farm(tmp_path / ".ci", tmp_path)
    assert local.fuzz(*RUN).code == 1
    shutil.copytree(local.home, in_ci.home)
    (crash,) = local.crashes

    local.triage("accept", crash, "--reason", "later")
    assert "--undo" in local.triage("dismiss", crash).line
    local.triage("accept", crash, "--undo")
    undo = local.triage("dismiss", crash).stdout.partition("to undo: triage ")[2]
    assert not local.crashes
    assert local.triage(*shlex.split(undo)).code == 0
    assert local.triage("dismiss", crash, "--everywhere").code == 0

    (tmp_path / "test_lab.py").write_text(SUITE.format([1, -7]))
    done = in_ci.fuzz(*RUN)
    assert (done.code, f"{crash} was removed" in done.stdout + done.stderr) == (1, True)
    assert "number=-7" in done.stdout
    assert in_ci.fuzz(*RUN).code == 0
    assert [*in_ci.crashes] == [crash]
