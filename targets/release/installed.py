"""Builds the project's wheel and installs it into clean environments for the available Pythons."""

from __future__ import annotations

import dataclasses
import functools
import pathlib
from collections.abc import Sequence

from packaging.specifiers import SpecifierSet

from fuzzfarm.targets.release.project import Project
from fuzzfarm.targets.release.steps import run
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.processes import python_children
from fuzzfarm.targets.support.uv_program import find_uv, uv


@dataclasses.dataclass(frozen=True, slots=True)
class Packages:
    """The paths of the source distribution (sdist) and the wheel."""

    archive: pathlib.Path
    wheel: pathlib.Path


@functools.lru_cache(maxsize=4)
def _built(folder: pathlib.Path, out: pathlib.Path) -> Packages:
    run(
        [find_uv(), "build", "--quiet", "--out-dir", str(out), str(folder)],
        "the packages cannot be built",
        key="it can be built",
    )
    return Packages(_newest(out, "*.tar.gz"), _newest(out, "*.whl"))


def packages(project: Project) -> Packages:
    """Return the project's packages, built once per process. The wheel is built from the sdist."""
    return _built(project.folder, project.files("packages"))


def _newest(folder: pathlib.Path, pattern: str) -> pathlib.Path:
    return max(folder.glob(pattern), key=lambda path: path.stat().st_mtime_ns)


def pythons(project: Project) -> dict[str, pathlib.Path]:
    """Return the available interpreters that the release supports, by version.

    Raise MissingError if there are none.
    """
    allowed = SpecifierSet(str(project.metadata.get("requires-python", "")))
    found: dict[str, tuple[str, pathlib.Path]] = {}
    for wanted in project.release.pythons:
        path = _python(wanted)
        version = "" if path is None else _version(path)
        if path is not None and version and allowed.contains(version):
            found.setdefault(version.rpartition(".")[0], (version, path))
    if not found:
        raise MissingError(
            f"none of the Pythons {', '.join(project.release.pythons)} is installed and satisfies "
            "requires-python: install one, or change `pythons` in [tool.fuzzfarm.release]"
        )
    return dict(found.values())


def one_python(project: Project) -> pathlib.Path:
    """Return the first available interpreter that the release supports."""
    return next(iter(pythons(project).values()))


@functools.cache  # cached, because uv runs every interpreter on PATH
def _python(wanted: str) -> pathlib.Path | None:
    """Return the interpreter that uv finds for a version or path, or None if it finds none."""
    found = uv(["python", "find", "--no-project", wanted], None)
    return pathlib.Path(found.stdout.strip()) if found.returncode == 0 else None


@functools.cache
def _version(python: pathlib.Path) -> str:
    """Return an interpreter's version, such as `3.11.2`, or an empty string if it does not run."""
    code = "import platform; print(platform.python_version())"
    found = python_children.run([str(python), "-I", "-c", code], deadlines.scaled(60.0))
    return found.stdout.strip()


def installed(
    project: Project, python: pathlib.Path, folder: pathlib.Path, beside: Sequence[str] = ()
) -> pathlib.Path:
    """Create a virtual environment in `folder`, and return the path of its interpreter.

    The project's wheel is installed with its extras and the additional requirements `beside`.
    """
    extras = f"[{','.join(project.release.extras)}]" if project.release.extras else ""
    run(
        [find_uv(), "venv", "--quiet", "--python", str(python), str(folder)],
        "a virtual environment cannot be created",
        key="an environment",
    )
    made = folder / "bin" / "python"
    wheel = f"{project.name}{extras} @ {packages(project).wheel.as_uri()}"
    run(
        [find_uv(), "pip", "install", "--quiet", "--python", str(made), wheel, *beside],
        "the wheel cannot be installed",
        key="it can be installed",
    )
    run(
        [find_uv(), "pip", "check", "--quiet", "--python", str(made)],
        "the installed dependencies are incompatible",
        key="what it needs fits",
    )
    return made
