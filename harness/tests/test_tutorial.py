"""The tutorial works as it is written: its files, commands, exit codes and output."""

import json
import os
import pathlib
import re
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import LIMIT_S
from fuzzfarm.harness.tests.lean import FEW_PLUGINS

pytestmark = pytest.mark.integration

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs" / "tutorial.md"
BLOCK = re.compile(r'^```(\w+)(?: title="(.+?)")?\n(.*?)^```', re.MULTILINE | re.DOTALL)


def shell(line, folder):
    variables = {name: value for name, value in os.environ.items() if name != "FUZZ_HOME"}
    variables["PATH"] = f"{pathlib.Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    variables |= {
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


def test_the_tutorial_leads_from_nothing_to_fixed_bugs(tmp_path):
    printed = ""
    for language, name, content in BLOCK.findall(PAGE.read_text(encoding="utf-8")):
        if name:
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(content, encoding="utf-8")
        elif language == "sh":
            printed = "".join(shell(line, tmp_path) for line in content.splitlines())
        else:
            assert [line for line in content.splitlines() if line not in printed] == [], printed
    assert "path:contain" in (tmp_path / ".github/workflows/fuzz.yml").read_text(encoding="utf-8")
    crashes = json.loads(shell("triage list --json", tmp_path))["crashes"]
    assert [crash["state"] for crash in crashes] == ["fixed", "fixed"]
