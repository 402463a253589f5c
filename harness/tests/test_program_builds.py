"""Cargo's messages lead from a build to its program, wherever the target folder is."""

import subprocess

import pytest

from fuzzfarm.harness.jobs import builder
from fuzzfarm.harness.tests import programs
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.toolkit.binaries import builds

pytestmark = pytest.mark.integration

ENTRY = """
[tool.fuzzfarm.subjects.sql]
command = ["bin/keel"]
build = "cargo build --message-format={}"
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    folder = programs.empty_project(tmp_path, "rust").project
    monkeypatch.chdir(folder)
    monkeypatch.delenv("CARGO_TARGET_DIR", raising=False)
    return folder


def build(project, body, message_format="json-render-diagnostics"):
    (project / "pyproject.toml").write_text(ENTRY.format(message_format))
    (project / "src/main.rs").write_text(f"fn main() {{ {body} }}\n")
    builder.prepare(select(["sql:total"], discover())[0], project.parent / "home")
    return project / "bin/keel"


def test_the_program_is_copied_from_any_target_folder_if_it_differs(project, monkeypatch):
    host = subprocess.check_output(["rustc", "-vV"], text=True).split("host: ")[1].split()[0]
    (project / ".cargo").mkdir()
    (project / ".cargo/config.toml").write_text(f'[build]\ntarget = "{host}"\n')
    assert subprocess.check_output(build(project, 'print!("one")')) == b"one"
    monkeypatch.setenv("CARGO_TARGET_DIR", str(project.parent / "elsewhere"))
    program = build(project, 'print!("two")')
    assert subprocess.check_output(program) == b"two"
    inode = program.stat().st_ino
    builder.prepare(select(["sql:total"], discover())[0], project.parent / "home")
    assert program.stat().st_ino == inode


@pytest.mark.parametrize("message_format", ["json", "json-render-diagnostics"])
def test_a_failed_build_quotes_the_error_and_no_json(project, message_format):
    with pytest.raises(builds.BuildError, match=r"failed: error\[E0425\].*\(src/main.rs:1:13\)"):
        build(project, "missing()", message_format)
