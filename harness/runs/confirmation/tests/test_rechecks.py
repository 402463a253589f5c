"""A crash's state follows the code under test: found, fixed, then regressed."""

from __future__ import annotations

import json
import pathlib
import re

import pytest

from fuzzfarm.harness.engines import source_digest
from fuzzfarm.harness.tests.farm import Example, Farm, write_project

BUG = """
    def make():
        return lambda data: data.index(b"=")
"""
MENDED = BUG.replace("index", "find")


@pytest.fixture
def rows(tmp_path: pathlib.Path) -> Farm:
    """Create a project with a bug whose crash is already stored."""
    project = write_project(tmp_path / "project", {"rows": Example(BUG, seeds=(b"a=1",))})
    farm = Farm(tmp_path / "home", project)
    assert run(farm) == 1
    return farm


def run(farm: Farm, *more: str) -> int:
    """Return the exit code of a short run."""
    return farm.fuzz("run", "rows", "--executions", "30", *more).code


def write(farm: Farm, code: str) -> None:
    """Change the subject."""
    path = farm.project / "examples" / "rows" / "subject.py"
    path.write_text(code.replace("\n    ", "\n"), encoding="utf-8")


def state(farm: Farm) -> str:
    """Return the state of the only crash, as `triage list` prints it."""
    (line,) = re.findall(r"(?m)^crash-.*", farm.triage("list").stdout)
    return line.split()[1]


@pytest.mark.nightly
def test_a_run_reports_fixed_and_regressed_crashes(rows: Farm) -> None:
    """This needs neither a version number nor a command between the runs."""
    news = ("--fail-on", "new,regressed")
    assert [run(rows), run(rows, *news)] == [1, 0]
    assert state(rows) == "confirmed"
    write(rows, MENDED)
    done = rows.fuzz("run", "rows", "--executions", "30")
    assert done.code == 0
    assert ", 1 fixed; " in done.stdout
    assert " is fixed: ValueError in examples.rows.subject.make" in done.stderr
    assert state(rows) == "fixed"
    write(rows, BUG)
    done = rows.fuzz("run", "rows", "--executions", "30")
    assert done.code == 1
    assert " regressed, confirmed " in done.stdout
    assert "0 new crashes, 1 regressed; " in done.stdout
    assert run(rows, *news) == 0  # the return has been reported
    assert state(rows) == "regressed"

    write(rows, MENDED)
    assert run(rows) == 0
    write(rows, BUG)
    assert rows.triage("verify", "--all", "--times", "1").code == 1
    assert [run(rows, *news), run(rows, *news)] == [1, 0]  # only a run's own report counts
    assert rows.triage("keep", *rows.crashes).code == 0
    assert run(rows, *news) == 1  # a regression input fails until it is fixed


@pytest.mark.nightly
def test_verify_distinguishes_a_fix_from_luck(rows: Farm) -> None:
    """A crash is fixed if its input passes after the code has changed."""
    (crash,) = rows.crashes
    write(rows, MENDED)
    assert f"{crash}  fixed: 0 of 2 " in rows.triage("verify", crash, "--times", "2").stdout
    write(rows, BUG)
    done = rows.triage("verify", crash, "--times", "2")
    assert done.code == 1
    assert f"{crash}  regressed: 2 of 2 " in done.stdout


@pytest.mark.integration
def test_a_replay_reports_its_result_as_json(rows: Farm) -> None:
    """The output is one JSON object with the first failure."""
    (crash,) = rows.crashes
    result = json.loads(rows.fuzz("replay", crash, "--times", "2", "--json").stdout)
    assert (result["failed"], result["tries"], result["same"]) == (2, 2, True)
    assert result["title"].startswith("ValueError in examples.rows.subject.make")
    write(rows, MENDED)
    result = json.loads(rows.fuzz("replay", crash, "--json").stdout)
    assert (result["failed"], result["tries"], result["trace"]) == (0, 1, None)


@pytest.mark.integration
def test_which_crashes_fail_a_run_can_be_chosen(rows: Farm) -> None:
    """A known crash is tolerated only on request.

    An invalid value is rejected with the valid ones.
    """
    assert run(rows) == 1
    assert run(rows, "--fail-on", "new, regressed") == 0
    assert run(rows, "--fail-on", "nothing") == 0
    done = rows.fuzz("run", "rows", "--executions", "30", "--fail-on", "old")
    assert done.code == 2
    assert "new, regressed, unfiled, known, possible, or the word 'nothing'" in done.line


def test_only_code_without_an_index_has_a_digest(tmp_path: pathlib.Path) -> None:
    """The digest covers the module files.

    A released package is identified by its version instead.
    """
    module = tmp_path / "ledger"
    module.mkdir()
    for name in ("__init__.py", "rows.py", "README.md"):
        (module / name).write_text("1", encoding="utf-8")
    first = source_digest.of_files([module])
    assert source_digest.digest(None, ("ledger",), (str(tmp_path),)) == first != ""
    (module / "README.md").write_text("2", encoding="utf-8")
    assert source_digest.of_files([module]) == first
    (module / "rows.py").write_text("2", encoding="utf-8")
    assert source_digest.of_files([module]) != first
    assert source_digest.digest("pytest", ("pytest",), ()) == ""
    assert source_digest.digest("fuzzfarm", ("fuzzfarm.targets.resp",), ()) != ""
