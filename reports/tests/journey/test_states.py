"""The advice for states that no row reaches: known crashes, possible bugs and many jobs."""

import dataclasses

import pytest

from fuzzfarm.reports.tests.journey.advice import advice_in, internal_names
from fuzzfarm.reports.tests.journey.project import Project
from fuzzfarm.reports.tests.journey.rows import PAIRS, ROWS

WHOLE = """

def whole(weight: float) -> int:
    return int(weight > 1) if weight == weight else {}["unknown"]
"""
EXAMPLE = "import pairs\n\n\ndef test_whole():\n    assert pairs.whole(2.5) == 1\n"


def codes_with(project, text):
    """Return the exit codes of the suggested commands that contain the text."""
    return [done.code for command, done in project.followed.items() if text in command]


@pytest.mark.nightly
def test_known_crashes_among_many_jobs(tmp_path):
    row = ROWS["function"]
    others = "".join(f"\n\ndef f{number}(text: str):\n    return text\n" for number in range(8))
    row = dataclasses.replace(row, files=row.files | {"pairs.py": PAIRS + others})
    project = Project.create(row, tmp_path)
    names = " ".join(f"pairs:f{number}" for number in range(8))
    lines = project.type(f"fuzz run pairs:value_of {names} {project.budget}", 1).stdout.splitlines()
    assert len(lines) <= 24
    assert any(line.startswith("your functions: 9 jobs, ") for line in lines)
    project.type(f"fuzz run {project.budget} --fail-on new")
    assert codes_with(project, "--fail-on new,known") == [1]
    (project.folder / "pairs.py").write_text(PAIRS.replace(row.correct, row.bug))
    gate = "fuzz gate pairs:value_of --base HEAD --executions 3000"
    project.type(gate)
    assert codes_with(project, "--fail-on-known") == [1]
    (crash,) = project.folder.glob(".fuzz/crashes/crash-*")
    project.type(f"triage accept {crash.name} --reason wanted")
    assert "still open" not in project.type(f"{gate} --fail-on-known").stdout
    project.type(f"fuzz run pairs:value_of --allow IndexError {project.budget}")
    assert codes_with(project, "fuzz coverage pairs:value_of --allow IndexError") == [0]


@pytest.mark.nightly
def test_possible_bugs(tmp_path):
    row = ROWS["package"]
    files = row.files | {"pairs.py": PAIRS + WHOLE, "tests/test_whole.py": EXAMPLE}
    row = dataclasses.replace(
        row, files=files, correct="weight > 1", bug="1 < weight", executions=2000
    )
    project = Project.create(row, tmp_path)
    assert (
        "1 possible bug"
        in project.type(f"fuzz gate --base {project.good} --executions 2000").stdout
    )
    summary = project.type(f"fuzz run {project.budget}").stdout
    assert "1 possible bug" in summary
    assert "    call: whole(float('nan'))\n" in summary
    assert codes_with(project, "possible")[-1] == 1


@pytest.mark.parametrize(
    ("output", "commands", "options"),
    [
        ("next: fuzz run a \\\n--home 'b; c'", ["fuzz run a --home 'b; c'"], []),
        ("`triage fly` lists; --fail-on a,b fails", ["triage fly"], [("--fail-on a,b", "")]),
        ("a fuzz target; use --yes instead of --show", [], [("--yes", "--show")]),
        ("<!doctype html><code>curl -d &#39;a&#39; x</code>", ["curl -d 'a' x"], []),
        ('{"help": [{"text": "Run: fuzz replay crash-1"}]}', ["fuzz replay crash-1"], []),
    ],
)
def test_advice_is_found_in_every_format(output, commands, options):
    assert advice_in(output) == (commands, options)


def test_internal_names_are_found():
    assert internal_names("pyfunction:call-a wire@server://b wire@b") == [
        "pyfunction:call-a",
        "server://b",
    ]
