"""Lets a project's own package manager fill an environment, or list what it would install."""

from __future__ import annotations

import pathlib
import re
import shutil
import sys
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from packaging.utils import canonicalize_name

from fuzzfarm.harness.jobs import indexes
from fuzzfarm.harness.jobs.dependencies import python_files
from fuzzfarm.harness.jobs.dependencies.python_files import MAIN_LIST, MANIFEST, Group
from fuzzfarm.harness.jobs.dependencies.python_installed import Installed
from fuzzfarm.harness.jobs.dependencies.revision import DependencyError, Revision
from fuzzfarm.targets.support.uv_program import VARIABLES, find_uv

_ELSEWHERE: Final = (
    *indexes.OF_PROJECT, "CONDA_DEFAULT_ENV", "CONDA_PREFIX", "PDM_IN_VENV", "PDM_LOCKFILE",
    "PDM_PROJECT", "PIPENV_ACTIVE", "PIPENV_IGNORE_VIRTUALENVS", "PIPENV_PIPFILE", "PIPENV_SYSTEM",
    "PIP_CONSTRAINT", "PIP_PREFIX", "PIP_TARGET", "PIP_USER", "PYTHONPATH", "UV_LOCKED",
    "UV_NO_DEV", "UV_NO_GROUP", "UV_PROJECT", "UV_SYSTEM_PYTHON", "UV_WORKING_DIR",
)  # fmt: skip
"""The variables that lead a package manager to the working tree's files or environment."""
_INDEXES: Final = ("UV_DEFAULT_INDEX", "UV_EXTRA_INDEX_URL", "UV_INDEX", "UV_INDEX_URL")
_OF_UV: Final = r"(?m)^ \+ (\S+)==(\S+)"
_PIP_REPORT: Final = r"(\S+)-(\d\S*)"


class Request(NamedTuple):
    """A file to install in a project's folder, with and without some extras and groups."""

    folder: pathlib.Path
    file: pathlib.Path
    groups: tuple[Group, ...] = ()
    left_out: tuple[Group, ...] = ()
    constraints: tuple[str, ...] = ()


class _Commands(NamedTuple):
    install: Sequence[str]
    pattern: str
    """The pattern for the name and the version of each package in the output of a dry run."""
    dry_run: Sequence[str] = ()
    """The command for that, unless it is `install` with `--dry-run`."""
    unset: Sequence[str] = ()


def install(revision: Revision, request: Request, prefix: pathlib.Path, today: Installed) -> None:
    """Install a file's packages into the virtual environment `prefix`, or raise BuildError."""
    commands = _commands(request, prefix, today)
    _run(revision, request, prefix, commands.install, commands.unset)


def planned(
    revision: Revision, request: Request, prefix: pathlib.Path, today: Installed
) -> dict[str, str]:
    """Return the version of each package that `install` would add, or raise BuildError."""
    commands = _commands(request, prefix, today)
    dry_run = commands.dry_run or [*commands.install, "--dry-run"]
    output = _run(revision, request, prefix, dry_run, commands.unset)
    if commands.pattern is _PIP_REPORT:
        output = "".join(re.findall("Would install .*", output))
    found = re.findall(commands.pattern, output)
    return {canonicalize_name(name): version for name, version in found}


def _run(
    revision: Revision,
    request: Request,
    prefix: pathlib.Path,
    command: Sequence[str],
    unset: Sequence[str],
) -> str:
    python = str(prefix / "bin" / "python")
    variables: dict[str, str | None] = {**dict.fromkeys((*_ELSEWHERE, *unset)), **VARIABLES}
    variables |= {"VIRTUAL_ENV": str(prefix), "UV_PROJECT_ENVIRONMENT": str(prefix)}
    variables |= {"UV_PYTHON": python, "PDM_PYTHON": python, "PDM_CHECK_UPDATE": "false"}
    variables["COLUMNS"] = "1000"  # PDM wraps its lines
    # The environment may lie in the working tree, where only a build's own folder is writable.
    in_prefix = revision._replace(scratch=prefix)
    return in_prefix.run(command, request.file, request.folder, variables)


def _commands(request: Request, prefix: pathlib.Path, today: Installed) -> _Commands:
    name = request.file.name
    if name == "uv.lock":
        command = [shutil.which("uv") or find_uv(), "sync", "--frozen", "--all-packages"]
        command += ["--no-install-workspace", "--all-extras", "--all-groups"]
        command += [f"--no-{group.kind}={group.name}" for group in request.left_out]
        return _Commands(command, _OF_UV)
    if name == "poetry.lock":
        command = ["poetry", "install", "--no-root", "--no-directory", "--no-interaction"]
        return _Commands([*command, *_of_poetry(request)], r"- Installing (\S+) \(([^\s)]+)")
    if name == "pdm.lock":
        command = ["pdm", "sync", "--no-self", "--fail-fast", "--skip=:all"]
        command += [f"--without={group.name}" for group in request.left_out]
        return _Commands(command, r"(?m)^ +- (\S+) (\d\S*)")
    if name == "Pipfile.lock":
        names = dict.fromkeys(("packages", *(group.name for group in request.groups)))
        option = f"--categories={' '.join(names)}"
        listing = ["pipenv", "requirements", option]
        return _Commands(["pipenv", "sync", option], r"(?m)^([\w.-]+)\S*?==([\w.!+]+)", listing)
    if name.startswith("pylock."):
        command = [find_uv(), "pip", "install", "-r", str(request.file), *_of_uv(request)]
        return _Commands(command, _OF_UV)
    return _of_requirements(request, prefix, today)


def _of_uv(request: Request) -> list[str]:
    return [f"--{group.kind}={group.name}" for group in request.groups]


def _of_poetry(request: Request) -> Iterator[str]:
    has_all_extras = all(group.kind != "extra" for group in request.left_out)
    if has_all_extras:  # a build backend may define further ones
        yield "--all-extras"
    for group in request.groups:
        if group.kind == "group":
            yield f"--with={group.name}"
        elif not has_all_extras:
            yield f"--extras={group.name}"
    yield from (f"--without={group.name}" for group in request.left_out if group.kind == "group")


def _of_requirements(request: Request, prefix: pathlib.Path, today: Installed) -> _Commands:
    """Return the commands of pip or uv, whichever has installed the file's packages.

    Neither reads the other's settings, which may name a private index.
    """
    file = request.file
    named = sorted(python_files.names_in(python_files.text_of(file)) & today.versions.keys())
    uses_pip = today.uses_pip(named)
    if file.name == MANIFEST:
        words = _of_manifest(request, uses_pip=uses_pip)
    elif file.name.startswith("constraints"):
        words = ["-c", str(file), *named]
    else:
        words = ["-r", str(file)]
    sources = "\n".join(python_files.index_lines(file)) if file.name != MANIFEST else ""
    if not sources:
        for lender in _lenders(request):
            options = lender.with_name(f".{lender.name}.indexes")  # its paths are relative
            options.write_text("\n".join(python_files.index_lines(lender)), encoding="utf-8")
            sources += f"\n{python_files.text_of(options)}"
            words += ["-r", str(options)]
    if request.constraints:
        (prefix / "bounds.txt").write_text("\n".join(request.constraints), encoding="utf-8")
        words += ["-c", str(prefix / "bounds.txt")]
    if uses_pip:
        if (settings := pathlib.Path(sys.prefix, "pip.conf")).is_file():
            shutil.copy(settings, prefix)
        pip = [sys.executable, "-P", "-m", "pip", "--python", str(prefix / "bin" / "python")]
        return _Commands([*pip, "install", *words], _PIP_REPORT)
    command = [find_uv(), "pip", "install", *words]
    if re.search(r"(?m)^\s*(?:-i|--index-url)", sources):
        # Unlike pip, uv prefers the indexes of its settings to that of the file.
        return _Commands([*command, "--no-config"], _OF_UV, unset=_INDEXES)
    return _Commands(command, _OF_UV)


def _of_manifest(request: Request, *, uses_pip: bool) -> list[str]:
    manifest = python_files.manifest_of(request.folder)
    if manifest.uses_poetry or manifest.table("tool", "pdm").get("source"):
        raise DependencyError(
            f"the dependencies in {MANIFEST} differ, and no lock file has their sources: commit one"
        )
    if not uses_pip:
        return ["-r", str(request.file), *_of_uv(request)]
    lines = [*manifest.table("project").get("dependencies", ())]
    sets = {
        "extra": manifest.table("project", "optional-dependencies"),
        "group": manifest.table("dependency-groups"),
    }
    lines += [line for group in request.groups for line in sets[group.kind][group.name]]
    wanted = python_files.requirements(lines)
    listed = request.folder / ".fuzzfarm-dependencies"
    text = "\n".join(str(each) for each in wanted if canonicalize_name(each.name) != manifest.name)
    listed.write_text(text, encoding="utf-8")
    return ["-r", str(listed)]


def _lenders(request: Request) -> Iterator[pathlib.Path]:
    """Yield the files whose indexes apply to a file that names none."""
    for other in python_files.lists_in(request.folder):
        is_around = other.name == MAIN_LIST or request.file in python_files.with_includes([other])
        if is_around and python_files.index_lines(other):
            yield other
