"""Provides the farm's packages for another version of Python, in a cached folder.

Pure Python packages are linked. Compiled ones are installed again with uv, in the same version if
possible. A package without a wheel for that Python is left out, and whatever needs it reports that.
"""

from __future__ import annotations

import hashlib
import importlib.metadata
import os
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator, Sequence
from typing import Final

from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name

from fuzzfarm.harness.planning.project_python.interpreter import Interpreter
from fuzzfarm.targets.support import deadlines, status_line
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.temporary_folders import temporary_folder

INSTALL_LIMIT_S: Final = deadlines.scaled(600.0)
_NO_WHEEL: Final = re.compile(r"No solution found|no usable wheels|distribution or wheel for")
_OFFLINE: Final = re.compile(r"network|Failed to fetch|provided package locations|in the cache")


def provide(python: Interpreter, folders: Sequence[str], cache: pathlib.Path) -> pathlib.Path:
    """Return a folder with the packages of `folders` for this Python, and build it if necessary.

    Raise MissingError if the packages cannot be downloaded.
    """
    installed = sorted(str(it) for at in folders for it in pathlib.Path(at).glob("*.dist-info"))
    key = hashlib.sha256("\n".join([python.abi, *installed]).encode()).hexdigest()[:16]
    # Other code recognizes installed packages by the name of their folder.
    folder = cache / key / "site-packages"
    if folder.is_dir():
        os.utime(folder.parent)
        return folder
    status_line.give_way()
    print(f"preparing fuzzfarm's packages for Python {python.version}, once", file=sys.stderr)
    cache.mkdir(parents=True, exist_ok=True)
    with temporary_folder(".making-", cache) as scratch:
        new = scratch / key / folder.name
        new.mkdir(parents=True)
        _build(python, list(importlib.metadata.distributions(path=list(folders))), new)
        try:
            new.parent.rename(folder.parent)
        except OSError:
            if not folder.is_dir():  # otherwise another command was faster
                raise
    return folder


def _build(
    python: Interpreter, own: list[importlib.metadata.Distribution], folder: pathlib.Path
) -> None:
    ranges: dict[str, SpecifierSet] = {}
    for name, specifier in _requirements(python, own):
        ranges[name] = ranges.get(name, SpecifierSet()) & specifier
    names = [canonicalize_name(found.name) for found in own]
    wanted = [[f"{name}{ranges[name]}"] for name in ranges.keys() - set(names)]
    portable = []
    for name, found in zip(names, own, strict=True):
        allowed = ranges.get(name, SpecifierSet())
        pythons = SpecifierSet(",".join(found.metadata.get_all("Requires-Python") or ()))
        fits = allowed.contains(found.version, prereleases=True) and python.version in pythons
        if name == "fuzzfarm" or (fits and _is_portable(found)):
            portable.append(found)
        else:
            wanted.append([*([f"{name}=={found.version}"] if fits else []), f"{name}{allowed}"])
    if wanted and not _install(python, [choices[0] for choices in wanted], folder):
        for choices in wanted:
            any(_install(python, [requirement], folder) for requirement in choices)
    for found in portable:
        for top in {file.parts[0] for file in found.files or ()} - {"..", "__pycache__"}:
            _link(pathlib.Path(str(found.locate_file(top))), folder / top)


def _requirements(
    python: Interpreter, own: list[importlib.metadata.Distribution]
) -> Iterator[tuple[str, SpecifierSet]]:
    """Yield what the farm's packages require on that Python, which may differ from this one."""
    for found in own:
        for requirement in map(Requirement, found.requires or ()):
            if requirement.marker is None or requirement.marker.evaluate(python.markers):
                yield canonicalize_name(requirement.name), requirement.specifier


def _is_portable(found: importlib.metadata.Distribution) -> bool:
    """Return whether a package has no code that was compiled for one version of Python."""
    tags = re.findall(r"^Tag: (\w+)-(\w+)-", found.read_text("WHEEL") or "", re.MULTILINE)
    return any(python.startswith("py") and abi == "none" for python, abi in tags)


def _link(source: pathlib.Path, link: pathlib.Path) -> None:
    """Link a package. Several distributions may contribute to one namespace package."""
    if not link.exists():
        link.unlink(missing_ok=True)
        link.symlink_to(source)
    elif link.is_dir() and not link.is_symlink():
        for inner in source.iterdir():
            _link(inner, link / inner.name)


def _install(python: Interpreter, wanted: list[str], folder: pathlib.Path) -> bool:
    """Install wheels into the folder, and return False if one does not exist for this Python."""
    from fuzzfarm.harness.jobs import indexes
    from fuzzfarm.harness.jobs.environments import essence
    from fuzzfarm.targets.support.uv_program import uv

    command = ["pip", "install", "--quiet", "--no-deps", "--only-binary", ":all:"]
    command += ["--python", python.executable, "--target", str(folder), "--", *wanted]
    variables = indexes.variables(pathlib.Path.cwd(), wanted)
    try:
        # Outside the project, its settings cannot choose other versions.
        done = uv(command, INSTALL_LIMIT_S, folder="/", environment=variables)
    except subprocess.TimeoutExpired:
        reason = f"uv did not finish within {INSTALL_LIMIT_S:.0f} s"
    else:
        output = " ".join(done.stderr.split())
        if done.returncode == 0 or (_NO_WHEEL.search(output) and not _OFFLINE.search(output)):
            return done.returncode == 0
        reason = essence(done.stderr)
    raise MissingError(
        f"cannot download fuzzfarm's packages for Python {python.version}: {reason}; try again "
        "with a package index in reach, or install fuzzfarm with that Python"
    )
