"""The farm's libraries and the code under test each get their own version of a package."""

import os
import subprocess
import sys

import pytest

from fuzzfarm.harness.planning.project_python import conflicts
from fuzzfarm.harness.planning.project_python.interpreter import probe
from fuzzfarm.harness.tests.farm import LIMIT_S, ROOT
from fuzzfarm.targets.support import farm_packages

LIBRARY = """
import base.part
from base.part import VERSION

def versions():
    import base as later
    return {VERSION, base.part.VERSION, later.dynamic(), later.resource()}
"""
BASE = """
import importlib, importlib.resources

def dynamic():
    return importlib.import_module("base.part").VERSION

def resource():
    return int(importlib.resources.files("base").joinpath("part.py").read_text().split()[-1])
"""


def install(folder, name, version, code="", requires=()):
    info = folder / f"{name}-{version}.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("".join(f"Requires-Dist: {text}\n" for text in requires))
    (info / "RECORD").write_text(f"{name}/__init__.py,,\n")
    (folder / name).mkdir()
    (folder / name / "__init__.py").write_text(code)
    (folder / name / "part.py").write_text(f"VERSION = {version}")


def printed(folder, requirement, program):
    """Run a program in a project with `base` 1, while the farm's `boofuzz` comes with `base` 2."""
    own, project = folder / "own", folder / "project"
    install(own, "boofuzz", 1, LIBRARY, [requirement])
    install(own, "base", 2, BASE)
    install(project, "base", 1, BASE)
    return run_in(project, own, program)


def run_in(project, own, program):
    found = conflicts.find(probe(sys.executable)._replace(folders=(str(project),)), [str(own)])
    variables = farm_packages.variables(sys.base_prefix, [str(own)], found)
    return subprocess.check_output(
        [sys._base_executable, "-S", "-c", f"import fuzzfarm\n{program}"],
        env=os.environ | variables | {"PYTHONPATH": f"{ROOT}:{project}"},
        text=True,
        timeout=LIMIT_S,
    ).strip()


@pytest.mark.parametrize("order", ["base, boofuzz", "boofuzz, base"])
@pytest.mark.parametrize(
    ("requirement", "version"),
    [("Base>=2", 2), ("base!=1", 2), ("base>=1", 1), ("base>=2; python_version < '3'", 1)],
)
def test_a_library_gets_a_copy_only_if_it_needs_one(tmp_path, order, requirement, version):
    program = f"import {order}; print(boofuzz.versions(), base.dynamic(), base.resource())"
    assert printed(tmp_path, requirement, program) == f"{{{version}}} 1 1"


def test_a_failed_import_has_no_frame_of_the_farm(tmp_path):
    program = "try: import base.absent\nexcept ImportError as e: print(e.__traceback__.tb_next)"
    assert printed(tmp_path, "base>=2", program) == "None"


@pytest.mark.parametrize(
    ("lent", "installed", "expected"),
    [("3.0", "2.3", "3.0 True"), ("3.0", "3.1", "3.1 True"), (None, "2.3", "2.3 False")],
)
def test_an_unusable_atheris_gives_way(tmp_path, lent, installed, expected):
    own, project = tmp_path / "own", tmp_path / "project"
    install(own, "fuzzfarm", 1, requires=["atheris>=3", "atheris<3; python_version < '3'"])
    install(project, "atheris", installed)
    if lent:
        install(own, "atheris", lent)
    program = (
        "from fuzzfarm.harness.workers.instrumentation.sys_monitoring import finds_atheris\n"
        "import atheris.part; print(atheris.part.VERSION, finds_atheris())"
    )
    assert run_in(project, own, program) == expected


def test_the_requirements_of_a_copy_count_too(tmp_path):
    for name, requires in {"top": ["middle>=2"], "middle": ["low>=2"], "low": []}.items():
        install(tmp_path / "own", name, 2, requires=requires)
    for name in ("middle", "low"):
        install(tmp_path / "project", name, 1)
    python = probe(sys.executable)._replace(folders=(str(tmp_path / "project"),))
    found = conflicts.find(python, [str(tmp_path / "own")])
    assert found == {"middle": {"top", "middle"}, "low": {"top", "middle", "low"}}
