"""Small projects in each layout that the action supports, all with the same injected bug."""

from __future__ import annotations

import dataclasses
import pathlib
import shutil
import subprocess

import yaml

from fuzzfarm.targets.support.uv_program import find_uv

CODE = """import importlib.metadata
import sys


def cents(euros):
    if euros > 500:
        names = {names!r}
        versions = [f"{{name}} {{importlib.metadata.version(name)}}" for name in names]
        raise ValueError(f"planted: Python {{sys.version_info[1]}}, {{', '.join(versions)}}")
    return 100 * euros
"""
TEST = """from hypothesis import given, strategies as st

import {module}


@given(st.integers(0, 999))
def test_cents(euros):
    assert {module}.cents(euros) == 100 * euros
"""
HATCH = '[build-system]\nrequires = ["hatchling"]\nbuild-backend = "hatchling.build"\n'
POETRY = '[build-system]\nrequires = ["poetry-core"]\nbuild-backend = "poetry.core.masonry.api"\n'
OLD_POETRY = """[tool.poetry]
name = "prices"
version = "1.0"
description = ""
authors = []

[tool.poetry.dependencies]
python = "^3.9"
idna = "{}"
"""
SETUP = """from setuptools import setup

setup(
    name="prices",
    version="1.0",
    packages=["prices"],
    package_dir={"": "src"},
    install_requires=["idna==3.6"],
)
"""
CHECKOUT = {"uses": "actions/checkout@COMMIT"}
SETUP_PYTHON = {"uses": "actions/setup-python@COMMIT"}


def pep_621(*dependencies: str, name: str = "prices", backend: str = HATCH) -> str:
    """Return a `pyproject.toml` with a `[project]` table."""
    return (
        f'[project]\nname = "{name}"\nversion = "1.0"\nrequires-python = ">=3.10"\n'
        f"dependencies = {list(dependencies)}\n\n{backend}"
    )


@dataclasses.dataclass(frozen=True)
class Layout:
    """A project, and the workflow that fuzzes it."""

    files: dict[str, str]
    package: str = "src/prices"
    versions: tuple[str, ...] = ("idna 3.6",)
    """The dependencies that the code must find. None of them is the newest release."""
    lock: str = ""
    """The tool that locks the pins, which are then loosened in `pyproject.toml`."""
    steps: tuple[dict, ...] = ()
    inputs: dict[str, str] = dataclasses.field(default_factory=dict)

    def write(self, folder: pathlib.Path) -> pathlib.Path:
        """Create the project as a git repository, and return its folder."""
        names = [version.split()[0] for version in self.versions]
        files = {
            f"{self.package}/__init__.py": CODE.format(names=names),
            "tests/test_cents.py": TEST.format(module=self.package.rpartition("/")[2]),
            **self.files,
        }
        for name, text in files.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text, encoding="utf-8")
        if self.lock:
            self._lock(folder)
        git = ["git", "-C", str(folder), "-c", "user.name=x", "-c", "user.email=x@x.example"]
        for words in (["init", "-q", "-b", "main"], ["add", "-A"], ["commit", "-qm", "Start"]):
            subprocess.run([*git, *words], check=True)
        return folder

    def _lock(self, folder: pathlib.Path) -> None:
        command = [find_uv(), *LOCKING[self.lock].split(), "--quiet"]
        subprocess.run(command, cwd=folder, check=True)
        for file in folder.rglob("pyproject.toml"):
            file.write_text(file.read_text("utf-8").replace("==", ">="), encoding="utf-8")
        subprocess.run(command, cwd=folder, check=True)
        shutil.rmtree(folder / ".venv", ignore_errors=True)
        (folder / ".pdm-python").unlink(missing_ok=True)

    @property
    def workflow(self) -> str:
        """Return a workflow with one job, `fuzz`."""
        inputs = {"select": "tests/test_cents.py --executions 300 --seed 1", **self.inputs}
        steps = [CHECKOUT, *self.steps, {"uses": "OWNER/fuzzfarm@COMMIT", "with": inputs}]
        return yaml.safe_dump({"jobs": {"fuzz": {"steps": steps}}})


PLAIN = {"pyproject.toml": pep_621("idna==3.6")}
LOOSE = {"pyproject.toml": pep_621("idna")}
REQUIREMENTS = {"requirements.txt": "idna==3.6\n"}
POETRY_ONLY = {"pyproject.toml": f"{OLD_POETRY.format('==3.6')}\n{POETRY}"}
INSTALL_POETRY = (
    'python3 -m venv "$RUNNER_TEMP/poetry"\n"$RUNNER_TEMP/poetry/bin/pip" install -q poetry\n'
    'mkdir "$RUNNER_TEMP/bin"\nln -s "$RUNNER_TEMP/poetry/bin/poetry" "$RUNNER_TEMP/bin"\n'
    'echo "$RUNNER_TEMP/bin" >>"$GITHUB_PATH"\n'
    'echo "POETRY_VIRTUALENVS_PATH=$RUNNER_TEMP/environments" >>"$GITHUB_ENV"'
)
LOCKING = {
    "uv": "lock",
    "poetry": "tool run poetry lock",
    "pdm": "tool run pdm lock --update-reuse",
    "pylock": "pip compile pyproject.toml --output-file pylock.toml",
}
LAYOUTS = {
    "uv": Layout(PLAIN, lock="uv"),
    "uv-workspace": Layout(
        {
            "pyproject.toml": '[tool.uv.workspace]\nmembers = ["packages/*"]\n',
            "packages/prices/pyproject.toml": pep_621("idna==3.6"),
        },
        package="packages/prices/src/prices",
        lock="uv",
    ),
    "poetry": Layout({"pyproject.toml": pep_621("idna==3.6", backend=POETRY)}, lock="poetry"),
    "pdm": Layout(PLAIN, lock="pdm"),
    "pylock": Layout(PLAIN, lock="pylock"),
    "poetry-without-project": Layout(POETRY_ONLY, lock="poetry"),
    "poetry-without-lock": Layout(POETRY_ONLY),
    "pep-621": Layout(PLAIN),
    "pep-621-without-build-system": Layout({"pyproject.toml": pep_621("idna==3.6", backend="")}),
    "setup-py": Layout({"setup.py": SETUP}),
    "requirements": Layout(REQUIREMENTS, package="prices"),
    "requirements-and-ruff": Layout(
        {**REQUIREMENTS, "pyproject.toml": "[tool.ruff]\nline-length = 100\n"}, package="prices"
    ),
    "old-pins": Layout(
        {"pyproject.toml": pep_621("redis==4.6.0", "click==8.0.4")},
        versions=("redis 4.6.0", "click 8.0.4"),
        lock="uv",
    ),
    "tomlkit": Layout(
        {"pyproject.toml": pep_621("click==8.0.4", name="tomlkit")},
        package="src/tomlkit",
        versions=("tomlkit 1.0", "click 8.0.4"),
    ),
    "tomlkit-with-its-release": Layout(
        {"pyproject.toml": pep_621(name="tomlkit")},
        package="src/tomlkit",
        versions=("tomlkit 1.0", "idna 3.6"),
        inputs={"with": "tomlkit==0.13.2 idna==3.6"},
    ),
    "earlier-setup-python": Layout(
        LOOSE, steps=(SETUP_PYTHON, {"run": "pip install -q . idna==3.6"})
    ),
    "earlier-venv": Layout(
        {**LOOSE, ".gitignore": ".venv\n"},
        steps=({"run": "python3 -m venv .venv\n.venv/bin/pip install -q -e . idna==3.6"},),
    ),
    "earlier-poetry": Layout(
        {"pyproject.toml": f"{OLD_POETRY.format('*')}\n{POETRY}", ".gitignore": "poetry.lock\n"},
        steps=(
            {"run": INSTALL_POETRY},
            {"run": "poetry install -q\npoetry run pip install -q idna==3.6"},
        ),
    ),
    "install-command": Layout(LOOSE, inputs={"install": "pip install -q -e . idna==3.6"}),
}
TOO_OLD = Layout({**PLAIN, ".python-version": "3.10\n"})
