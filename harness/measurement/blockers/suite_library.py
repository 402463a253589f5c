"""Decides which files make up the library that a Hypothesis suite tests."""

from __future__ import annotations

import itertools
import pathlib
from collections.abc import Collection, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.support.inventory.package_files import Package
from fuzzfarm.targets.support.inventory.project_files import Inventory
from fuzzfarm.targets.support.inventory.roles import Role
from fuzzfarm.targets.support.inventory.signs import Signs

_TEST_TOOLS: Final = frozenset(("hypothesis", "pytest"))


def files_of(packages: Sequence[Package], ran: Collection[pathlib.Path]) -> dict[pathlib.Path, str]:
    """Return the source files of packages, each with its package. A script counts if it ran."""
    files = {}
    for package in packages:
        for file in package.modules.values():
            if file.suffix != ".py" or file.name == "conftest.py":
                continue
            entry = package.entry(file)
            if entry.is_library or (entry.role is Role.SCRIPT and file in ran):
                files[file.resolve()] = package.name
    return files


def project_files(
    root: pathlib.Path, installed: Sequence[Package], ran: Collection[pathlib.Path]
) -> dict[pathlib.Path, str]:
    """Return a project's files like `files_of`. An installed copy takes the place of its source."""
    inventory = Inventory(root)
    names = {package.name for package in installed}
    # A careless distribution also installs its folder of tests.
    packages = [package for package in installed if package.name not in ("test", "tests")]
    packages += (own for own in inventory.libraries if own.name.partition(".")[0] not in names)
    files = files_of([package for package in packages if not _is_helper(package.location)], ran)
    for file in ran:
        if any(file.is_relative_to(package.location) for package in (*installed, *packages)):
            continue
        if not file.is_relative_to(root) or not file.is_file() or _is_helper(file):
            continue
        if inventory.entry(file).role is not Role.TEST:
            package = inventory.package_of(file)
            files[file] = package.name if package else file.stem
    return files


def _is_helper(path: pathlib.Path) -> bool:
    """Return whether a module outside the packages holds tests, fixtures or strategies."""
    if path.suffix != ".py":
        return False
    return path.name == "conftest.py" or Signs(path, path.stem).uses(_TEST_TOOLS)


def helpers(packages: Sequence[Package], tests: Mapping[str, set[str]]) -> dict[str, str]:
    """Return the third-party packages that only serve the tests of another, each with the reason.

    `tests` are those that reach each package. A few tests may compare the library with a package
    that is built on it, which does not make the library a helper.
    """
    found: dict[str, str] = {}
    for package, other in itertools.permutations(packages, 2):
        if other.name == package.name or other.name in found or package.depends_on(other.name):
            continue
        own, others = tests[package.name], tests[other.name]
        if other.depends_on(package.name) and 2 * len(others) > len(own):
            found[package.name] = f"it is a dependency of {other.name}"
        elif own < others and 2 * len(own) < len(others):
            found[package.name] = f"it runs in only {len(own)} of the tests of {other.name}"
    return found
