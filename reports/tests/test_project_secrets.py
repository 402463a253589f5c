"""A secret that is not in the command's environment reaches no output of any command."""

from __future__ import annotations

import pathlib
import re
import sys

import pytest

from fuzzfarm.harness.tests.farm import Farm, finish
from fuzzfarm.harness.tests.leaky import TOKEN, leaking_files, leaks, printed

pytestmark = pytest.mark.integration

FUNCTION = """
import os, pathlib
from fuzzfarm import Violation
def stored():
    return pathlib.Path(__file__).with_name("vault").read_text()[::-1]
{at_import}

def parse(text: str) -> None:
    if text.startswith("n"):
        {later}
        print("using", stored())
        raise Violation("no login for " + stored())
"""
SERVER = """
import socket, sys
listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    with listener.accept()[0] as client:
        if client.recv(9).startswith(b"n"):
            {}[sys.argv[3]]
"""
SETTINGS = f"""[tool.fuzzfarm.servers.mine]
target = "wire"
command = [{sys.executable!r}, "-S", "server.py", "{{port}}", "--token", "{TOKEN}"]
late_seconds = 0.05
"""
SET = 'os.environ["API_TOKEN"] = stored()'


def function(at_import: str = "", later: str = "") -> dict[str, str]:
    return {"client.py": FUNCTION.format(at_import=at_import, later=later), "vault": TOKEN[::-1]}


PROJECTS = {
    "set-later": function(later=SET),
    "set-at-import": function(at_import=f"{SET}; COPY = stored()"),
    "dotenv": function("COPY = stored()") | {".env.local": f"DB=postgres://app:{TOKEN}@db/app"},
    "server": {"server.py": SERVER, "pyproject.toml": SETTINGS},
}


def run(project: pathlib.Path, package: str, *arguments: str) -> tuple[int, str]:
    farm = Farm(project.with_name("home"), project)
    done = finish(farm.launch(*arguments, room=package), 0)
    output = done.stdout + done.stderr
    assert not leaks(output), arguments
    return done.code, output


def found_in(project: pathlib.Path, name: str, files: dict[str, str]) -> str:
    """Write a project, fuzz it, and return the ID of its crash."""
    (project / "seeds").mkdir(parents=True)
    for path, text in ({"pyproject.toml": "", "seeds/n": "n"} | files).items():
        (project / path).write_text(text)
    selection = "wire@mine" if name == "server" else "client:parse"
    options = ("--seeds", "seeds", "--executions", "20", "--jobs", "1", "--seed", "1")
    code, output = run(project, "harness", "run", selection, *options)
    assert code == 1, output
    return re.findall(r"crash-\w{12}", output)[0]


@pytest.mark.core_cases("set-later")
@pytest.mark.nightly_cases("server")
@pytest.mark.parametrize(
    "name",
    [
        pytest.param(it, marks=[pytest.mark.nightly] * (it not in ("set-later", "server")))
        for it in PROJECTS
    ],
)
def test_no_command_shows_or_stores_the_secret(tmp_path, name):
    project, home = tmp_path / "project", tmp_path / "home"
    crash = found_in(project, name, PROJECTS[name])
    assert leaking_files(home) == []
    assert "matches the stored crash" in run(project, "harness", "replay", crash)[1]
    assert run(project, "triage", "minimize", crash)[0] == 0
    assert "***" in run(project, "triage", "show", crash)[1]
    assert run(project, "reports", "build", "--format", "html", "--public")[0] == 0
    for form in ("json", "sarif", "markdown", "pytest") if name != "set-later" else ():
        run(project, "triage", "export", "--format", form)
    assert leaking_files(home) == []


def test_the_id_does_not_depend_on_whether_the_secret_is_known(tmp_path, monkeypatch):
    monkeypatch.setenv("FUZZ_HOME", str(tmp_path / "home"))
    masked = found_in(tmp_path / "project", "", function(at_import=SET))
    (tmp_path / "project/pyproject.toml").write_text('[tool.fuzzfarm.secrets]\nignore = ["API_*"]')
    arguments = ("run", "client:parse", "--seeds", "seeds", "--executions", "20", "--jobs", "1")
    _, output = printed(tmp_path / "project", *arguments)
    assert leaks(output)
    assert masked in output


@pytest.mark.core
@pytest.mark.parametrize(
    ("folder", "other_file"),
    [(".", "pyproject.toml"), ("deploy", "pyproject.toml"), ("services/billing", "notes.txt")],
    ids=["at the root", "elsewhere in the project", "next to code that is in no project"],
)
def test_a_secret_in_a_dotenv_file_is_masked_and_never_becomes_a_word(tmp_path, folder, other_file):
    project = tmp_path / "project"
    files = {f"services/billing/{name}": text for name, text in function("COPY = stored()").items()}
    files |= {other_file: "", f"{folder}/.env": f"API_TOKEN={TOKEN}"}
    for name, text in files.items():
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).write_text(text)
    options = ("--executions", "2000", "--jobs", "1", "--seed", "1", "--home", "../home")
    code, output = run(project, "harness", "run", "services/billing/client.py:parse", *options)
    assert (code, "no login for ***" in output) == (1, True), output
    assert leaking_files(tmp_path / "home") == []
