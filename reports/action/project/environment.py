"""Prepares the project's environment once, and finds it again in later steps of the action."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import shutil
import sys
from collections.abc import Mapping
from typing import Final

from fuzzfarm.harness.planning.project_python.installer import Installer
from fuzzfarm.harness.support.python_layout import ProjectLayout, read
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.action.github import warn
from fuzzfarm.reports.action.native import SelectedCode
from fuzzfarm.reports.action.project import earlier, versions
from fuzzfarm.targets.support.errors import FarmError

RECORD: Final = "project.json"
_FIX: Final = "see the log above, or give the action's input `install` a command that works"
_NO_PYTHON: Final = (
    "install it with actions/setup-python, or change the action's input python-version"
)


@dataclasses.dataclass(frozen=True, slots=True)
class ProjectInterpreter:
    """The interpreter for the project's code."""

    python: str
    sources: tuple[str, ...]
    """The folders to put on `PYTHONPATH`, if the project is not installed as a package."""
    tools: tuple[str, ...] = ()
    """The folders with the package manager that the action installed, which the gate needs."""


def prepare(
    inputs: ActionInputs, environment: Mapping[str, str], selected: SelectedCode
) -> ProjectInterpreter:
    """Return the project's environment, or the farm's own if the selection has no Python code.

    Raise FarmError if the project cannot be installed, or needs a Python that is too old.
    """
    project = ProjectInterpreter(sys.executable, ())
    if selected.has_python or inputs.install or inputs.requirements or inputs.python:
        project = _installed(inputs, environment)
    elif selected.has_commands:
        try:
            project = _installed(inputs, environment)
        except FarmError as error:
            warn(f"continuing without the project's Python environment: {error}")
    (inputs.folder / RECORD).write_text(json.dumps(dataclasses.astuple(project)), encoding="utf-8")
    return project


def _installed(inputs: ActionInputs, environment: Mapping[str, str]) -> ProjectInterpreter:
    """Return the environment of an earlier step, or else a new one with the project installed."""
    layout = read(pathlib.Path.cwd())
    versions.specifier(inputs.python)
    found = earlier.find(layout, inputs.python, environment)
    prefix = inputs.folder / "project" if found is None else pathlib.Path(found.prefix)
    python = str(prefix / "bin" / "python") if found is None else found.python
    tools = inputs.folder / "installers"
    installer = Installer(layout, prefix, python, tools, environment, _FIX, warn)
    if found is None:
        installer.create(
            versions.choose(layout, inputs.python, _usual(layout, environment)), _NO_PYTHON
        )
    else:
        versions.require_supported(found.version, found.prefix)
        sys.stderr.write(f"using the environment of an earlier step: {found.prefix}\n")
    if inputs.install:
        installer.run_command(inputs.install)
    elif found is None:
        installer.install_project()
    if inputs.requirements:
        installer.add(inputs.requirements, "see the log above, and correct the input `with`")
    is_automatic = found is None and not inputs.install
    return ProjectInterpreter(python, _sources(installer, is_automatic), (str(tools / "bin"),))


def prepared(inputs: ActionInputs) -> ProjectInterpreter:
    """Return the environment that `prepare` chose in an earlier step of the action."""
    python, sources, tools = json.loads((inputs.folder / RECORD).read_bytes())
    return ProjectInterpreter(python, tuple(sources), tuple(tools))


def _usual(layout: ProjectLayout, environment: Mapping[str, str]) -> str:
    """Return the version of the Python on PATH, which actions/setup-python may have chosen."""
    python = shutil.which("python3", path=environment.get("PATH"))
    found = earlier.contents(python, layout) if python else None
    return found.version if found else ""


def _sources(installer: Installer, is_automatic: bool) -> tuple[str, ...]:
    """Make sure that the checkout is imported, and return the folders that this requires."""
    layout = installer.layout
    found = earlier.contents(installer.python, layout)
    if found is None:
        raise FarmError(
            f"{installer.python} does not run after the installation: see the log above"
        )
    if found.has_root:
        return ()
    if layout.name in found.packages and layout.name:
        release = f"{layout.name} {found.packages[layout.name]}"
        if is_automatic and layout.is_package:  # a dependency or the input `with` has replaced it
            installer.add(["--no-deps", "--reinstall", "--editable", "."])
            return ()
        if not is_automatic:
            warn(
                f"{release} in {found.prefix} was not installed from the checkout, so the checkout "
                "is put before it on PYTHONPATH: install the project with `pip install -e .`"
            )
    return layout.source_folders
