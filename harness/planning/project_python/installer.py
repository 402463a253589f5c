"""Installs a project into an environment with the tool that the project is made for."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.planning.project_python.checkout import INSTALLATION, removing_new
from fuzzfarm.harness.support.python_layout import LOCK_FILES, ProjectLayout
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.processes.running import run
from fuzzfarm.targets.support.uv_program import find_uv

MANAGERS: Final = {"poetry": "poetry>=2,<3", "pdm": "pdm>=2.20,<3", "pipenv": "pipenv>=2024"}
"""The package managers that are installed if a project needs one that the machine lacks."""
TEST_SETS: Final = ("test", "tests", "testing")
"""The usual names of the extras and dependency groups that a project's tests need."""
LIMIT_S: Final = deadlines.scaled(3600.0)
"""The time limit of one installation command, which may have to compile the project."""
_UNSET: Final = ("GITHUB_TOKEN", "UV_SYSTEM_PYTHON", "UV_FROZEN", "UV_LOCKED", "UV_NO_SYNC")


@dataclasses.dataclass(frozen=True, slots=True)
class Installer:
    """The commands that fill one environment."""

    layout: ProjectLayout
    prefix: pathlib.Path
    """The root folder of the environment."""
    python: str
    tools: pathlib.Path
    """A folder for the programs that the machine lacks."""
    environment: Mapping[str, str]
    fix: str
    """The advice that ends the message of a failed installation."""
    warn: Callable[[str], None]
    sets: Sequence[str] = TEST_SETS
    """The extras and dependency groups to install, if the project has them."""
    omitted: Sequence[str] = ()
    """The packages that `uv sync` leaves out."""

    def create(self, request: str, fix: str) -> None:
        """Create an empty virtual environment. uv downloads the Python if the machine lacks it."""
        command = [find_uv(), "venv", "--quiet", "--clear", "--no-project", "--python", request]
        if not self._succeeds([*command, str(self.prefix)]):
            raise FarmError(f"cannot get Python {request}: {fix}")

    def install_project(self) -> None:
        """Install the project and the dependencies of its tests, from its lock file if any."""
        is_locked = self.layout.is_locked
        with removing_new(self.layout.root, INSTALLATION):
            if self.layout.uses_poetry:
                self._poetry()
                return
            if self.layout.lock not in ("", "uv.lock"):
                self._other_lock()
            elif self.layout.uses_uv:
                self._sync()
            if not is_locked:
                self._requirements()

    def run_command(self, command: str) -> None:
        """Run the user's install command with the environment activated."""
        if (self.prefix / "pyvenv.cfg").exists() and not (self.prefix / "bin" / "pip").exists():
            self.add(["pip"])  # or the command would find the pip of another interpreter
        for name in MANAGERS:
            if name in command:
                self._program(name)
        # An installation that the user chose may depend on its `.egg-info` folder.
        with removing_new(self.layout.root, LOCK_FILES):
            if not self._succeeds(["bash", "-eo", "pipefail", "-c", command]):
                raise FarmError("the command in the input `install` failed: see the log above")

    def add(self, words: Sequence[str], fix: str = "") -> None:
        """Run `uv pip install` with these arguments."""
        command = [*self._uv(), "pip", "install", "--quiet", "--python", self.python, *words]
        with removing_new(self.layout.root, INSTALLATION):
            self._run(command, fix)

    def _sync(self) -> None:
        command = [*self._uv(), "sync", "--quiet", "--all-packages", "--python", self.python]
        if self.layout.has("uv.lock"):
            command.append("--frozen")
        command += [f"--no-install-package={name}" for name in self.omitted]
        extras = self.layout.table("project", "optional-dependencies")
        groups = self.layout.table("dependency-groups")
        more = [f"--extra={name}" for name in self.sets if name in extras]
        more += [f"--group={name}" for name in self.sets if name in groups]
        if not more or not self._succeeds([*command, *more]):  # they may conflict with each other
            self._run(command)
        # uv installs only a project with a build system, while pip also accepts a `setup.py`.
        if self.layout.is_package and not self.layout.table("build-system"):
            self.add(["--no-deps", "--editable", "."])

    def _poetry(self) -> None:
        command = [self._program("poetry"), "install", "--no-interaction", "--no-ansi"]
        self._run([*command, "--no-root"])
        # Applications often declare no package that Poetry could install.
        if not self._succeeds([*command, "--only-root"]):
            self.warn(
                "Poetry cannot install the project itself, so it is imported from the checkout"
            )

    def _other_lock(self) -> None:
        """Install the lock file of PDM or Pipenv, or a `pylock.toml`, and then the project."""
        layout = self.layout
        if layout.lock == "pdm.lock":
            self._run([self._program("pdm"), "sync", "--no-self"])
        elif layout.lock == "Pipfile.lock":
            self._run([self._program("pipenv"), "sync", "--dev"])
        else:
            extras = layout.table("project", "optional-dependencies")
            groups = layout.table("dependency-groups")
            words = [f"--extra={name}" for name in self.sets if name in extras]
            words += [f"--group={name}" for name in ("dev", *self.sets) if name in groups]
            self.add(["-r", layout.lock, *words])
        if layout.is_package:
            self.add(["--no-deps", "--editable", "."])

    def _requirements(self) -> None:
        layout = self.layout
        words = [word for name in layout.requirement_files for word in ("-r", name)]
        if not layout.uses_uv:
            groups = layout.table("dependency-groups")
            words += [f"--group={name}" for name in ("dev", *self.sets) if name in groups]
            if layout.is_package or layout.name:
                words += ["--editable", f".[{','.join(self.sets)}]"]
        if words:
            self.add(words)

    def _uv(self) -> list[str]:
        """Return the command for a version of uv that the project accepts."""
        required = self.layout.table("tool", "uv").get("required-version")
        if not isinstance(required, str):
            return [find_uv()]
        wanted = f"uv=={required}" if required[:1].isdigit() else f"uv{required}"
        return [self._tool("uv", wanted)]

    def _program(self, name: str) -> str:
        own = shutil.which(name, path=self.environment.get("PATH"))
        return own or self._tool(name, MANAGERS[name])

    def _tool(self, name: str, requirement: str) -> str:
        """Install a program apart from the project, and return its path."""
        program = self.tools / "bin" / name
        if not program.exists():
            command = [find_uv(), "tool", "install", "--quiet", "--directory", str(self.tools)]
            self.tools.mkdir(parents=True, exist_ok=True)
            folders = {"UV_TOOL_DIR": str(self.tools), "UV_TOOL_BIN_DIR": str(program.parent)}
            other = dataclasses.replace(self, environment={**self.environment, **folders})
            other._run([*command, "--python", sys.executable, requirement])
        return str(program)

    def _run(self, command: list[str], fix: str = "") -> None:
        if not self._succeeds(command):
            shown = shlex.join([pathlib.Path(command[0]).name, *command[1:2]])
            raise FarmError(
                f"cannot install the project, because `{shown}` failed: {fix or self.fix}"
            )

    def _succeeds(self, command: list[str]) -> bool:
        variables = {key: value for key, value in self.environment.items() if key not in _UNSET}
        folders = [pathlib.Path(self.python).parent, self.tools / "bin", variables.get("PATH", "")]
        variables["PATH"] = os.pathsep.join(map(str, [*folders, pathlib.Path(find_uv()).parent]))
        variables |= {"UV_PYTHON": self.python, "UV_PROJECT_ENVIRONMENT": str(self.prefix)}
        variables["PDM_PYTHON"] = self.python
        variables.pop("VIRTUAL_ENV", None)
        if (self.prefix / "pyvenv.cfg").exists():
            variables["VIRTUAL_ENV"] = str(self.prefix)
        sys.stderr.flush()
        try:
            done = run(
                command, LIMIT_S, folder=self.layout.root, environment=variables, capture=False
            )
        except subprocess.TimeoutExpired:
            raise FarmError(f"the installation took over {LIMIT_S:.0f} s: {self.fix}") from None
        return done.returncode == 0
