"""The gate judges each input on both versions, with one line that names the subject."""

import pytest

from fuzzfarm.harness.revisions.diff.tests.test_subjects import change, passes
from fuzzfarm.harness.tests.test_contract_runs import Project

pytestmark = pytest.mark.integration
NO_LINKS = (
    "    return file if file.startswith",
    "    if '\\0' not in file and not os.path.realpath(file).startswith(root):\n"
    "        return None\n"
    "    return file if file.startswith",
)
FOLLOWS_LINKS = ("os.path.realpath(file)", "file")


def gate(project, code, *more):
    done = project.farm.fuzz("gate", "--base", "HEAD", "--executions", "100", "--jobs", "1", *more)
    assert done.code == code, done.stdout + done.stderr
    return done.stdout


@pytest.mark.nightly
def test_an_undeclared_rule_with_a_direction_fails_and_its_crash_keeps_it(tmp_path):
    project = Project(tmp_path, "path", edit=NO_LINKS)
    change(project, *FOLLOWS_LINKS)
    output = gate(project, 1)
    assert "a path leaves the root through a symbolic link" in output
    (crash,) = [line.split()[0] for line in output.splitlines() if " new, confirmed" in line]
    home = ("--home", str(project.farm.home / "gate"))
    assert project.farm.fuzz("replay", crash, *home).code == 1
    test = project.farm.triage("export", crash, "--format", "pytest", *home).stdout
    assert not passes(project, test)
    project.edit(*NO_LINKS)
    assert project.farm.fuzz("replay", crash, *home).code == 0
    assert passes(project, test)


@pytest.mark.nightly
def test_the_settings_outrank_the_base(tmp_path):
    project = Project(tmp_path, "path", 'links = "follow"', edit=NO_LINKS)
    change(project, *FOLLOWS_LINKS)
    output = gate(project, 0)
    assert "answers differently" in output
    assert "subject(str(root), '/link-" in output


@pytest.mark.nightly
def test_a_fix_is_shown_and_fails_nothing(tmp_path):
    project = Project(tmp_path, "path")
    project.edit(*NO_LINKS)
    assert ": 'None', and before: '<root>/link-" in gate(project, 0)


@pytest.mark.nightly
def test_the_words_of_the_change_reach_it_and_other_lines_are_listed(tmp_path):
    project = Project(tmp_path, "path")
    added = (
        "    if url.endswith('.orig'):\n"
        "        return None\n"
        "    if len(url) == 7777:\n"
        "        return None\n"
    )
    project.edit("    file = os", f"{added}    file = os")
    output = gate(project, 0, "--executions", "5000", "path:total")
    assert ".orig'): 'None', and before: " in output
    assert "no compared input has reached part.py:9 (subject)" in output


@pytest.mark.nightly
def test_the_same_change_gives_the_same_output(tmp_path):
    project = Project(tmp_path, "resp")
    project.edit("return line[1:], at", "return line[1:].lower(), at")
    output = gate(project, 0)
    assert "answers differently" in output
    assert gate(project, 0) == output


@pytest.mark.nightly
def test_a_loader_must_keep_rejecting_what_the_specification_forbids(tmp_path):
    ends = ('0\\0\\0")', '0\\0\\0") and len(data) != 9')
    project = Project(tmp_path, "wasm", edit=ends)
    project.edit()
    assert "accepts an invalid module" in gate(project, 1)


@pytest.mark.nightly
def test_a_wide_input_that_now_ends_the_process_fails(tmp_path):
    project = Project(tmp_path, "path")
    project.edit(
        "    file = os", "    if url.endswith('.woff2'):\n        os.abort()\n    file = os"
    )
    assert "SIGABRT" in gate(project, 1, "--executions", "1")
