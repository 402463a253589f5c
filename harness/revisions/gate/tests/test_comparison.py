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


MARKED = (
    "    return LITERAL",
    "    if any(mark in sql for mark in MARKS):\n        [].pop()\n    return LITERAL",
)


@pytest.mark.nightly
def test_a_regression_next_to_an_old_bug_is_shown_with_an_input_that_the_base_passes(tmp_path):
    project = Project(tmp_path, "sql", edit=MARKED)
    source = project.farm.project / "part.py"
    marked = source.read_text()
    source.write_text(f'{marked}\nMARKS = ["()"]\n')
    project.commit()
    source.write_text(f'{marked}\nMARKS = ["()", "(*)"]\n')
    output = gate(project, 1, "sql:total")
    (crash,) = [line.split()[0] for line in output.splitlines() if " new, confirmed" in line]
    home = ("--home", str(project.farm.home / "gate"))
    shown = project.farm.triage("show", crash, *home).stdout
    for text in (output, shown, project.farm.fuzz("replay", crash, *home).stdout):
        (call,) = [line for line in text.splitlines() if ">>> subject(" in line]
        assert "(*)" in call
        assert "()" not in call
    source.write_text(f'{marked}\nMARKS = ["()"]\n')
    (stored,) = (project.farm.home / "gate" / "crashes" / crash).glob("input*")
    assert project.farm.fuzz("replay", str(stored), "sql:total").code == 0


@pytest.mark.nightly
def test_a_leak_that_only_a_valid_input_shows_fails(tmp_path):
    project = Project(tmp_path, "sql")
    only = 'sql.startswith("INSERT INTO t SET a = ") and "DUPLICATE KEY UPDATE a = " in sql'
    project.edit("    return LITERAL", f"    if {only}:\n        return sql\n    return LITERAL")
    assert "the digest reveals" in gate(project, 1, "sql:total")


APPLICATION = """
def app(environ, start_response):
    start_response("404 Not Found", [("Content-Length", "0")])
    return []
"""


def test_a_subject_that_is_not_compared_is_named(tmp_path):
    project = Project(tmp_path, "path")
    (project.farm.project / "web.py").write_text(APPLICATION)
    done = project.farm.fuzz(
        "gate", "path:total@wsgi://web:app", "--base", "HEAD", "--executions", "1", "--yes"
    )
    assert (
        "not tested: the comparison of path@wsgi://web:app with the base: for an application, "
        "the base only gets the inputs that fail"
    ) in done.stdout, done.stderr
