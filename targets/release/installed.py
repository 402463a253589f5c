"""Clean environments with the project's own wheel in them, one for each Python that is here."""

from __future__ import annotations

import dataclasses
import functools
import pathlib
import subprocess
from collections.abc import Sequence

from packaging.specifiers import SpecifierSet

from fuzzfarm.targets.release.project import Project
from fuzzfarm.targets.release.steps import run
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.uv_program import find_uv


@dataclasses.dataclass(frozen=True, slots=True)
class Packages:
    """What is uploaded to an index."""

    archive: pathlib.Path
    wheel: pathlib.Path


@functools.lru_cache(maxsize=4)
def _built(folder: pathlib.Path, out: pathlib.Path) -> Packages:
    run([find_uv(), "build", "--quiet", "--out-dir", str(out), str(folder)], "it can be built")
    return Packages(_newest(out, "*.tar.gz"), _newest(out, "*.whl"))


def packages(project: Project) -> Packages:
    """The project's packages, built once in a process: the wheel is made from the archive."""
    return _built(project.folder, project.files("packages"))


def _newest(folder: pathlib.Path, pattern: str) -> pathlib.Path:
    return max(folder.glob(pattern), key=lambda path: path.stat().st_mtime_ns)


def pythons(project: Project) -> dict[str, pathlib.Path]:
    """Version → interpreter, of those here that the release is for; MissingError for none."""
    allowed = SpecifierSet(str(project.metadata.get("requires-python", "")))
    found: dict[str, tuple[str, pathlib.Path]] = {}
    for wanted in project.release.pythons:
        path = _python(wanted)
        version = "" if path is None else _version(path)
        if path is not None and version and allowed.contains(version):
            found.setdefault(version.rpartition(".")[0], (version, path))
    if not found:
        raise MissingError(
            f"none of {', '.join(project.release.pythons)} is here, or fits requires-python"
        )
    return dict(found.values())


def one_python(project: Project) -> pathlib.Path:
    """The first interpreter that the release is for."""
    return next(iter(pythons(project).values()))


@functools.cache  # uv asks each interpreter on PATH
def _python(wanted: str) -> pathlib.Path | None:
    """Path of an interpreter that uv finds by a version or path; None: there is none."""
    command = [find_uv(), "python", "find", "--no-project", "--no-python-downloads", wanted]
    found = subprocess.run(command, capture_output=True, text=True, check=False)
    return pathlib.Path(found.stdout.strip()) if found.returncode == 0 else None


@functools.cache
def _version(python: pathlib.Path) -> str:
    """`3.11.2`; empty when the interpreter does not run."""
    code = "import platform; print(platform.python_version())"
    found = subprocess.run(
        [python, "-I", "-c", code], capture_output=True, text=True, check=False, timeout=60
    )
    return found.stdout.strip()


def installed(
    project: Project, python: pathlib.Path, folder: pathlib.Path, beside: Sequence[str] = ()
) -> pathlib.Path:
    """Path of the interpreter of a new environment in `folder`, which has the project's wheel with
    its extras, and further requirements."""
    extras = f"[{','.join(project.release.extras)}]" if project.release.extras else ""
    run([find_uv(), "venv", "--quiet", "--python", str(python), str(folder)], "an environment")
    made = folder / "bin" / "python"
    wheel = f"{project.name}{extras} @ {packages(project).wheel.as_uri()}"
    run(
        [find_uv(), "pip", "install", "--quiet", "--python", str(made), wheel, *beside],
        "it can be installed",
    )
    run([find_uv(), "pip", "check", "--quiet", "--python", str(made)], "what it needs fits")
    return made
