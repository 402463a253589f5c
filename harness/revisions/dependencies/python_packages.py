"""Installs the Python packages of which a revision needs other versions than the working tree.

They come first on the revision's import path, and all other packages are shared.
"""

from __future__ import annotations

import contextlib
import hashlib
import importlib.metadata
import pathlib
import sys
from collections.abc import Collection, Iterator, Sequence

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name, canonicalize_version

from fuzzfarm.harness.jobs import environments
from fuzzfarm.harness.revisions.dependencies import python_locks
from fuzzfarm.harness.revisions.dependencies.revision import DependencyError, Revision, content_of
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.binaries import builds


def import_path(revision: Revision) -> list[str]:
    """Return the folders with the revision's own versions. Raise BuildError if one is missing."""
    files = [file for folder in revision.around_project() for file in python_locks.files_in(folder)]
    changed = [file for file in files if revision.differs(file)]
    installed = installed_versions(revision.today(revision.project)) if changed else {}
    other: dict[str, str] = {}
    removed: dict[str, str] = {}
    for file in changed:
        # Both are read as the same file, so that equal relative paths compare as equal.
        today = python_locks.requirements(file, content_of(revision.today(file)))
        for name, wanted in python_locks.requirements(file, content_of(file)).items():
            now = today.get(name)
            if wanted == now:
                continue
            if name not in installed:
                if now is None:
                    removed.setdefault(name, str(wanted))
            elif python_locks.is_for_other_environment(file, installed[name], wanted, now):
                continue
            elif text := _other_version(wanted, now, installed[name]):
                other.setdefault(name, text)
    folders = [_install(revision, files, other, installed)] if other else []
    if removed:
        # They may be for other platforms. A revision that needs one cannot even be imported.
        with contextlib.suppress(DependencyError):
            folders.append(_install(revision, files, removed, installed))
    return folders


def installed_versions(project: pathlib.Path) -> dict[str, str]:
    """Return the versions in this environment, or else in the project's, as a server may use it."""
    own = [str(folder) for folder in project.glob("*venv/lib/*/site-packages")]
    return _versions([*sys.path, *own])


def _versions(folders: list[str]) -> dict[str, str]:
    found: dict[str, str] = {}
    for distribution in importlib.metadata.distributions(path=folders):
        if name := distribution.name:
            found.setdefault(canonicalize_name(name), distribution.version)
    return found


def _other_version(wanted: Requirement, today: Requirement | None, installed: str) -> str:
    """Return the requirement to install for a revision, or "" if the installed version will do."""
    if wanted.url or not wanted.specifier.contains(installed, prereleases=True):
        return str(wanted)
    # Without a lock file, the upgrade is a lower bound that was raised to the installed version.
    is_pinned = "==" in str(wanted.specifier)
    if today and _starts_at(today, installed) and not (is_pinned or _starts_at(wanted, installed)):
        return f"{wanted.name}{wanted.specifier & f'<{installed}'}"
    return ""


def _starts_at(wanted: Requirement, version: str) -> bool:
    bounds = (each for each in wanted.specifier if each.operator in (">=", "~="))
    return any(
        canonicalize_version(each.version) == canonicalize_version(version) for each in bounds
    )


def _install(
    revision: Revision,
    files: Sequence[pathlib.Path],
    wanted: dict[str, str],
    installed: dict[str, str],
) -> str:
    """Install packages and those of their dependencies that no installed version satisfies."""
    options = [word for file in files for word in python_locks.index_options(file)]
    declared = (python_locks.requirements(file, content_of(file)) for file in files)
    pinned = {name for each in declared for name in each if "==" in str(each[name].specifier)}
    while True:
        folder = _kept(revision, sorted(wanted.values()), options)
        lacking = dict(_unsatisfied(folder, installed, {*wanted, *(pinned & {*installed})}))
        if not lacking:
            return folder
        wanted = wanted | lacking


def _kept(revision: Revision, wanted: Sequence[str], options: Sequence[str]) -> str:
    """Return a folder with exactly these packages, which an earlier command may have installed."""
    known = tuple(text.replace(revision.checkout.as_uri(), "") for text in wanted)
    digest = hashlib.sha256("\n".join(known).encode()).hexdigest()[:16]
    limit_s = min(builds.time_left_s(), environments.INSTALL_TIMEOUT_S)
    recipe = environments.Recipe(
        tuple(wanted), known, None, limit_s=limit_s, options=("--no-deps", *options)
    )
    folder = revision.cache / f"dependencies-{digest}"
    try:
        with contextlib.chdir(revision.project):  # the revision's settings name its indexes
            environments.keep(folder, recipe, ())
    except MissingError as error:
        if not builds.time_left_s():
            raise builds.BuildTimeoutError(f"uv did not install {known[0]} in time") from None
        raise DependencyError(str(error).partition(environments.ADVICE)[0]) from None
    return str(next(folder.glob("lib/*/site-packages")))


def _unsatisfied(
    folder: str, installed: dict[str, str], decided: Collection[str]
) -> Iterator[tuple[str, str]]:
    """Yield the name and the requirement of each dependency that a folder's packages lack."""
    for distribution in importlib.metadata.distributions(path=[folder]):
        lines = "\n".join(distribution.requires or ()).encode()
        needed = python_locks.requirements(pathlib.Path(folder, "requirements.txt"), lines)
        for name, wanted in needed.items():
            version = installed.get(name)
            is_met = version and wanted.specifier.contains(version, prereleases=True)
            if not is_met and name not in decided:
                yield name, str(wanted)
