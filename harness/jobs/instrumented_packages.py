"""Keeps the packages that `fuzz instrument` has built in the state directory, and gives them to
jobs.

`NAME.json` records where a package comes from, and each build is a folder `NAME-KEY`. A job imports
from that folder first, so the user's environment keeps the ordinary package.
"""

from __future__ import annotations

import dataclasses
import hashlib
import importlib.machinery
import importlib.metadata
import json
import os
import pathlib
import shutil
import sys
from typing import Final

from packaging.requirements import InvalidRequirement, Requirement

from fuzzfarm.harness.jobs import extension_compiler, extensions
from fuzzfarm.harness.jobs.interpreter import Environment, InstrumentedBuild
from fuzzfarm.harness.support.home import Home, write_atomic
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.support.user_code import located, portable

_ARCHIVES: Final = (".tar.gz", ".tgz", ".tar.bz2", ".tar.xz", ".zip")
_SOURCES: Final = (
    ".c", ".h", ".cc", ".cpp", ".cxx", ".hh", ".hpp", ".inc", ".in", ".pyx", ".pxd", ".pxi",
    "setup.py", "setup.cfg", "pyproject.toml", "meson.build", "CMakeLists.txt",
)  # fmt: skip


@dataclasses.dataclass(frozen=True, slots=True)
class BuildRecord:
    """The origin of an instrumented package, and its latest build."""

    package: str
    path: str
    """The source folder or archive, relative to the project's root, or empty for a release."""
    version: str
    follows_installed: bool
    """Whether the release is whichever one the user's environment has."""
    modules: list[str]
    """The top-level modules."""
    build: str
    """The name of the build's folder."""


def instrument(given: str, home: Home) -> BuildRecord:
    """Build a source folder, a source archive or a requirement, and use it in later jobs.

    Raise FarmError if it is none of these or the build fails, and MissingError without clang.
    """
    path = pathlib.Path(given).expanduser()
    is_project = any((path / name).is_file() for name in ("pyproject.toml", "setup.py"))
    if is_project or (path.is_file() and given.endswith(_ARCHIVES)):
        return _from_path(home, portable(path))
    wanted = _requirement(given)
    version = None if wanted.specifier else _installed(wanted.name, home)
    source = f"{wanted.name}=={version}" if version else f"{wanted.name}{wanted.specifier}"
    folder = _build(home, source, wanted.name)
    return _save(home, folder, "", follows_installed=version is not None)


def _installed(package: str, home: Home) -> str | None:
    """Return the version of a package in the user's environment, or None if it has none."""
    path = [it for it in sys.path if pathlib.Path(it).parent != home.instrumented.absolute()]
    return next(
        (it.version for it in importlib.metadata.distributions(name=package, path=path)), None
    )


def _requirement(given: str) -> Requirement:
    try:
        wanted = Requirement(given)
    except InvalidRequirement:
        wanted = None
    if wanted is None or wanted.url or given.endswith((*_ARCHIVES, ".whl")):
        raise FarmError(
            f"{given} cannot be built: name a folder with pyproject.toml or setup.py, a source "
            "archive, or a release such as hiredis==2.0.0"
        )
    return wanted


def records(home: Home) -> list[BuildRecord]:
    """Return the records of all instrumented packages. Raise FarmError if one is damaged."""
    found = []
    for file in sorted(home.instrumented.glob("*.json")):
        try:
            found.append(BuildRecord(**json.loads(file.read_bytes())))
        except (OSError, ValueError, TypeError) as error:
            raise FarmError(
                f"{file} is damaged: delete it, and run fuzz instrument again"
            ) from error
    return found


def remove(package: str, home: Home) -> None:
    """Delete a package's record and builds. Raise FarmError if it has none."""
    name = extensions.normalized(package)
    if not name.isidentifier() or not (home.instrumented / f"{name}.json").is_file():
        known = ", ".join(sorted(it.stem for it in home.instrumented.glob("*.json"))) or "none"
        raise FarmError(f"{package} is not an instrumented package; these are: {known}")
    (home.instrumented / f"{name}.json").unlink()
    for folder in home.instrumented.glob(f"{name}-*"):
        shutil.rmtree(folder, ignore_errors=True)


def applied(
    environment: Environment,
    selected: Selected,
    home: Home,
    *,
    release: str | None = None,
    checkout: pathlib.Path | None = None,
    uses_all: bool = False,
) -> Environment:
    """Return the environment with the builds that a subject uses, which are made if necessary.

    The subject's own package is built from `release` or `checkout` if one is given. Only a build
    with the sanitizer can show that a memory error is absent from another version.
    """
    code = extensions.code_of(selected, environment)
    used = extensions.dependencies(code)
    described = selected.subject.described
    builds = []
    for record in records(home):
        is_own = record.package == extensions.normalized(selected.subject.package or "")
        is_own |= described is not None and described.project in record.modules
        if is_own and checkout is not None:
            builds.append(_described(_build(home, str(checkout), None, "git"), is_release=False))
        elif is_own and release is not None:
            builds.append(_release(home, record.package, release))
        elif uses_all or record.package in used or set(record.modules) & set(code.modules):
            builds.append(_current(home, record))
    return dataclasses.replace(environment, builds=tuple(builds))


def _current(home: Home, record: BuildRecord) -> InstrumentedBuild:
    """Return the build for the record's source as it is at this time."""
    if not record.path:
        version = _installed(record.package, home) if record.follows_installed else None
        return _release(home, record.package, version or record.version)
    if not located(record.path).exists():
        raise MissingError(
            f"the source of the instrumented {record.package} is gone from {located(record.path)}: "
            f"run fuzz instrument again, or fuzz instrument --remove {record.package}"
        )
    folder = home.instrumented / record.build
    if not folder.is_dir() or not record.build.endswith(_stamp(located(record.path), folder)):
        folder = home.instrumented / _from_path(home, record.path).build
    return _described(folder, is_release=False)


def _release(home: Home, package: str, version: str) -> InstrumentedBuild:
    folder = home.instrumented / _release_name(package, version)
    if not folder.is_dir():
        folder = _build(home, f"{package}=={version}", package)
    return _described(folder, is_release=True)


def _release_name(package: str, version: str) -> str:
    return f"{package}-{version}-{sys.implementation.cache_tag}"


def _from_path(home: Home, path: str) -> BuildRecord:
    folder = _build(home, str(located(path)), None, "local")
    return _save(home, folder, path, follows_installed=False)


def _build(home: Home, source: str, package: str | None, kind: str = "") -> pathlib.Path:
    """Build a release of `package`, or else a path, and return the folder of the build."""
    home.instrumented.mkdir(parents=True, exist_ok=True)
    with temporary_folder(".making-", home.instrumented) as scratch:
        made = extension_compiler.build(source, package, scratch, home.root)
        own = _described(made, is_release=package is not None)
        if package is not None:
            name = _release_name(own.package, own.version)
        else:
            name = f"{own.package}-{kind}-{_stamp(pathlib.Path(source), made)}"
            # The previous build stays, because a run may still be using it.
            earlier = home.instrumented.glob(f"{own.package}-{kind}-*")
            for old in sorted(earlier, key=lambda it: it.stat().st_mtime)[:-1]:
                shutil.rmtree(old, ignore_errors=True)
        folder = home.instrumented / name
        if folder.exists():
            folder.rename(scratch / "replaced")
        return made.rename(folder)


def _described(folder: pathlib.Path, *, is_release: bool) -> InstrumentedBuild:
    info = next(folder.glob("*.dist-info"), None)
    if info is None:
        raise FarmError(f"{folder} is damaged: delete it, and it will be built again")
    name, _, version = info.stem.rpartition("-")
    return InstrumentedBuild(extensions.normalized(name), version, folder, is_release)


def _save(home: Home, folder: pathlib.Path, path: str, *, follows_installed: bool) -> BuildRecord:
    own = _described(folder, is_release=not path)
    suffixes = ("", ".py", ".so")
    names = {it.name.partition(".")[0] for it in folder.iterdir() if it.suffix in suffixes}
    modules = sorted(names - {"", "bin", "tests", "__pycache__"})
    record = BuildRecord(own.package, path, own.version, follows_installed, modules, folder.name)
    text = json.dumps(dataclasses.asdict(record), indent=2)
    write_atomic(home.instrumented / f"{own.package}.json", text.encode())
    return record


def _stamp(source: pathlib.Path, build: pathlib.Path) -> str:
    """Return a digest of the sources of a build, and of the kind of interpreter that loads it.

    Python files count only if the build has one of that name, so editing a harness causes no build.
    """
    built = {path.name for path in build.rglob("*.py")}
    files = [
        pathlib.Path(folder, name)
        for folder, name in extensions.files_below(str(source))
        if name.endswith(_SOURCES) or name in built
    ]
    whole = hashlib.sha256(importlib.machinery.EXTENSION_SUFFIXES[0].encode())
    for file in filter(pathlib.Path.is_file, sorted([source, *files])):
        whole.update(os.fsencode(file.relative_to(source)))
        whole.update(hashlib.sha256(file.read_bytes()).digest())
    return whole.hexdigest()[:12]
