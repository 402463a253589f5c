"""Reads the packages that a JavaScript project declares, and compares them with those installed."""

from __future__ import annotations

import hashlib
import json
import pathlib
import re
from collections.abc import Iterator, Sequence
from typing import Any, Final

from fuzzfarm.harness.jobs.dependencies.revision import Mismatch, content_of
from fuzzfarm.targets.support import foreign_folders, git

MANIFEST: Final = "package.json"
MODULES: Final = "node_modules"
INSTALLERS: Final = {
    "pnpm-lock.yaml": ("pnpm", "install", "--frozen-lockfile"),
    "yarn.lock": ("yarn", "install", "--frozen-lockfile"),
    "bun.lock": ("bun", "install", "--frozen-lockfile"),
    "bun.lockb": ("bun", "install", "--frozen-lockfile"),
    "npm-shrinkwrap.json": ("npm", "ci"),
    "package-lock.json": ("npm", "ci"),
}
"""The command that installs exactly the packages of each lock file."""
_DEPENDENCIES: Final = ("dependencies", "devDependencies", "optionalDependencies")
_SETTINGS: Final = ("peerDependencies", "overrides", "resolutions", "pnpm", "workspaces")
_PNPM_WORKSPACE: Final = "pnpm-workspace.yaml"
_RANGE: Final = re.compile(r"(\^|~|>=|=?)(\d+)\.(\d+)\.(\d+)")
_FIXED_PARTS: Final = {"": 3, "=": 3, "~": 2, "^": 1, ">=": 0}
"""The number of leading parts of a version that each kind of range does not let grow."""


def read(file: pathlib.Path) -> dict[str, Any]:
    """Return the object in a JSON file, which is empty if the file is absent or damaged."""
    try:
        found = json.loads(content_of(file))
    except ValueError:
        return {}
    return found if isinstance(found, dict) else {}


def dependencies(folder: pathlib.Path) -> dict[str, str]:
    """Return the range or the source of each package that a folder's manifest asks for."""
    manifest = read(folder / MANIFEST)
    tables = (manifest[key] for key in _DEPENDENCIES if isinstance(manifest.get(key), dict))
    return {name: str(wanted) for table in tables for name, wanted in table.items()}


def lock_in(folder: pathlib.Path) -> pathlib.Path | None:
    """Return a folder's lock file. One that Git ignores belongs to no revision."""
    manager = str(read(folder / MANIFEST).get("packageManager")).partition("@")[0]
    for name in sorted(INSTALLERS, key=lambda name: INSTALLERS[name][0] != manager):
        if (folder / name).is_file() and not git.output_or_empty(folder, "check-ignore", name):
            return folder / name
    return None


def manager_of(root: pathlib.Path) -> str:
    """Return the package manager of a project, which even an ignored lock file shows."""
    locks = (name for name in INSTALLERS if (root / name).is_file())
    return INSTALLERS[next(locks, "package-lock.json")][0]


def root_of(folder: pathlib.Path, top: pathlib.Path) -> pathlib.Path:
    """Return the folder in which the package manager installs a folder's packages."""
    if lock_in(folder) is None:
        for above in (parent for parent in folder.parents if parent.is_relative_to(top)):
            if "workspaces" in read(above / MANIFEST) or (above / _PNPM_WORKSPACE).is_file():
                return above
    return folder


def digest(root: pathlib.Path, members: Sequence[pathlib.Path]) -> str:
    """Return a hash of all that decides an installation. `members` are relative to `root`."""
    lock = lock_in(root)
    files = [root / _PNPM_WORKSPACE, *sorted(root.glob("patches/*.patch")), *filter(None, [lock])]
    declared: list[object] = []
    for member in members:
        manifest = read(root / member / MANIFEST)
        keys = (*_DEPENDENCIES, *_SETTINGS, *(["name"] if member.parts else []))
        declared.append([str(member), {key: manifest[key] for key in keys if manifest.get(key)}])
        files += _copied_files(root / member, lock)
    contents = [hashlib.sha256(content_of(file)).hexdigest() for file in files]
    return hashlib.sha256(json.dumps([declared, contents], sort_keys=True).encode()).hexdigest()


def _copied_files(folder: pathlib.Path, lock: pathlib.Path | None) -> Iterator[pathlib.Path]:
    """Yield the files of the local packages that are copied. Only npm links to their folders."""
    is_npm = lock is None or INSTALLERS[lock.name][0] == "npm"
    for wanted in sorted(dependencies(folder).values()):
        path = folder / wanted.removeprefix("file:")
        if wanted.endswith((".tgz", ".tar.gz")):
            yield path
        elif wanted.startswith("file:") and not is_npm:
            yield from foreign_folders.own_files(path)


def packages_in(modules: pathlib.Path) -> list[pathlib.Path]:
    """Return the folders and links of the packages directly in a `node_modules`."""
    return sorted((*modules.glob("[!.@]*"), *modules.glob("@*/*")))


def mismatches(folder: pathlib.Path, top: pathlib.Path) -> Iterator[Mismatch]:
    """Yield each installed package whose version a folder's manifest does not allow."""
    places = (folder / MODULES, root_of(folder, top) / MODULES)
    for name, wanted in dependencies(folder).items():
        version = next(filter(None, (version_of(place / name) for place in places)), "")
        if not _satisfies(version, wanted):
            yield Mismatch(name, version, wanted)


def version_of(package: pathlib.Path) -> str:
    """Return the version of an installed package, or "" if it is absent."""
    return str(read(package / MANIFEST).get("version", "")).removeprefix("v")


def _satisfies(version: str, wanted: str) -> bool:
    """Return whether a version may lie in a range. Only the usual, simple ranges are checked.

    >>> [_satisfies("1.4.0", wanted) for wanted in ("^1.2.3", "~1.2.3", "^2.0.0", "latest")]
    [True, False, False, True]
    """
    actual, least = _RANGE.fullmatch(version), _RANGE.fullmatch(wanted)
    if actual is None or least is None:
        return True
    has, needs = ([int(part) for part in found.groups()[1:]] for found in (actual, least))
    fixed = _FIXED_PARTS[least[1]]
    return has >= needs and has[:fixed] == needs[:fixed]
