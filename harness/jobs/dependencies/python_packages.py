"""Gives a revision the Python packages of its own files, if those differ from the working tree's.

They come first on the revision's import path. A lock file is installed whole, because a package
of the same name and version may have another source. A requirements file without hashes shares
the installed packages that satisfy it.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
import itertools
import pathlib
import sys
import venv
from collections.abc import Iterator, Sequence
from typing import Final

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name, canonicalize_version

from fuzzfarm.harness.jobs import environments
from fuzzfarm.harness.jobs.dependencies import python_additions, python_files, python_managers
from fuzzfarm.harness.jobs.dependencies.python_files import MAIN_LIST, MANIFEST
from fuzzfarm.harness.jobs.dependencies.python_installed import Installed
from fuzzfarm.harness.jobs.dependencies.python_managers import Request
from fuzzfarm.harness.jobs.dependencies.revision import (
    DependencyError,
    Mismatch,
    Revision,
    attempt,
    content_of,
    is_done,
)
from fuzzfarm.harness.support.python_layout import LOCK_FILES
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.support.uv_program import find_uv

_ENGINES: Final = frozenset(("atheris", "fuzzfarm", "hypothesis"))
"""The packages that replay an input, and must read it in the same way in every revision."""
_RECORD: Final = ".fuzzfarm-python-packages"
_MOST_VARIANTS: Final = 16


def import_path(revision: Revision) -> list[str]:
    """Return the folders with the revision's own packages, or raise BuildError."""
    found, all_changed = [], []
    for folder in revision.around_project():
        changed = [
            file
            for file in python_files.files_in(folder)
            if python_files.differ(file, content_of(file), content_of(revision.today(file)))
        ]
        if changed:
            is_done(record := revision.checkout / _RECORD)  # it repeats an earlier failure
            with attempt(record):
                found += _provide(revision, folder, changed)
            all_changed += changed
    if all_changed:
        found += python_additions.hiding(revision, all_changed, found)
    return found


def locked(revision: Revision) -> list[str]:
    """Return the folders with all that a revision's lock file selects, if it has one."""
    for folder in revision.around_project():
        if locks := python_files.locks_in(folder):
            return _provide(revision, folder, locks)
    return []


def variants(revision: Revision, folder: pathlib.Path, file: pathlib.Path) -> list[Request]:
    """Return the ways to install a file with the extras and groups that the working tree may use.

    There is none if the working tree does not use the file, and several if its groups conflict.
    """
    installed = _installed(revision).versions.keys() - _ENGINES
    texts = map(python_files.text_of, (file, revision.today(file)))
    if is_optional(file) and installed.isdisjoint(python_files.names_in("\n".join(texts))):
        return []
    groups = python_files.groups_of(file) if file.suffix in (".lock", ".toml") else {}
    today = python_files.groups_of(revision.today(file))
    is_workspace = "workspace" in python_files.manifest_of(folder).table("tool", "uv")
    unused = {
        group
        for group, names in groups.items()
        # A package that the change has removed may have been installed before.
        if names <= today.get(group, set()) and installed.isdisjoint(today.get(group, ()))
        if not is_workspace  # a member may have a group of the same name
    }
    rivals = [set(each) - unused for each in python_files.conflicts_of(file, groups)]
    choices = ([each - {one} for one in sorted(each)] for each in rivals if each)
    combined = [*itertools.islice(itertools.product(*choices), _MOST_VARIANTS + 1)]
    if len(combined) > _MOST_VARIANTS:
        raise DependencyError(f"{revision.name_of(file)} has too many conflicting groups")
    return [
        Request(folder, file, tuple(sorted(groups.keys() - left_out)), left_out)
        for left_out in dict.fromkeys(tuple(sorted(unused.union(*each))) for each in combined)
    ]


def is_optional(file: pathlib.Path) -> bool:
    """Return whether a file may be meant for another environment, like requirements/oldest.txt."""
    return file.name not in (*LOCK_FILES, MAIN_LIST, MANIFEST)


@functools.cache
def mismatches(revision: Revision, request: Request) -> list[Mismatch]:
    """Return the working tree's packages that a package manager would replace for a request."""
    if not request.file.is_file():
        return []
    today = _installed(revision)
    with temporary_folder("fuzzfarm-dry-run-") as scratch, contextlib.ExitStack() as stack:
        prefix = scratch / "venv"  # uv would wait for the lock of the folder itself
        venv.create(prefix, symlinks=True)
        if request.file.name not in LOCK_FILES:
            stack.enter_context(_sharing(request, next(prefix.glob("lib/*/site-packages")), today))
        planned = python_managers.planned(revision, request, prefix, today)
    shared = (planned.keys() & today.versions.keys()) - today.local() - _ENGINES
    return [
        Mismatch(name, today.versions[name], planned[name])
        for name in sorted(shared)
        if canonicalize_version(today.versions[name]) != canonicalize_version(planned[name])
    ]


def outside_ranges(manifest: pathlib.Path) -> Iterator[Mismatch]:
    """Yield the installed packages that the dependencies of a `pyproject.toml` do not allow."""
    versions = Installed.of_project(manifest.parent).versions
    for wanted in python_files.declared(manifest):
        name = canonicalize_name(wanted.name)
        if name in versions and name not in _ENGINES:
            for bound in wanted.specifier:
                if not bound.contains(versions[name], prereleases=True):
                    yield Mismatch(name, versions[name], bound.version)


def moved(request: Request, source: Revision, target: Revision) -> Request:
    """Return the same request for another revision."""
    folder, file = (target.checkout / source.name_of(path) for path in request[:2])
    return request._replace(folder=folder, file=file)


def _installed(revision: Revision) -> Installed:
    return Installed.of_project(revision.today(revision.project))


def _provide(revision: Revision, folder: pathlib.Path, files: Sequence[pathlib.Path]) -> list[str]:
    """Return the folder with the packages of these files, unless the working tree uses none."""
    others = [
        request._replace(constraints=tuple(_before_raised_bounds(revision, file)))
        for file in files
        if file.name not in LOCK_FILES
        for request in variants(revision, folder, file)
        if not _is_for_other_environment(revision, request)
    ]
    if files[0].name not in LOCK_FILES:
        return [_kept(revision, others)] if others else []
    found = [_kept(revision, [each, *others]) for each in _likeliest(revision, folder, files[0])]
    for name in _installed(revision).versions if found[1:] else ():
        if len({Installed([each]).versions.get(name) for each in found} - {None}) > 1:
            raise DependencyError(
                f"conflicting groups of {revision.name_of(files[0])} had different versions of "
                f"{name}, and the environment does not show which group it has"
            )
    return found


def _likeliest(revision: Revision, folder: pathlib.Path, lock: pathlib.Path) -> list[Request]:
    """Return those variants of a lock file that are closest to the working tree's environment."""
    found = variants(revision, folder, lock)
    if not found[1:]:
        return found
    now = revision.working_copy()
    counts = [len(mismatches(now, moved(each, revision, now))) for each in found]
    return [each for each, count in zip(found, counts, strict=True) if count == min(counts)]


def _is_for_other_environment(revision: Revision, request: Request) -> bool:
    """Return whether a file has allowed an installed package neither before nor after a change."""
    if not is_optional(request.file):
        return False
    now = revision.working_copy()
    names = {each.name for each in mismatches(now, moved(request, revision, now))}
    return bool(names) and any(each.name in names for each in mismatches(revision, request))


def _before_raised_bounds(revision: Revision, file: pathlib.Path) -> Iterator[str]:
    """Yield constraints that undo an upgrade which only raises a bound to the installed version."""
    versions, today = _installed(revision).versions, python_files.ranges(revision.today(file))
    for name, wanted in python_files.ranges(file).items():
        is_bound = name in versions and name in today and _starts_at(today[name], versions[name])
        if is_bound and not _starts_at(wanted, versions[name]):
            yield f"{name}<{versions[name]}"


def _starts_at(wanted: Requirement, version: str) -> bool:
    bounds = (each.version for each in wanted.specifier if each.operator in (">=", "~="))
    return canonicalize_version(version) in map(canonicalize_version, bounds)


def _sharing(
    request: Request, site_packages: pathlib.Path, today: Installed
) -> contextlib.AbstractContextManager[None]:
    # A dependency may need the project itself, which must not come from an index.
    own = python_files.manifest_of(request.folder).name
    return today.listed_in(site_packages, today.local() - {own})


def _may_share(revision: Revision, file: pathlib.Path) -> bool:
    """Return whether the name and the version of an installed package show that it is right."""
    if file.name in LOCK_FILES or file.name.startswith("pylock."):
        return False
    has_same_indexes = python_files.index_lines(file) == python_files.index_lines(
        revision.today(file)
    )
    return has_same_indexes and "--hash" not in python_files.text_of(file)


def _kept(revision: Revision, requests: Sequence[Request]) -> str:
    """Return a folder with the packages of requests, which an earlier command may have filled."""
    today, folder = _installed(revision), requests[0].folder
    shared = [each for each in requests if _may_share(revision, each.file)]

    def fill(site_packages: pathlib.Path) -> None:
        prefix = site_packages.parents[2]
        for request in requests:
            with contextlib.ExitStack() as stack:
                if request in shared:
                    stack.enter_context(_sharing(request, site_packages, today))
                python_managers.install(revision, request, prefix, today)
        # The revision's own code comes from its checkout.
        new = Installed([site_packages])
        own = {*new.local(), *_ENGINES, python_files.manifest_of(folder).name}
        if unwanted := sorted(own & new.versions.keys()):
            command = [find_uv(), "pip", "uninstall", "--python", str(prefix), *unwanted]
            revision._replace(scratch=prefix).run(command, requests[0].file, prefix)

    files = (folder / MANIFEST, *python_files.files_in(folder))
    facts = [(revision.name_of(each.file), *each[2:], each in shared) for each in requests]
    key = repr([facts, [*map(content_of, files)], sys.version, shared and today.versions])
    digest = hashlib.sha256(key.encode()).hexdigest()[:16]
    kept = revision.cache / f"dependencies-{digest}"
    known = tuple(revision.name_of(each.file) for each in requests)
    try:
        environments.keep(kept, environments.Recipe((), known, None, fill), ())
    except MissingError as error:
        raise DependencyError(str(error).partition(environments.ADVICE)[0]) from None
    return str(next(kept.glob("lib/*/site-packages")))
