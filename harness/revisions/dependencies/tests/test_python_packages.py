"""Another revision imports the versions that it asks for, and its own local packages."""

import importlib.metadata
import pathlib
import sys

import pytest
from packaging.version import Version

from fuzzfarm.harness.revisions.dependencies import python_locks
from fuzzfarm.harness.revisions.dependencies.tests.projects import base_of, commit, run, write
from fuzzfarm.harness.revisions.revision_builds import Packages
from fuzzfarm.harness.tests.farm import ROOT, Farm, download_settings
from fuzzfarm.targets.support import checkouts

TODAY = importlib.metadata.version("packaging")
BEFORE = "21.3"
"""The last release in which `parse` accepts any text. Unlike later ones, it needs pyparsing."""
LIBRARY = """\
from packaging import version

def is_newer(text: str) -> bool:
    try:
        parsed = version.parse(text)
    except version.InvalidVersion:
        parsed = None
    return parsed.base_version > "1"
"""
FUNCTION = '[[tool.fuzzfarm.functions]]\nname = "rows:is_newer"\n'
UV_LOCK = """
[[package]]
name = "Old_Name"
version = "1.0"
source = { registry = "wheels" }
resolution-markers = ["python_full_version < '3'"]
[[package]]
name = "old-name"
version = "2.0"
source = { registry = "wheels" }
resolution-markers = ["python_full_version >= '3'"]
[[package]]
name = "own"
version = "0.1"
source = { editable = "libs/own" }
[[package]]
name = "fork"
version = "3"
source = { git = "file:///fork?branch=main#abc" }
"""
POETRY_LOCK = """
[[package]]
name = "tiny"
version = "1.0"
[[package]]
name = "own"
version = "0.1"
source = { type = "directory", url = "libs/own" }
"""
LIST = """\
# A comment.
-e ./libs/own
own @ ./libs/own
tiny==1.0 \\
    --hash=sha256:00
other>=2 ; python_version < "3"
./wheels/local-1.0-py3-none-any.whl
"""


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        ("uv.lock", UV_LOCK, ["old-name==2.0", "fork@git+file:///fork@abc"]),
        ("poetry.lock", POETRY_LOCK, ["tiny==1.0"]),
        (
            "requirements.txt",
            LIST,
            ["tiny==1.0", "local@file:///p/wheels/local-1.0-py3-none-any.whl"],
        ),
        ("pyproject.toml", '[project]\ndependencies = ["tiny<2"]', ["tiny<2"]),
        ("uv.lock", "<<<<<<< HEAD", []),
    ],
    ids=["uv", "poetry", "list", "pyproject", "damaged"],
)
def test_the_released_packages_for_this_python_are_read(name, text, expected):
    found = python_locks.requirements(pathlib.Path("/p", name), text.encode())
    assert [str(each).replace(" ", "") for each in found.values()] == expected


def test_a_package_that_was_installed_from_the_repository_comes_from_the_base(
    tmp_path, monkeypatch
):
    tree, site = tmp_path / "tree", tmp_path / "site"
    write(tree, {"app/pyproject.toml": "", "libs/own/src/own.py": "VALUE = 'base'"})
    commit(tree)
    origin = {"url": (tree / "libs/own").as_uri(), "dir_info": {}}
    write(site, {"own.py": "VALUE = 'today'", "own-1.dist-info/direct_url.json": origin})
    monkeypatch.syspath_prepend(site)
    monkeypatch.setenv("PYTHONPATH", str(site))
    monkeypatch.setattr(checkouts, "local_projects", checkouts.local_projects.__wrapped__)
    with base_of(tree, Packages.PYTHON, "app") as app:
        assert run(app, sys.executable, "-c", "import own; print(own.VALUE)") == "base"


@pytest.mark.integration
def test_the_gate_fails_for_a_change_that_breaks_an_installed_workspace_package(tmp_path):
    correct = "def first(text):\n    return text[:1]\n"
    library = "import own\n\ndef is_newer(text: str):\n    return own.first(text)\n"
    farm = project(tmp_path, {"rows.py": library, "libs/own/src/own.py": correct})
    faulty = correct.replace("[:1]", "[1]")
    origin = {"url": (farm.project / "libs/own").as_uri(), "dir_info": {}}
    site = tmp_path / "site-packages"
    write(site, {"own.py": faulty, "own-1.dist-info/direct_url.json": origin})
    write(farm.project, {"libs/own/src/own.py": faulty})
    farm.variables["PYTHONPATH"] = f"{ROOT}:{site}"
    done = gate(farm)
    assert (done.code, "as new, because" in done.stderr) == (1, False), done


def locked(release):
    return f'[[package]]\nname = "packaging"\nversion = "{release}"\n'


def project(tmp_path, files):
    write(tmp_path / "project", {"pyproject.toml": FUNCTION, "rows.py": LIBRARY} | files)
    commit(tmp_path / "project")
    return Farm(tmp_path / "home", tmp_path / "project", variables=download_settings())


def gate(farm):
    return farm.fuzz("gate", "--base", "HEAD", "--executions", "200", "--jobs", "1")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "spell"), [("uv.lock", locked), ("requirements.txt", "packaging=={}\n".format)]
)
def test_the_gate_fails_only_for_the_upgrade_that_brings_a_bug(tmp_path, name, spell):
    farm = project(tmp_path, {name: spell(BEFORE)})
    write(farm.project, {name: spell(TODAY)})
    done = gate(farm)
    assert (done.code, "as new, because" in done.stderr) == (1, False), done

    write(farm.project, {name: spell("22.0")})
    commit(farm.project)
    write(farm.project, {name: spell(TODAY)})
    done = gate(farm)
    assert (done.code, "old (the base has it too)" in done.stdout) == (0, True), done


@pytest.mark.integration
def test_a_base_that_cannot_be_installed_excuses_no_bug(tmp_path):
    farm = project(tmp_path, {"uv.lock": locked("0.0.1")})
    write(farm.project, {"uv.lock": locked(TODAY)})
    done = gate(farm)
    assert done.code == 1, done
    assert "cannot install packaging==0.0.1: Because there is no version of" in done.stderr


@pytest.mark.integration
def test_an_upgrade_that_is_not_installed_is_not_tested(tmp_path):
    farm = project(tmp_path, {"uv.lock": locked(TODAY)})
    write(farm.project, {"uv.lock": locked("999")})
    done = gate(farm)
    assert done.code == 3, done
    assert f"it asks for packaging 999, but {TODAY} is installed" in done.stdout + done.stderr


@pytest.mark.integration
def test_neither_an_engine_nor_a_list_for_another_environment_is_installed(tmp_path):
    def lists(release):
        names = {"requirements.txt": "hypothesis", "requirements/oldest.txt": "packaging"}
        return {file: f"{name}=={release}" for file, name in names.items()}

    farm = project(tmp_path, lists("0.0.1"))
    write(farm.project, lists("0.0.2"))
    done = gate(farm)
    assert (done.code, "old (the base has it too)" in done.stdout) == (0, True), done


@pytest.mark.integration
def test_a_raised_lower_bound_is_an_upgrade(tmp_path):
    tree = tmp_path / "tree"
    write(tree, {"requirements.txt": "packaging>=20"})
    commit(tree)

    def release(wanted):
        write(tree, {"requirements.txt": wanted})
        with base_of(tree, Packages.PYTHON) as base:
            return run(base, sys.executable, "-c", "import packaging; print(packaging.__version__)")

    assert release("packaging>=21") == TODAY
    assert Version(release(f"packaging>={TODAY}")) < Version(TODAY)


@pytest.mark.integration
def test_diff_shows_what_an_upgrade_alone_changes_in_a_package(tmp_path):
    files = {"pyproject.toml": '[project]\nname = "shelf"\nversion = "1"\n', "rows.py": ""}
    farm = project(tmp_path, files | {"shelf/__init__.py": LIBRARY, "uv.lock": locked(BEFORE)})
    write(farm.project, {"uv.lock": locked(TODAY)})
    done = farm.fuzz("diff", "HEAD", "--executions", "200", "--jobs", "1")
    assert (done.code, "AttributeError" in done.stdout) == (1, True), done
