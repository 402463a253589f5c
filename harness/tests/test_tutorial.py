"""The tutorial works as it is written: its files, commands, exit codes and output."""

import json
import os
import pathlib
import re
import subprocess
import sys

import pytest
import yaml

from fuzzfarm.harness.tests.farm import LIMIT_S
from fuzzfarm.harness.tests.lean import FEW_PLUGINS
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs" / "tutorial.md"
BLOCK = re.compile(r'^```(\w+)(?: title="(.+?)")?\n(.*?)^```', re.MULTILINE | re.DOTALL)


def shell(line, folder, variables=None):
    if variables is None:
        variables = {name: value for name, value in os.environ.items() if name != "FUZZ_HOME"}
        variables["PATH"] = f"{pathlib.Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    variables = variables | {
        f"GIT_{who}_{what}": "x" for who in ("AUTHOR", "COMMITTER") for what in ("NAME", "EMAIL")
    }
    line = line.replace("@COMMIT", f"@{'0' * 40}")
    done = subprocess.run(
        ["sh", "-c", line],
        cwd=folder,
        env=variables | FEW_PLUGINS,
        capture_output=True,
        text=True,
        timeout=LIMIT_S,
        check=False,
    )
    expected = re.search(r"# exits with code (\d+)", line)
    assert done.returncode == (int(expected[1]) if expected else 0), (line, done)
    return done.stdout


def apply(diff, file):
    text = file.read_text(encoding="utf-8")
    for hunk in diff.split("@@\n"):
        lines = hunk.splitlines(keepends=True)
        old = "".join(line[1:] for line in lines if not line.startswith("+"))
        new = "".join(line[1:] for line in lines if not line.startswith("-"))
        assert text.count(old) == 1, old
        text = text.replace(old, new)
    file.write_text(text, encoding="utf-8")


def follow_tutorial(project, variables=None):
    """Write the page's files, run its commands, compare their output, and return the crashes."""
    require("go")
    printed = ""
    for language, name, content in BLOCK.findall(PAGE.read_text(encoding="utf-8")):
        if language == "diff":
            apply(content, project / name)
        elif name:
            (project / name).parent.mkdir(parents=True, exist_ok=True)
            (project / name).write_text(content, encoding="utf-8")
        elif language == "sh":
            printed = "".join(shell(line, project, variables) for line in content.splitlines())
        else:
            assert [line for line in content.splitlines() if line not in printed] == [], printed
    return json.loads(shell("triage list --json", project, variables))["crashes"]


def test_the_readme_shows_only_output_that_the_tutorial_gets():
    readme = (PAGE.parents[1] / "README.md").read_text(encoding="utf-8")
    tutorial = PAGE.read_text(encoding="utf-8")
    shown = [
        line.removeprefix("+").strip()
        for language, _, content in BLOCK.findall(readme)
        if language != "sh"
        for line in content.splitlines()
    ]
    assert len(shown) > 10
    assert [line for line in shown if line not in tutorial] == []


@pytest.mark.integration
@pytest.mark.core
def test_the_tutorial_leads_from_nothing_to_fixed_and_guarded_bugs(tmp_path):
    crashes = follow_tutorial(tmp_path)
    assert [crash["state"] for crash in crashes] == ["fixed"] * 3
    committed = shell("git ls-files", tmp_path)
    assert "fuzz/bin/fuzz_path" not in committed
    report = (tmp_path / "report.html").read_text(encoding="utf-8")
    for crash in crashes:
        assert f"/{crash['id']}\n" in committed
        assert crash["id"] in report
    # A selection would leave out the other jobs, and switch `fuzz diff` off.
    workflow = yaml.safe_load((tmp_path / ".github/workflows/fuzz.yml").read_text(encoding="utf-8"))
    for job in ("plan", "gate"):
        assert not any("select" in step.get("with", {}) for step in workflow["jobs"][job]["steps"])


@pytest.mark.nightly
def test_the_gate_fails_in_a_fresh_checkout_if_the_bugs_of_the_tutorial_return(tmp_path):
    crashes = follow_tutorial(tmp_path)
    shell("git clean -dxf", tmp_path)
    for language, name, content in BLOCK.findall(PAGE.read_text(encoding="utf-8")):
        if name and language != "diff":
            (tmp_path / name).write_text(content, encoding="utf-8")
    printed = shell("fuzz gate --base main --executions 20 --jobs 1 # exits with code 1", tmp_path)
    assert [crash["id"] for crash in crashes if crash["id"] not in printed] == []
