"""The action runs the checkout's code with the project's own dependencies, in every layout."""

from __future__ import annotations

import os
import pathlib
import subprocess
import sys
import venv

import pyrage
import pytest

from fuzzfarm.harness.support import python_layout
from fuzzfarm.reports.action.action_inputs import read
from fuzzfarm.reports.action.native import SelectedCode
from fuzzfarm.reports.action.project import earlier, environment, versions
from fuzzfarm.reports.tests.action_steps import start
from fuzzfarm.reports.tests.layouts import LAYOUTS, OLD_POETRY, TOO_OLD, Layout, pep_621
from fuzzfarm.reports.tests.player import OWN, Github, Machine
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.triage.tests.github_server import TOKEN, serving

QUICK = ("tomlkit",)


def play(project: Layout, folder: pathlib.Path, installs_uv: bool = False) -> Machine:
    with serving(repo="me/prices") as server:
        hub = Github(folder / "hub", server.url, TOKEN, server.repo, installs_uv=installs_uv)
        return hub.play(project.write(folder / "project"), project.workflow)["fuzz"]


def prepare(
    project: Layout, folder: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> environment.ProjectInterpreter:
    """Install the project as the action does, without the rest of a workflow."""
    monkeypatch.chdir(project.write(folder / "project"))
    for key in [key for key in os.environ if key.startswith(OWN)]:
        monkeypatch.delenv(key)  # Poetry would report the tests' environment as the project's
    variables = dict(os.environ)
    variables |= {f"FUZZFARM_{key.upper()}": it for key, it in project.inputs.items()}
    venv.create(folder / "bare", symlinks=True)
    variables["PATH"] = f"{folder}/bare/bin:{variables['PATH']}"
    variables |= {"RUNNER_TEMP": str(folder), "UV_PYTHON_DOWNLOADS": "never"}
    return environment.prepare(read(variables), variables, SelectedCode())


@pytest.mark.nightly
@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=[pytest.mark.nightly] * (name not in QUICK)) for name in LAYOUTS],
)
def test_the_injected_bug_is_found(name: str, tmp_path: pathlib.Path) -> None:
    project = LAYOUTS[name]
    done = play(project, tmp_path, installs_uv=name == "pep-621")
    assert (done.outputs["code"], done.outputs["new-crashes"]) == ("1", "1"), done.log
    assert ", ".join(project.versions) in done.summary
    assert ("environment of an earlier step" in done.log) == bool(project.steps)
    assert "installing the subjects" not in done.log
    status = ["git", "status", "--porcelain", "--ignored"]
    assert project.steps or subprocess.check_output(status, cwd=done.workspace) == b""


@pytest.mark.nightly_cases("poetry", "poetry-without-lock", "install-command")
@pytest.mark.integration
@pytest.mark.parametrize(
    "name",
    [
        "uv-workspace",
        "poetry",
        "poetry-without-lock",
        "setup-py",
        "requirements",
        "tomlkit-with-its-release",
        "install-command",
    ],
)
def test_the_checkout_is_installed_with_its_dependencies(name, tmp_path, monkeypatch) -> None:
    project = LAYOUTS[name]
    prepared = prepare(project, tmp_path, monkeypatch)
    done = subprocess.run(
        [prepared.python, "-BPc", f"import {project.package.split('/')[-1]} as it; it.cents(501)"],
        env={"PYTHONPATH": os.pathsep.join(prepared.sources)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert ", ".join(project.versions) in done.stderr
    assert str(tmp_path / "project" / project.package) in done.stderr
    assert subprocess.check_output(["git", "status", "--porcelain", "--ignored"]) == b""


@pytest.mark.integration
def test_a_failing_install_command_is_a_mistake(tmp_path, monkeypatch) -> None:
    with pytest.raises(FarmError, match="the input `install` failed") as raised:
        prepare(Layout({}, inputs={"install": "false"}), tmp_path, monkeypatch)
    assert raised.value.exit_code == 2


@pytest.mark.integration
def test_mode_release_keeps_the_packages_and_fails_with_a_command(tmp_path) -> None:
    table = f'[tool.fuzzfarm.release]\ncommands = ["false"]\npythons = ["{sys.executable}"]\n'
    done = play(Layout({"pyproject.toml": pep_621() + table}, inputs={"mode": "release"}), tmp_path)
    assert (done.failed, done.outputs["code"]) == (True, "1"), done.log
    assert "`false` failed" in done.summary
    assert list(done.hub.folder.glob("artifacts/1/*/reports/files/packages/prices-1.0-*.whl"))


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("project", "code", "cause"),
    [
        (TOO_OLD, "3", ".python-version asks for 3.10"),
        (Layout({}, inputs={"install": "false"}), "2", "the input `install` failed"),
        (Layout({}, inputs={"mode": "publish"}), "3", "no job of this run uploaded an artifact"),
        (Layout({}, inputs={"name": "a|b"}), "2", "invalid name input"),
    ],
)
def test_a_mistake_is_one_line(project: Layout, code: str, cause: str, tmp_path) -> None:
    done = play(project, tmp_path)
    (error,) = [line for line in done.log.splitlines() if line.startswith("::error::")]
    assert (done.failed, done.outputs["code"]) == (True, code)
    assert cause in error
    assert "Traceback" not in done.log


@pytest.mark.integration
@pytest.mark.parametrize(
    ("inputs", "code", "cause"),
    [
        ({"mode": "publish"}, "3", "no job of this run uploaded an artifact"),
        ({"name": "a|b"}, "2", "invalid name input"),
    ],
)
def test_a_step_reports_a_mistake_in_one_line(inputs, code, cause, tmp_path) -> None:
    step = start(tmp_path, tmp_path, **inputs).wait()
    (line,) = step.log.splitlines()
    assert (step.outputs["code"], line.startswith("::error::"), cause in line) == (code, True, True)


@pytest.mark.nightly
def test_a_selected_subject_and_the_encryption_are_installed(tmp_path: pathlib.Path) -> None:
    key = str(pyrage.x25519.Identity.generate().to_public())
    inputs = {"select": "sql:total@sqlglot --executions 20", "public-key": key}
    done = play(Layout({}, inputs=inputs), tmp_path)
    assert done.outputs["code"] in ("0", "1"), done.log
    assert "@sqlglot" in done.summary


def checkout(folder: pathlib.Path, files: dict[str, str]) -> python_layout.ProjectLayout:
    for name, text in files.items():
        (folder / name).write_text(text, encoding="utf-8")
    return python_layout.read(folder)


@pytest.mark.parametrize(
    ("files", "wanted", "fitting"),
    [
        ({}, "", ["3.12.3"]),
        ({".python-version": "# ours\n3.13\n"}, "", ["3.13.1"]),
        ({".python-version": "3.10"}, "3.14", ["3.14.0"]),
        ({"pyproject.toml": '[project]\nrequires-python = ">=3.13"'}, "", ["3.13.1", "3.14.0"]),
        ({"pyproject.toml": '[project]\nrequires-python = ">=3.15"'}, "", ["3.15.0"]),
        ({"pyproject.toml": OLD_POETRY.replace("^3.9", "~3.11")}, "", ["3.11.7"]),
        ({"setup.py": 'setup(python_requires=">=3.8, <3.12")'}, "", ["3.11.7"]),
    ],
)
def test_the_python_suits_the_project_and_the_farm(files, wanted, fitting, tmp_path) -> None:
    request = versions.choose(checkout(tmp_path, files), wanted, "3.12.3")
    offered = ("3.10.9", "3.11.7", "3.12.3", "3.13.1", "3.14.0", "3.15.0")
    assert [one for one in offered if versions.satisfies(one, request)] == fitting


def test_an_unusable_python_is_rejected(tmp_path: pathlib.Path) -> None:
    project = checkout(tmp_path, {".python-version": "3.10"})
    with pytest.raises(MissingError, match=r"\.python-version asks for 3\.10: set"):
        versions.choose(project, "", "3.12.3")
    with pytest.raises(FarmError, match="invalid python-version input 'newest'"):
        versions.choose(project, "newest", "3.12.3")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("installed", "is_locked", "as_venv", "on_path"),
    [
        ((), False, False, False),
        (("poetry-2.0",), False, False, False),
        (("idna-3.6",), False, True, True),
        (("idna-3.6",), True, True, False),
        (("idna-3.7",), False, True, False),
    ],
)
def test_only_a_prepared_environment_is_used(
    installed, is_locked, as_venv, on_path, tmp_path
) -> None:
    files = {"pyproject.toml": pep_621("idna==3.6")} | ({"uv.lock": ""} if is_locked else {})
    project, prefix = checkout(tmp_path, files), tmp_path / "environment"
    venv.create(prefix, symlinks=True)
    (packages,) = prefix.glob("lib/*/site-packages")
    for package in installed:
        (packages / f"{package}.dist-info").mkdir()
        metadata = "Name: {}\nVersion: {}\n".format(*package.split("-"))
        (packages / f"{package}.dist-info" / "METADATA").write_text(metadata, encoding="utf-8")
    active = {"VIRTUAL_ENV": str(prefix), "PATH": ""}
    assert bool(earlier.find(project, "", active)) == as_venv
    assert bool(earlier.find(project, "", {"PATH": str(prefix / "bin")})) == on_path
    assert earlier.find(project, f"3.{sys.version_info.minor + 1}", active) is None
