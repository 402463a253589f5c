"""The farm works after `uv tool install`, in a project whose own packages are old."""

import dataclasses
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import LIMIT_S, ROOT, bytecode_settings, download_settings
from fuzzfarm.harness.tests.test_packaging import locked_versions, unzipped
from fuzzfarm.harness.tests.test_tutorial import follow_tutorial
from fuzzfarm.targets.support.uv_program import find_uv

pytestmark = pytest.mark.integration

TARGETS = ("resp", "sql", "path", "mysql", "wasm", "kv", "gossip", "scheduler")
OLDER = """anyio==3.6.2 attrs==21.4.0 click==7.1.2 hypothesis==6.90.0 jsonschema==3.2.0
    jsonschema-rs==0.38.1 packaging==22.0 schemathesis==3.39.0 sortedcontainers==2.0.5
    sqlparse==0.4.2 typing_extensions==4.15.0"""
BRIEFLY = "--executions 3 --seed 1 --jobs 1"
APPLICATION = """
import json, sys
import attr, typing_extensions

TEXT = {"description": "", "content": {"application/json": {"schema": {"type": "string"}}}}
PEOPLE = {"name": "people", "in": "path", "required": True, "schema": {"type": "integer"}}
DOCUMENT = {
    "openapi": "3.0.3",
    "info": {"title": "bills", "version": "1"},
    "paths": {"/share/{people}": {"get": {"parameters": [PEOPLE], "responses": {"200": TEXT}}}},
}

def app(environ, start_response):
    import click, jsonschema_rs, packaging, sortedcontainers

    for module in (attr, click, jsonschema_rs, packaging, sortedcontainers, typing_extensions):
        assert module.__file__.startswith(sys.prefix), module
    start_response("200 OK", [("Content-Type", "application/json")])
    return [json.dumps(DOCUMENT if environ["PATH_INFO"] == "/openapi.json" else 7).encode()]
"""
INSTALLATIONS = [
    "wheel this",
    *(
        pytest.param(name, marks=pytest.mark.nightly)
        for name in ("folder system", "git system", "git conda", "wheel conda")
    ),
]
"""The source of the farm, and the Python of both the tool and the project."""


@dataclasses.dataclass(frozen=True)
class Shell:
    folder: pathlib.Path
    variables: dict[str, str]

    def run(self, line, code=0):
        """Type a line in the project, check its exit code, and return all of its output."""
        done = subprocess.run(
            ["/bin/sh", "-c", line],
            cwd=self.folder,
            env=self.variables,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=LIMIT_S,
            check=False,
        )
        assert done.returncode == code, done.stdout
        return done.stdout


def program(*names):
    found = next(filter(None, map(shutil.which, names)), None)
    if found is None and os.environ.get("FUZZ_REQUIRE") != "all":
        pytest.skip(f"the program {names[0]} is missing")
    assert found, names
    return found


def python_of(kind, folder):
    if kind == "this":
        return sys._base_executable
    if kind == "system":
        return program("/usr/bin/python3")
    command = [program("micromamba", "conda"), "create", "--yes", "--prefix", folder / "conda"]
    command += ["--quiet", "--override-channels", "--channel", "conda-forge", "python=3.12"]
    subprocess.run(command, check=True, timeout=LIMIT_S)
    return str(folder / "conda/bin/python")


def source_of(kind, shell, folder):
    """Return the requirement that installs the farm with the extra `api`."""
    if kind == "folder":
        return f"{ROOT}[api]"
    if kind == "wheel":
        shell.run(shlex.join(["uv", "build", "--wheel", "--out-dir", str(folder), str(ROOT)]))
        return f"{next(folder.glob('*.whl'))}[api]"
    source = unzipped(folder / "source", links_as_text=False)
    commit = "git -c user.name=test -c user.email=test@example.org commit -qm source"
    shell.run(f"cd ../source && git init -q && git add . && {commit}")
    return f"fuzzfarm[api] @ git+{source.as_uri()}"


def forget_constraints(receipt):
    """Make uv's record like a user's, because a tool with constraints gets other advice."""
    text, count = re.subn(r"(?ms)^constraints = \[.*?^\]\n", "", receipt.read_text())
    assert count == 1
    receipt.write_text(text)


@pytest.fixture(scope="module", params=INSTALLATIONS)
def shell(request, tmp_path_factory):
    """Install the tool, and return a shell in a project with its own environment."""
    source, python = request.param.split()
    folder = tmp_path_factory.mktemp("tool")
    for name in ("bin", "project"):
        (folder / name).mkdir()
    (folder / "bin/uv").symlink_to(find_uv())
    # This hides the machine's Valkey, so that `kv` has to find the tool's.
    (folder / "bin/valkey-server").symlink_to(program("false"))
    (folder / "project/pyproject.toml").write_text('[project]\nname = "bills"\nversion = "1"\n')
    (folder / "project/app.py").write_text(APPLICATION)
    variables = download_settings() | bytecode_settings() | locked_versions()
    variables |= {"UV_TOOL_DIR": str(folder / "tools"), "UV_TOOL_BIN_DIR": str(folder / "bin")}
    variables |= {"PATH": f"{folder}/bin:{os.environ['PATH']}", "COLUMNS": "2000"}
    variables["FUZZ_NO_PROGRESS"] = "1"
    variables["FUZZ_DEADLINE_FACTOR"] = os.environ["FUZZ_DEADLINE_FACTOR"]
    variables["UV_PYTHON"] = python_of(python, folder)
    shell = Shell(folder / "project", variables)
    shell.run(shlex.join(["uv", "tool", "install", source_of(source, shell, folder)]))
    forget_constraints(folder / "tools/fuzzfarm/uv-receipt.toml")
    shell.run("uv venv .venv")
    del variables["UV_PYTHON"]
    install = shlex.join(["uv", "pip", "install", "--no-deps", "--python=.venv", *OLDER.split()])
    shell.run(f"unset UV_CONSTRAINT; {install}")
    return shell


@pytest.mark.nightly
def test_every_built_in_target_runs(shell):
    output = shell.run(f"fuzz run {' '.join(TARGETS)} {BRIEFLY} --verbose --fail-on nothing")
    # Seeds show real bugs of the libraries.
    assert not re.findall(r"@reference: crash-", output)
    assert " in .venv" in output
    for target in TARGETS:
        assert re.search(rf"^{target}:\w+@reference: [1-9]\d* executions in", output, re.MULTILINE)
    assert "without coverage guidance" not in output
    assert output.count("uv tool install") <= 1


@pytest.mark.nightly
def test_a_reference_server_finds_the_packages_of_the_tool(shell):
    shell.run(".venv/bin/python -c 'import prometheus_client'", code=1)
    output = shell.run("fuzz run functions:stress@reference --jobs 1 --scale 0.02")
    assert "0 new crashes" in output


@pytest.mark.nightly
def test_an_application_keeps_its_old_packages_while_the_farm_uses_new_ones(shell):
    output = shell.run("fuzz run app:app --executions 20 --seed 1 --jobs 1", code=1)
    assert "response violates schema" in output
    assert "1 new crash," in output
    assert not re.search("the schema of|not compared", output)
    shell.run(re.search("fuzz replay crash-.*", output)[0], code=1)


def test_a_subject_is_tested_in_the_projects_version(shell):
    (module,) = shell.folder.glob(".venv/lib/*/site-packages/sqlparse/__init__.py")
    text = module.read_text()
    module.unlink()  # it may be a hard link into uv's cache
    module.write_text(f"{text}import os\nassert 'BROKEN' not in os.environ, 'the old one'\n")
    shell.run(f"BROKEN=1 fuzz run sql:total@reference {BRIEFLY}")
    assert "the old one" in shell.run(f"BROKEN=1 fuzz run sql:total@sqlparse {BRIEFLY}", code=2)


@pytest.mark.nightly
def test_one_command_adds_the_missing_subjects_and_keeps_the_extras(shell):
    run = f"fuzz run scheduler:expressions@cronsim wasm:load@pywasm {BRIEFLY} --fail-on nothing"
    (line,) = shell.run(run, code=3).splitlines()
    assert line.count(" install ") == line.count(" tool install ") == 1
    shell.run(line.partition("need packages: ")[2])
    shell.run(run)
    shell.run(f"fuzz run api {BRIEFLY}")


@pytest.mark.nightly
def test_the_tutorial_works_as_it_is_written(shell, tmp_path):
    environment = tmp_path / "environment"
    project = tmp_path / "cache"
    project.mkdir()
    shell.run(f"uv venv --python .venv {environment} && uv pip install -p {environment} pytest")
    variables = shell.variables | {"VIRTUAL_ENV": str(environment), "COLUMNS": "100"}
    variables["PATH"] = f"{environment}/bin:{variables['PATH']}"
    variables["GOCACHE"] = str(tmp_path / "go")
    crashes = follow_tutorial(project, variables)
    assert [crash["state"] for crash in crashes] == ["fixed"] * 3
