"""The tutorial works as it is written: its files, commands, exit codes and output."""

import json
import os
import pathlib
import re
import shlex
import subprocess
import sys

import pytest
import yaml

from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.farm import LIMIT_S
from fuzzfarm.harness.tests.lean import FEW_PLUGINS
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs" / "tutorial.md"
BLOCK = re.compile(r'^```(\w+)(?: title="(.+?)")?\n(.*?)^```', re.MULTILINE | re.DOTALL)
RUST_PARSER = r"""
fn length(data: &[u8], at: usize, marker: u8) -> Result<Option<(usize, usize)>, String> {
    let Some(end) = data[at..].windows(2).position(|it| it == b"\r\n") else { return Ok(None) };
    match &data[at..at + end] {
        [first, digits @ ..] if *first == marker && digits.iter().all(u8::is_ascii_digit) => {
            let number = String::from_utf8_lossy(digits).parse::<u32>();
            Ok(Some((number.map_err(|error| error.to_string())? as usize, at + end + 2)))
        }
        _ => Err("expected a length".into()),
    }
}

pub fn parse(data: &[u8]) -> Result<Option<(Vec<Vec<u8>>, usize)>, String> {
    let Some((count, mut at)) = length(data, 0, b'*')? else { return Ok(None) };
    let mut words = Vec::new();
    for _ in 0..count {
        let Some((size, start)) = length(data, at, b'$')? else { return Ok(None) };
        at = start + size + 2;
        if data.len() < at {
            return Ok(None);
        }
        words.push(data[start..start + size].to_vec());
    }
    Ok(Some((words, at)))
}
"""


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
        line.strip()
        for language, _, content in BLOCK.findall(readme)
        if language not in ("sh", "rust")  # the next test runs the Rust code
        for line in content.splitlines()
    ]
    assert any(line.startswith("expected: ") for line in shown)
    assert [line for line in shown if line not in tutorial] == []


@pytest.mark.nightly
def test_the_readme_puts_a_python_parser_and_a_rust_parser_under_the_gate(tmp_path):
    farm = programs.empty_project(tmp_path, "rust")
    project = farm.project
    (parser,) = (it for _, name, it in BLOCK.findall(PAGE.read_text()) if "protocol" in name)
    files = {
        "cache/protocol.py": parser.replace("position].strip()", "position - 2]"),
        "Cargo.toml": '[package]\nname = "cache"\nversion = "0.1.0"\nedition = "2021"\n',
        "src/lib.rs": RUST_PARSER,
        ".gitignore": "__pycache__\n/target\n",
    }
    for name, content in files.items():
        (project / name).parent.mkdir(exist_ok=True)
        (project / name).write_text(content)
    sections = (PAGE.parents[1] / "README.md").read_text(encoding="utf-8").split("\n## ")
    (rust,) = (section for section in sections if section.startswith("A parser in Rust"))
    gate = ("gate", "--base", "main", "--executions", "50")
    _, *steps = BLOCK.findall(sections[0] + rust)  # the first block is for a clone of fuzzfarm
    for language, _, content in steps:
        if language == "rust":
            outline = content.partition("\n")[0] + "\n    unfilled()\n}\n"
            programs.replace(project / "fuzz/fuzz_resp/main.rs", outline, content)
        for line in content.splitlines() if language == "sh" else ():
            program, *arguments = shlex.split(line, comments=True)
            if program == "git":
                shell(line, project)
            elif program == "fuzz":
                done = farm.fuzz(*arguments, *(gate[3:] if arguments[0] != "new" else ()))
                assert done.code == 0, done.stdout + done.stderr

    programs.replace(project / "cache/protocol.py", "position - 2]", "position].strip()")
    programs.replace(project / "src/lib.rs", "].to_vec()", "].trim_ascii().to_vec()")
    done = farm.fuzz(*gate)
    assert done.code == 1
    assert "cache.protocol.parse: " in done.stdout
    assert "fuzz_resp.parse: " in done.stdout


@pytest.mark.nightly
def test_the_tutorial_leads_from_nothing_to_fixed_and_guarded_bugs(tmp_path):
    crashes = follow_tutorial(tmp_path)
    assert [crash["state"] for crash in crashes] == ["fixed"] * 3
    committed = shell("git ls-files", tmp_path)
    assert "fuzz/bin/fuzz_path" not in committed
    assert ".bak" not in committed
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
