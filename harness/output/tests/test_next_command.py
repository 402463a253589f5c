"""After a run on references, the next command fuzzes the real subjects that are installed."""

import shlex
import venv

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.discovery import real_subjects, requirements
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select

pytestmark = pytest.mark.integration

BRIEFLY = ("--executions", "3", "--jobs", "1", "--fail-on", "nothing")
TARGETS = [name for name, found in discover().found.items() if "reference" in found.target.subjects]


@pytest.mark.core
def test_the_suggested_command_runs_in_the_same_environment(tmp_path):
    venv.create(tmp_path / "env", symlinks=True)
    farm = Farm(tmp_path / "home", tmp_path)
    first = farm.fuzz("run", "wasm:load", "--python", "env", "--home", "my state", *BRIEFLY)
    words = shlex.split(first.stdout.splitlines()[-1])
    assert words[:4] == ["next:", "fuzz", "run", "wasm:load@wasmtime"]
    assert words[-1].endswith("my state")
    second = farm.fuzz(*words[2:], *BRIEFLY)
    assert second.code == 0, second.stderr
    assert " in env" in second.stderr
    assert "wasm:load@wasmtime: " in second.stdout
    assert "reference" not in second.stdout


@pytest.mark.parametrize("target", TARGETS)
def test_every_installed_package_is_suggested_and_no_reference(target):
    registry = discover()
    jobs, _ = requirements.require(select([f"{target}@*"], registry), everything=False)
    texts = real_subjects.untested(target, [target], ())
    suggested = {job.name for job in requirements.require(select(texts, registry))[0]}
    assert suggested >= {job.name for job in jobs if job.subject.package}
    assert [name for name in suggested if name.endswith("reference")] == []
    assert real_subjects.untested(target, [target], suggested) == []


def test_without_packages_only_the_standard_library_is_suggested(monkeypatch):
    monkeypatch.setattr(requirements, "installed", lambda _: None)
    assert real_subjects.untested("wasm", ["wasm"], ()) == []
    assert real_subjects.untested("path", ["path"], ()) == ["path@http-server"]


@pytest.mark.core
def test_a_suggested_compiled_subject_passes_the_health_check(farm):
    done = farm.fuzz("run", "mysql:gtids@asyncmy", "mysql:escape@asyncmy", *BRIEFLY)
    assert done.code == 0, done.stdout + done.stderr
