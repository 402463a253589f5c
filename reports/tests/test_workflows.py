"""The workflows and the action match GitHub's schemas, are safe, and have sound scripts."""

from __future__ import annotations

import os
import pathlib
import shutil
import subprocess
import sys
import tomllib

import pytest
import yaml

from fuzzfarm.reports.tests.runner.supplies import ROOT
from fuzzfarm.reports.tests.runner.workflows import shown_in
from fuzzfarm.reports.workflows import templates

WORKFLOWS = sorted((ROOT / ".github" / "workflows").glob("*.yml"))
ACTION = ROOT / "action.yml"
PROGRAMS = pathlib.Path(sys.executable).parent


def run(program: str, *arguments: object, text: str | None = None) -> None:
    path = shutil.which(program, path=PROGRAMS) or shutil.which(program)
    if path is None and os.environ.get("FUZZ_REQUIRE") != "all":
        pytest.skip(f"the program {program} is missing")
    assert path, f"the program {program} is missing"
    done = subprocess.run(
        [path, *map(str, arguments)],
        env={**os.environ, "NO_COLOR": "1"},
        input=text,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.fixture
def shown(tmp_path: pathlib.Path) -> list[pathlib.Path]:
    """Write each complete workflow of the manual and of `fuzz init` to a file."""
    folder = tmp_path / ".github" / "workflows"
    folder.mkdir(parents=True)
    for page in (ROOT / "README.md", *(ROOT / "docs").rglob("*.md")):
        for number, workflow in enumerate(shown_in(page), 1):
            path = folder / f"{page.parent.name}-{page.stem}-{number}.yml"
            path.write_text(workflow.replace("@COMMIT", f"@{'0' * 40}"), encoding="utf-8")
    setup = [
        templates.Step("npm ci", "web"),
        templates.Step('cd "$FUZZ_PROJECT"\nmake NAME="a: b" # builds', is_build=True),
        templates.Step("grep -F '${{' Makefile", is_build=True),
    ]
    matrix = templates.workflow(f"OWNER/fuzzfarm@{'0' * 40}", ["fuzz/"], setup, is_matrix=True)
    (folder / "matrix.yml").write_text(matrix, encoding="utf-8")
    assert (folder / "guides-fuzz-in-ci-1.yml").exists()
    return sorted(folder.iterdir())


@pytest.mark.integration
def test_workflows_fit_the_schemas(shown: list[pathlib.Path]) -> None:
    run("check-jsonschema", "--builtin-schema", "vendor.github-workflows", *WORKFLOWS, *shown)
    run("check-jsonschema", "--builtin-schema", "vendor.github-actions", ACTION)


@pytest.mark.integration
def test_workflows_pass_actionlint(shown: list[pathlib.Path], tmp_path: pathlib.Path) -> None:
    run("actionlint", *WORKFLOWS, *shown)
    # actionlint knows the action's inputs and outputs only if it is in the workflow's repository.
    (tmp_path / ".git").mkdir()
    shutil.copy(ACTION, tmp_path)
    for path in shown:
        local = path.read_text("utf-8").replace(f"OWNER/fuzzfarm@{'0' * 40}", "./")
        path.write_text(local, "utf-8")
    run("actionlint", *shown)


@pytest.mark.integration
def test_workflows_are_safe(shown: list[pathlib.Path]) -> None:
    config = ROOT / ".github" / "zizmor.yml"
    run("zizmor", "--offline", "--no-progress", "--config", config, ACTION, *WORKFLOWS, *shown)


@pytest.mark.parametrize("path", [ACTION, *WORKFLOWS], ids=lambda path: path.name)
def test_workflow_scripts_are_sound(path: pathlib.Path) -> None:
    workflow = yaml.safe_load(path.read_text(encoding="utf-8"))
    parts = workflow["jobs"].values() if "jobs" in workflow else [workflow["runs"]]
    scripts = [step["run"] for part in parts for step in part["steps"] if "run" in step]
    assert scripts
    # Expressions are not shell code. The test above rejects any in `run` as an injection.
    run("shellcheck", "--shell", "bash", "-", text="\n".join(f"(\n{one}\n)" for one in scripts))


@pytest.mark.integration
def test_the_scripts_in_files_are_sound() -> None:
    run("shellcheck", *(ROOT / ".ci").iterdir(), ROOT / "reports" / "action" / "start.sh")
    run("shellcheck", *(ROOT / "reports" / "tests" / "runner" / "programs").iterdir())


def test_the_pieces_of_the_nightly_tests_leave_none_out() -> None:
    """Each folder with tests runs whole, or as one expression and its negation."""
    workflow = yaml.safe_load((ROOT / ".github/workflows/slow-tests.yml").read_bytes())
    pieces = workflow["jobs"]["test"]["strategy"]["matrix"]["include"]
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    for folder in settings["tool"]["pytest"]["ini_options"]["testpaths"]:
        first, *others = (piece["only"] for piece in pieces if piece["folder"] == folder)
        assert others == ([f"not {first}"] if first else [])


@pytest.mark.parametrize("path", WORKFLOWS, ids=lambda path: path.name)
def test_a_job_that_runs_the_tests_allows_namespaces(path: pathlib.Path) -> None:
    for job in yaml.safe_load(path.read_bytes())["jobs"].values():
        before, found, _ = "".join(it.get("run", "") for it in job["steps"]).partition(".ci/run")
        assert not found or "apparmor_restrict_unprivileged_userns=0" in before
